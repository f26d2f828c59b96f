"""`topics copy` keeps records as they are, and continues without a duplicate or a gap (SE-34 to SE-39)."""

import base64
import contextlib
import itertools
import random
import threading
import time

import pytest

import load
from client_commands import Commands, json_lines
from operated import LIMIT_S, QUICKLY_COMPACTED, eventually
from relayed_source import relayed
from strandline import Strandline

OLD_MS = 1_600_000_000_000
# Each run would otherwise wait three seconds for its group.
QUICK_GROUPS = {"group.initial.rebalance.delay.ms": 0}


@pytest.fixture(scope="module")
def commands():
    with Strandline(QUICK_GROUPS) as broker:
        yield Commands(broker.bootstrap)
        assert broker.complaints() == []


def fill(commands, topic, records, options=""):
    commands.run(f"topics create {topic} --set retention.ms=-1 {options}")
    commands.run(f"produce {topic} --json -z lz4", stdin=json_lines(records))


def contents(commands, topic):
    """Reads as most clients do, without regard to transactions."""
    fields = ("partition", "timestamp", "key", "value", "headers")
    return [{name: it[name] for name in fields} for it in commands.records(f"{topic} --uncommitted")]


def settings(commands, topic):
    return {it["name"]: it["value"] for it in commands.result(f"topics describe {topic}")["settings"]}


def numbered(count, partitions=1, step_ms=1, size=0):
    return [
        {"partition": n % partitions, "timestamp": OLD_MS + n * step_ms, "key": f"k{n % 7}", "value": f"{n}".ljust(size)}
        for n in range(count)
    ]


def test_a_copy_in_another_cluster_equals_its_source(commands, broker, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    other = Commands(broker.bootstrap)
    other.run("profile create other")
    headers = [{"key": "b", "value": "1"}, {"key": "a", "value": None}, {"key": "b", "value": ""}]
    records = [
        {"partition": 2, "timestamp": OLD_MS, "key": {"base64": "/wA="}, "value": "", "headers": headers},
        {"partition": 2, "timestamp": -1, "key": "", "value": None},
        {"partition": 0, "timestamp": 5, "key": "large", "value": base64.b64encode(random.randbytes(1_500_000)).decode()},
    ]
    fill(
        commands,
        "exact",
        records,
        "-p 4 --set cleanup.policy=compact --set max.message.bytes=3000000 --set min.compaction.lag.ms=1d",
    )
    assert commands.run("topics copy exact exact --target-profile other") == b"copied 3 records from topic exact to topic exact\n"
    assert contents(other, "exact") == contents(commands, "exact")
    assert len(other.result("topics describe exact")["partitions"]) == 4
    expected = {
        "cleanup.policy": "compact",
        "max.message.bytes": "3000000",
        "message.timestamp.type": "CreateTime",
        "min.compaction.lag.ms": "86400000",
        "retention.ms": "-1",
    }
    assert expected.items() <= settings(other, "exact").items()
    assert "onto itself" in other.error("topics copy exact exact --target-profile other")


def test_a_record_that_fits_only_with_its_own_codec_is_copied(commands):
    fill(commands, "tight", numbered(3, size=50_000), "--set max.message.bytes=2000")
    commands.run("topics copy tight tight-copy -z none")
    assert contents(commands, "tight-copy") == contents(commands, "tight")


def test_a_finished_copy_copies_nothing_and_another_one_needs_append(commands):
    fill(commands, "once", numbered(21, partitions=3), "-p 3")
    line = f"topics copy once part --key k1 --from @{OLD_MS + 2}ms"
    assert commands.result(line)["records"] == 2
    commands.run("produce once -k :", stdin=b"k1:later\n")
    again = commands.result(line)
    assert (again["records"], again["total_records"]) == (0, 2)
    assert "already has records" in commands.error("topics copy once part --key k2")
    commands.run("topics copy once part --key k2 --append")
    assert commands.values("part --by-time --last 9 -p 0") == ["15", "9"]

    commands.run(f"groups delete {again['group']}")
    assert "already has records" in commands.error(line)
    assert commands.result(f"{line} --append")["records"] == 3
    commands.run("topics delete part")
    assert commands.result(line)["records"] == 3
    commands.run("topics delete once")
    fill(commands, "once", numbered(1), "-p 3")
    assert "deleted and created again" in commands.error(line)


def test_a_target_that_would_change_or_delete_the_copies_is_refused(commands):
    fill(commands, "old", numbered(4, partitions=2), "-p 2")
    commands.run("topics create narrow -p 1")
    assert "has 1 partition, but the copy needs 2" in commands.error("topics copy old narrow")
    commands.run("topics create stamped -p 2 --set message.timestamp.type=LogAppendTime")
    assert "LogAppendTime" in commands.error("topics copy old stamped")
    commands.run("topics create short -p 2 --set retention.ms=1d")
    assert "older than the target's retention.ms" in commands.error("topics copy old short")
    assert commands.values("narrow stamped short") == []
    began_ms = time.time() * 1000
    commands.run("topics copy old short --retime --by-time")
    assert [it["timestamp"] >= began_ms - 1 for it in contents(commands, "short")] == [True] * 4


def test_only_committed_records_are_copied_and_an_open_transaction_delays_the_rest(commands):
    commands.run("topics create ledger")
    producer = load.producer(commands.bootstrap, transactional_id="ledger")
    producer.init_transactions(LIMIT_S)
    for value, end in (("kept", producer.commit_transaction), ("aborted", producer.abort_transaction), ("open", None)):
        producer.begin_transaction()
        producer.produce("ledger", value)
        assert producer.flush(LIMIT_S) == 0
        if end:
            end(LIMIT_S)
    assert "an open transaction hides" in commands.error("topics copy ledger ledger-copy")
    assert commands.values("ledger-copy --uncommitted") == ["kept"]
    producer.commit_transaction(LIMIT_S)
    eventually(lambda: "open" in commands.values("ledger"), "the marker")
    commands.run("topics copy ledger ledger-copy")
    assert commands.values("ledger-copy --uncommitted") == ["kept", "open"]


def test_undecodable_records_fail_each_run(commands):
    fill(commands, "mixed", [{"value": value} for value in ("plain", '{"n":1}')])
    assert "left out 1 record" in commands.error("topics copy mixed mixed-copy --where n=1")
    assert "an earlier run has left out" in commands.error("topics copy mixed mixed-copy --where n=1")
    assert commands.values("mixed-copy") == ['{"n":1}']


def test_a_second_run_takes_over_with_the_range_of_the_first(commands):
    now_ms = int(time.time() * 1000)
    fill(commands, "paced", [{"timestamp": now_ms - (9 - n) * 60_000, "value": str(n)} for n in range(6)])
    commands.run("topics create paced-copy")
    line = "topics copy paced paced-copy --from -1h --to now"
    with commands.start(f"{line} --pace 0.1x") as first:
        eventually(lambda: commands.values("paced-copy") == ["0"], "the first copy")
        commands.run("produce paced", stdin=b"later\n")
        commands.run("topics trim paced --to 3")
        assert "offsets 1 to 2 were deleted before they could be read" in commands.error(line)
        assert b"has taken over" in first.communicate(timeout=LIMIT_S)[1]
        assert first.returncode == 1
    assert commands.values("paced-copy") == ["0", "3", "4", "5"]


@contextlib.contextmanager
def killed_at_second_batch(relay, commands, line):
    """Yields the function that gives the killed run's last request to the broker."""
    held, is_held, is_over = [], threading.Event(), threading.Event()
    numbers = itertools.count(1)

    def hold(call):
        if call.api == "Produce" and next(numbers) == 2:
            held.append(call)
            is_held.set()
            is_over.wait(LIMIT_S)
            raise OSError

    relay.change = hold
    with commands.start(line):
        assert is_held.wait(LIMIT_S)
    try:
        yield held[0].forward
    finally:
        is_over.set()


@pytest.mark.parametrize("arrival", ["never", "before the next run", "during the next run"])
def test_a_killed_copy_continues_whenever_its_last_request_arrives(operate, arrival):
    with relayed(operate(1, QUICK_GROUPS)) as relay:
        commands = Commands(relay.address)
        fill(commands, "source", numbered(450, partitions=3, size=10_000), "-p 3")
        line = "topics copy source target -z lz4"
        with killed_at_second_batch(relay, commands, line) as deliver:
            if arrival == "before the next run":
                deliver()

            def overtake(call):
                if arrival == "during the next run" and call.api == "Produce":
                    deliver()

            relay.change = overtake
            result = commands.result(line)
        assert (result["resumed"], result["total_records"]) == (True, 450)
        assert contents(commands, "target") == contents(commands, "source")


def test_a_killed_copy_continues_after_its_batches_were_joined_and_its_producer_has_expired(operate):
    forgetful = {"producer.id.expiration.ms": 1, "producer.id.expiration.check.interval.ms": 50}
    with relayed(operate(1, QUICK_GROUPS | forgetful)) as relay:
        commands = Commands(relay.address)
        fill(commands, "source", numbered(300, size=300))
        relay.site.create("target", {"strandline.cold.compression": "zstd", "retention.ms": -1})
        with killed_at_second_batch(relay, commands, "topics copy source target -z none --pace 0.1x") as deliver:
            deliver()
        commands.run("produce target", stdin=b"foreign\n")
        commands.run("topics upload target")
        relay.site.alter("target", {"local.retention.ms": 1})
        relay.site.await_cold("target")
        commands.run("topics copy source target")
        assert [it for it in commands.values("target") if it != "foreign"] == commands.values("source")


def test_a_killed_copy_continues_after_compaction_of_its_source(operate):
    with relayed(operate(1, QUICK_GROUPS)) as relay:
        commands = Commands(relay.address)
        # Compaction removes every other record, so counting records would skip too many.
        records = [{"key": f"k{n}" if n % 2 else "same", "value": f"{n}".ljust(10_000)} for n in range(200)]
        fill(commands, "source", records, "--set remote.storage.enable=false")
        line = "topics copy source target -z lz4"
        with killed_at_second_batch(relay, commands, line):
            relay.site.alter("source", QUICKLY_COMPACTED)

            def is_compacted():
                commands.run("produce source -k :", stdin=b"roll:later\n")
                return commands.values(r"source -n 1 --format %o\n") == ["1"]

            eventually(is_compacted, "the compaction")
            commands.run(line)
        copied = [int(value) for value in commands.values("target") if value != "later"]
        assert copied == sorted(set(copied))
        assert set(range(1, 200, 2)) | {0, 198} <= set(copied)


def test_a_copy_of_a_live_compacted_topic_has_every_key(operate):
    with relayed(operate(1, QUICK_GROUPS)) as relay:
        commands = Commands(relay.address)
        fill(commands, "source", numbered(5, step_ms=100), "--set remote.storage.enable=false")
        relay.site.alter("source", QUICKLY_COMPACTED)
        with killed_at_second_batch(relay, commands, "topics copy source target --pace 0.1x"):
            commands.run("produce source -k :", stdin=b"k3:new\n")

            def is_compacted():
                commands.run("produce source -k :", stdin=b"roll:later\n")
                return "k3=3" not in commands.values("source -k =")

            eventually(is_compacted, "the compaction")
            producer = load.producer(commands.bootstrap, transactional_id="open")
            producer.init_transactions(LIMIT_S)
            producer.begin_transaction()
            producer.produce("source", "hidden", "open")
            assert producer.flush(LIMIT_S) == 0
            commands.run("topics copy source target")
        assert {"k0=0", "k1=1", "k2=2", "k3=new", "k4=4"} <= set(commands.values("target -k ="))
        assert "already complete" in commands.warnings("topics copy source target")
        assert "may be missing" in commands.warnings("topics copy source part --to 5")


def test_a_transaction_that_ends_during_the_copy_is_copied(operate):
    with relayed(operate(1, QUICK_GROUPS)) as relay:
        commands = Commands(relay.address)
        fill(commands, "source", numbered(1))
        producer = load.producer(commands.bootstrap, transactional_id="job")
        producer.init_transactions(LIMIT_S)
        producer.begin_transaction()
        producer.produce("source", "late")
        assert producer.flush(LIMIT_S) == 0
        is_held, is_committed = threading.Event(), threading.Event()

        def hold(call):
            if call.api == "Produce":
                is_held.set()
                is_committed.wait(LIMIT_S)

        relay.change = hold
        with commands.start("topics copy source target") as copy:
            assert is_held.wait(LIMIT_S)
            producer.commit_transaction(LIMIT_S)
            eventually(lambda: "late" in commands.values("source"), "the marker")
            is_committed.set()
            assert copy.wait(LIMIT_S) == 0
        assert commands.values("target") == ["0", "late"]


def test_a_finished_copy_fails_again_for_wrong_keys_or_an_age_with_append(commands):
    fill(commands, "structured", [{"key": '{"id":7}', "value": "a"}])
    for _ in range(2):
        assert "seem to be JSON" in commands.error("topics copy structured none --key 7")
    commands.run("topics create nightly -p 2")
    line = "topics copy structured nightly --from -1d --append"
    assert "has more partitions" in commands.warnings(line)
    assert "give --from and --to as times" in commands.error(line)
