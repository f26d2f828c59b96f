"""Every way back returns all that it can, settles groups and transactions, and says what did not return. Rules: H-8 to H-13."""

import json
import os
import re
import shutil
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

import wire
from broker import TOOLS
from operated import COLD, COMPACTED, EXPECTED_AFTER_LOST_LOGS, INDEXED, LIMIT_S, LOCAL, WARM, eventually, numbered, succeeded
from table_readers import PROMPT_TABLE, LocalTable

RARE_CUTS = {"strandline.recovery.interval.ms": 600_000, "transaction.state.log.num.partitions": 1}
ONE_VOTER = {1: "broker,controller", 2: "broker", 3: "broker"}
UNCLEAN = {"unclean.leader.election.enable": "true", "min.insync.replicas": 1}


@pytest.fixture
def expected_lines():
    return [
        *EXPECTED_AFTER_LOST_LOGS,
        "partitions are offline, because their logs",
        "the newest cut lacks objects",
        "the partition stays offline",
        "as --accept-loss allows",
        "so that cut is kept",
        "brokers that are gone",
        "different defaults that remove data",
        "may lack committed records",
        "set aside",
        "-stray",
        "truncat",
        "ends below its recovery point",
    ]


def begin(site, *topics, value, name="app"):
    producer = Producer({"bootstrap.servers": site.bootstrap, "transactional.id": name, "log_level": 0})
    producer.init_transactions(LIMIT_S)
    return send(producer, *topics, value=value)


def send(producer, *topics, value):
    producer.begin_transaction()
    for topic in topics:
        producer.produce(topic, value, key=value)
    assert producer.flush(LIMIT_S) == 0
    return producer


def committed_values(site, topic):
    """Reads up to a new record, which an open transaction would hide."""
    site.write(topic, [(b"end", b"end")])
    consumer, values = Consumer({"bootstrap.servers": site.bootstrap, "group.id": "reader"}), []
    consumer.assign([TopicPartition(topic, 0, 0)])
    while (value := consumer.poll(LIMIT_S).value()) != b"end":
        values.append(value)
    consumer.close()
    return values


@pytest.mark.parametrize("size", [1, 3])
def test_a_deleted_topic_returns_with_its_last_records_and_its_offsets(operate, size):
    site = operate(size, RARE_CUTS).start()
    written = {"cold": site.history("cold")}
    site.alter("cold", {"strandline.tier.max.delay.ms": 600_000})
    site.create("table", COMPACTED | LOCAL)
    site.create("plain", LOCAL)
    for topic in ("cold", "table", "plain"):
        written[topic] = written.get(topic, {}) | site.write(topic, numbered("last"))
        site.commit("group", topic, 7)
        site.delete(topic)
    site.kill()
    site.start()
    site.create("cold")
    assert site.committed("group", "cold") == -1
    site.write("cold", numbered("new", 3))
    site.commit("group", "cold", 2)
    text = succeeded(site.command("undelete", "cold", "--restore", "--replace"))
    assert "Every acknowledged record" in text
    assert "at least 3 records" in text
    succeeded(site.command(*text.splitlines()[-1].split()[1:]))
    succeeded(site.command("undelete", "table", "--restore", "--as", "other"))
    assert [site.read("cold"), site.read("other")] == [written["cold"], written["table"]]
    assert len(site.read("cold-displaced")) == 3
    assert [site.committed("group", topic) for topic in ("cold", "other", "cold-displaced")] == [7, 7, 2]
    assert "neither tiered nor compacted" in succeeded(site.command("undelete", "plain", "--restore"))
    eventually(lambda: not any(list(site.disk(it, "log").glob("*-kept")) for it in site.nodes), "the kept logs to go")


def test_an_undelete_waits_for_the_broker_with_the_last_records(operate):
    site = operate(3, RARE_CUTS).start()
    for topic in ("awaited", "hasty"):
        site.create(topic, {"min.insync.replicas": 1}, replicas=[3])
    first = site.write("hasty", numbered("first"))
    site.cut()
    written = {topic: site.write(topic, numbered("last")) for topic in ("awaited", "hasty")}
    site.stop(3)
    for topic in written:
        site.delete(topic)
    refused = site.command("undelete", "awaited", "--restore")
    assert refused.returncode == 1
    assert "broker 3" in refused.stderr
    assert "lacks what was written after" in succeeded(site.command("undelete", "hasty", "--restore", "--accept-loss"))
    site.start(3)
    succeeded(site.command("undelete", "awaited", "--restore"))
    assert (site.read("awaited"), site.read("hasty")) == (written["awaited"], first)
    eventually(lambda: list(site.disk(3, "log").glob("hasty-*-stray")), "the only copy to be set aside")


def test_a_replacement_is_refused_if_it_would_lose_records(operate):
    site = operate(1).start()
    site.history("orders")
    site.delete("orders")
    site.create("orders", LOCAL)
    current, replace = site.write("orders", numbered("new")), ("undelete", "orders", "--restore", "--replace")
    assert "keep them out of the bucket" in site.command(*replace).stderr
    site.alter(None, {"strandline.undo.window.ms": 0})
    assert "no undo window" in site.command(*replace, "--accept-loss").stderr
    assert site.read("orders") == current


def test_a_shortened_log_does_not_count_as_whole(operate):
    site = operate(3, RARE_CUTS).start()
    site.create("orders", {"min.insync.replicas": 1}, replicas=[3])
    first = site.write("orders", numbered("first"))
    [segment] = site.disk(3, "log").glob("orders-0/*.log")
    site.cut()
    size = len(segment.read_bytes().rstrip(b"\0")) + 1
    site.write("orders", numbered("last"))
    site.stop(3)
    site.delete("orders")
    os.truncate(segment, size)
    site.start(3)
    assert "no broker had an intact log" in site.command("undelete", "orders", "--restore").stderr
    text = succeeded(site.command("undelete", "orders", "--restore", "--accept-loss"))
    assert site.read("orders") == first
    assert "did not return" in text
    assert "Every acknowledged record" not in text


def test_a_kept_log_without_its_checkpoint_costs_no_tiered_records(operate, expected_lines):
    expected_lines.append("checkpoint")
    site = operate(2, RARE_CUTS, roles={1: "broker,controller", 2: "broker"}).start()
    site.create("orders", COLD | {"min.insync.replicas": 1}, replicas=[2])
    written = site.write("orders", numbered("orders"))
    site.await_cold("orders")
    site.stop(2)
    site.delete("orders")
    (site.disk(2, "log") / "log-start-offset-checkpoint").write_text("damaged")
    site.start(2)
    succeeded(site.command("undelete", "orders", "--restore"))
    assert site.read("orders") == written


@pytest.mark.parametrize("damaged", [b"value of exported", b"value of middle", b"framing"])
def test_damage_in_the_only_kept_log_destroys_no_later_records(operate, expected_lines, damaged):
    expected_lines += ["cannot save the last records", "truncated the log"]
    site = operate(1, RARE_CUTS).start()
    site.create("orders")
    exported = site.write("orders", numbered("exported"))
    site.cut()
    later = site.write("orders", numbered("middle")) | site.write("orders", numbered("last"))
    with open(min(site.disk(1, "log").glob("orders-0/*.log")), "r+b") as file:
        data = file.read()
        second_length_at = 12 + int.from_bytes(data[8:12]) + 8
        os.pwrite(file.fileno(), b"damaged", second_length_at if damaged == b"framing" else data.index(damaged))
    site.delete("orders")
    done = site.command("undelete", "orders", "--restore")
    if b"exported" in damaged:
        assert site.read("orders") == exported | later
    else:
        assert done.returncode == 1
        assert "did not return" in succeeded(site.command("undelete", "orders", "--restore", "--accept-loss"))
        assert site.read("orders") == exported
        paths = eventually(lambda: list(site.disk(1, "log").glob("*-stray/**/*.log")), "the stray log")
        assert any(b"value of last" in path.read_bytes() for path in paths)


def test_an_undelete_turns_from_a_damaged_log_to_an_intact_one(operate, expected_lines):
    expected_lines.append("cannot save the last records")
    site = operate(3, RARE_CUTS).start()
    site.create("orders", {"segment.ms": 1000, "remote.copy.lag.ms": 600_000})
    site.cut()
    written = site.write("orders", numbered("first"), age_ms=5000) | site.write("orders", numbered("last"))
    # This flushes the log. Among equal logs, the exporter chooses that of the highest broker id.
    site.edit_files({}, 3)
    with open(min(site.disk(3, "log").glob("orders-0/*.log")), "r+b") as file:
        os.pwrite(file.fileno(), b"damaged", 100)
    site.delete("orders")
    assert "Every acknowledged record" in succeeded(site.command("undelete", "orders", "--restore"))
    assert site.read("orders") == written


@pytest.mark.long
@pytest.mark.parametrize("settings", [COLD, COMPACTED | LOCAL], ids=["chain", "cut"])
def test_metadata_from_before_an_undelete_purges_nothing(operate, expected_lines, settings):
    expected_lines.append("older than the bucket")
    site = operate(1, {"strandline.undo.window.ms": 15_000}).start()
    site.create("orders", settings)
    written = site.write("orders", numbered("first"))
    site.delete("orders")
    site.save(part="metadata")
    succeeded(site.start().command("undelete", "orders", "--restore"))
    written |= site.write("orders", numbered("later"))
    site.cut()
    site.put_back(part="metadata")
    site.start()
    eventually(lambda: site.cluster.logged("in use after its deletion") or site.cluster.logged("purged the"), "the window's end")
    succeeded(site.command("undelete", "orders", "--restore"))
    assert site.read("orders") == written


def test_a_topic_that_is_deleted_again_before_it_serves_is_still_whole(operate):
    site = operate(1).start()
    site.create("orders")
    written = site.write("orders", numbered("orders"))
    site.delete("orders")
    eventually(lambda: not list(site.disk(1, "log").glob("*-kept")), "the export")
    objects = {path: path.read_bytes() for path in site.objects_with(b"value of orders")}
    for path in objects:
        path.unlink()
    with ThreadPoolExecutor() as pool:
        pool.submit(site.command, "undelete", "orders", "--restore")
        site.await_line("the partition stays offline")
        site.delete("orders")
        for path, content in objects.items():
            path.write_bytes(content)
        assert "Every acknowledged record" in succeeded(site.command("undelete", "orders", "--restore"))
    assert site.read("orders") == written


@pytest.mark.parametrize("outcome", ["commit", "abort", "open"])
def test_a_transaction_keeps_its_outcome_while_its_topic_is_deleted(operate, outcome):
    site = operate(1, {**RARE_CUTS, "auto.create.topics.enable": "false"}).start()
    for topic in ("deleted", "other"):
        site.create(topic)
    producer = begin(site, "deleted", "other", value=b"first")
    site.delete("deleted")
    if outcome != "open":
        getattr(producer, f"{outcome}_transaction")(LIMIT_S)
        send(producer, "other", value=b"second").commit_transaction(LIMIT_S)
    text = succeeded(site.command("undelete", "deleted", "--restore", "--as", "back"))
    assert ('open transaction of "app" is aborted' in text) == (outcome == "open")
    first = [b"first"] * (outcome == "commit")
    assert committed_values(site, "back") == first
    assert committed_values(site, "other") == first + [b"second"] * (outcome != "open")
    if outcome == "open":
        with pytest.raises(KafkaException):
            producer.commit_transaction(LIMIT_S)


@pytest.mark.parametrize("outcome", ["commit", "abort"])
def test_an_unclean_election_loads_the_cut_and_settles_what_came_later(operate, outcome):
    site = operate(3, RARE_CUTS).start()
    site.create("orders", UNCLEAN | INDEXED, replicas=[2, 3])
    producer = begin(site, "orders", value=b"earlier")
    producer.commit_transaction(LIMIT_S)
    site.stop(3)
    send(producer, "orders", value=b"open at the cut")
    site.cut()
    getattr(producer, f"{outcome}_transaction")(LIMIT_S)
    getattr(send(producer, "orders", value=b"lost"), "abort_transaction" if outcome == "commit" else "commit_transaction")(
        LIMIT_S
    )
    end = max(site.write("orders", numbered("lost"))) + 1
    site.commit("group", "orders", end)
    site.kill(2)
    site.start(3)
    assert committed_values(site, "orders") == [b"earlier"] + [b"open at the cut"] * (outcome == "commit")
    assert site.committed("group", "orders") == 3
    assert f'group "group" is set back from offset {end} to 3' in succeeded(site.command("restore", "--dry-run"))
    # A later commit stays, also under another coordinator.
    new = site.write("orders", numbered("new"))
    later = max(new) + 1
    site.commit("group", "orders", later)
    # The ISR changes before the old leader returns.
    wire.reassign(site.nodes[3].bootstrap, "orders", 0, [3, 1, 2])
    eventually(lambda: 1 in wire.partitions(site.nodes[3].bootstrap)["orders", 0].isr, "the new replica")
    site.start(2)
    site.await_line("the new leader lacks committed records")
    site.await_whole()
    site.edit_files({})
    assert site.committed("group", "orders") == later
    site.check_search("orders", new)


def shift_clocks(site, path, seconds, *numbers):
    path.write_bytes(struct.pack("q", seconds))
    for node in site.chosen(numbers):
        node.env = {**node.env, "LD_PRELOAD": f"{TOOLS}/bin/shifted-clock.so", "CLOCK_SHIFT_FILE": str(path)}


@pytest.mark.long(reason="rare: a stalled export, and the loss of all logs")
@pytest.mark.parametrize("policy", ["delete", "compact"])
@pytest.mark.parametrize("way", ["rebuild", "restore"])
def test_a_table_loses_the_rows_of_a_transaction_whose_commit_was_lost(operate, expected_lines, way, policy):
    expected_lines.append("removing the table's rows")
    site = operate(1, RARE_CUTS | {"strandline.recovery.interval.ms": 500}).start()
    site.create("orders", PROMPT_TABLE | {"cleanup.policy": policy})
    begin(site, "orders", value=b"kept").commit_transaction(LIMIT_S)
    eventually(lambda: site.offset("orders", wire.LATEST) == 2, "the marker")
    site.cut()
    # Uploads now pass the last cut, as after a stalled export.
    site.edit_files({"strandline.recovery.interval.ms": 0})
    producer = begin(site, "orders", value=b"aborted later")
    site.write("orders", [(b"plain", b"plain")])
    # This transaction keeps the first one's marker out of the bucket.
    begin(site, "orders", value=b"open", name="other")
    producer.commit_transaction(LIMIT_S)
    table = LocalTable(site.cluster.bucket, "orders")
    table.await_offsets([0, 2, 3])
    site.nodes[1].settings["strandline.recovery.interval.ms"] = 500
    if way == "rebuild":
        site.rebuild()
    else:
        site.empty(part="log")
        site.start()
        succeeded(site.command("restore"))
    values = [*committed_values(site, "orders"), b"end"]
    assert values == [b"kept", b"plain", b"end"]
    eventually(lambda: [value for [value] in table.select("value")] == values, "the table to agree with the consumer")


def test_a_lost_abort_marker_after_a_tables_last_row_does_not_stop_it(operate, expected_lines):
    expected_lines += ["cannot check the table for aborted rows", "missing", "the sweep failed", "table cannot be updated"]
    site = operate(1, {"transaction.state.log.num.partitions": 1}).start()
    site.create("orders", PROMPT_TABLE | {"local.retention.ms": 1})
    table = LocalTable(site.cluster.bucket, "orders")
    table.await_offsets(site.write("orders", numbered("first", 3)))
    site.alter("orders", {"strandline.table.format": "none"})
    site.await_cold("orders")
    intact = site.segment_objects()
    begin(site, "orders", value=b"aborted").abort_transaction(LIMIT_S)
    eventually(lambda: site.offset("orders", wire.LATEST) == 5, "the marker")
    site.await_cold("orders")
    site.stop(1)
    for path in site.segment_objects() - intact:
        path.unlink()
    site.start().alter("orders", {"strandline.table.format": "parquet"})
    site.await_line("cannot check the table for aborted rows")

    def has_new_row():
        [offset] = site.write("orders", numbered("new", 1))
        return any(5 <= it <= offset for it in table.offsets())

    eventually(has_new_row, "a row of a new record")


@pytest.mark.long(reason="rare: an absent broker, and two emptied disks")
def test_a_commit_that_has_long_waited_for_its_marker_survives(operate, tmp_path):
    site = operate(3, RARE_CUTS, roles=ONE_VOTER)
    shift_clocks(site, tmp_path / "shift", 0)
    site.start().create("orders", UNCLEAN | {"min.insync.replicas": 2}, replicas=[2, 3])
    producer = begin(site, "orders", value=b"committed")
    site.assign("__transaction_state", [1, 2, 3])
    site.stop(3)
    producer.commit_transaction(LIMIT_S)
    with open(tmp_path / "shift", "r+b") as file:
        file.write(struct.pack("q", 300))
    site.cut()
    site.empty(2, 3, part="log")
    assert committed_values(site.start(2, 3), "orders") == [b"committed"]


@pytest.mark.long(reason="rare: an absent broker, a frozen one, and the loss of all disks")
def test_a_rebuild_completes_a_commit_although_the_last_cut_lacks_a_broker(operate, expected_lines):
    expected_lines.append(r"\bcuts?\b")
    settings = {"strandline.recovery.interval.ms": 500, "broker.session.timeout.ms": 600_000}
    site = operate(3, RARE_CUTS | settings, roles=ONE_VOTER).start()
    site.create("marked", replicas=[1, 2])
    site.create("waiting", {"min.insync.replicas": 2}, replicas=[2, 3])
    site.create("local", LOCAL, replicas=[1, 2])
    producer = begin(site, "marked", "waiting", "local", value=b"committed")
    site.assign("__transaction_state", [1, 2, 3])
    site.stop(3)
    producer.commit_transaction(LIMIT_S)
    eventually(lambda: site.offset("marked", wire.LATEST) == 2, "the first marker")
    taken = site.command("cut")
    assert "local: it is neither tiered nor compacted" in taken.stdout + taken.stderr
    site.nodes[2].freeze()
    complete = max(site.objects("cuts/*"))
    eventually(lambda: int(max(site.objects("cuts/*")).name) > int(complete.name) + 1, "a cut without the frozen broker")
    site.kill()
    # The rebuild would wait a whole session after the last sign of life.
    for path in site.objects("*"):
        os.utime(path, (time.time() - 3600,) * 2)
    for node in site.nodes.values():
        node.settings["broker.session.timeout.ms"] = 3000
    report = site.rebuild()
    assert "its last cut failed" in report
    assert re.search(r"^local-0 .*unknown", report, re.MULTILINE)
    assert re.search("may have lost a part:.*local-0", report)
    assert [committed_values(site, topic) for topic in ("marked", "waiting")] == [[b"committed"]] * 2


def test_an_exporter_with_a_fast_clock_changes_no_outcome(operate, tmp_path):
    site = operate(3, RARE_CUTS, roles=ONE_VOTER)
    shift_clocks(site, tmp_path / "shift", 30, 1)
    site.start().create("orders", UNCLEAN, replicas=[3])
    producer = begin(site, "orders", value=b"committed")
    site.assign("__transaction_state", [2, 1, 3])
    site.cut()
    producer.commit_transaction(LIMIT_S)
    send(producer, "orders", value=b"lost")
    site.empty(3, part="log")
    assert committed_values(site.start(3), "orders") == [b"committed"]


@pytest.mark.long(reason="rare: an absent follower, and the loss of the leader during a transaction")
@pytest.mark.parametrize("tier", ["local", "cold", "unreadable"])
def test_a_distant_marker_tells_two_transactions_apart(operate, expected_lines, tier):
    # An upload would wait for a cut, whose time also tells them apart.
    no_cuts = {"strandline.recovery.interval.ms": 0} if tier != "local" else {}
    site = operate(3, RARE_CUTS | no_cuts, roles=ONE_VOTER).start()
    site.create("orders", UNCLEAN, replicas=[2, 3])
    producer = begin(site, "orders", value=b"committed")
    site.assign("__transaction_state", [1, 2, 3])
    if tier == "local":
        site.cut()
    event_ms = int(time.time() * 1000)
    producer.commit_transaction(LIMIT_S)
    eventually(lambda: site.offset("orders", wire.LATEST) == 2, "the marker")
    site.write("orders", [(None, b"other")] * 11_000)
    if tier != "local":
        site.alter("orders", COLD)
        site.await_cold("orders")
        # A new leader reads the last object in any case.
        site.write("orders", [(None, b"other")])
        site.await_cold("orders")
    producer.begin_transaction()
    producer.produce("orders", b"aborted", timestamp=event_ms)
    assert producer.flush(LIMIT_S) == 0
    site.stop(3)
    producer.abort_transaction(LIMIT_S)
    site.kill(2)
    hidden = {path: path.read_bytes() for path in site.objects_with(b"committed") if tier == "unreadable"}
    for path in hidden:
        # A loop of links fails otherwise than a missing file.
        path.unlink()
        path.symlink_to(path)
    site.start(3)
    if hidden:
        expected_lines.append("symbolic links")
        site.await_line("to identify an open transaction")
    for path, data in hidden.items():
        (whole := site.disk(2) / "object").write_bytes(data)
        whole.replace(path)
    assert set(committed_values(site, "orders")) == {b"committed", b"other"}


@pytest.mark.long(reason="rare: a wrong clock, an absent follower, and the loss of the leader")
def test_a_leader_with_a_slow_clock_changes_no_outcome(operate, tmp_path):
    site = operate(3, RARE_CUTS, roles=ONE_VOTER)
    shift_clocks(site, tmp_path / "shift", -1, 2)
    site.start().create("orders", UNCLEAN, replicas=[2, 3])
    producer = begin(site, "orders", value=b"committed")
    site.assign("__transaction_state", [1, 2, 3])
    site.cut()
    producer.commit_transaction(LIMIT_S)
    send(producer, "orders", value=b"aborted")
    site.stop(3)
    producer.abort_transaction(LIMIT_S)
    site.kill(2)
    site.start(3)
    assert committed_values(site, "orders") == [b"committed"]


def test_partitions_leave_brokers_that_are_gone(operate):
    site = operate(3).start()
    site.create("orders", {"min.insync.replicas": 1}, replicas=[3])
    written = site.write("orders", numbered("orders"))
    site.cut()
    assert "not gone" in site.command("restore", "--gone", 3).stderr
    site.stop(3)
    assert "no partition waits" in succeeded(site.command("restore"))
    plan = eventually(lambda: json.loads(succeeded(site.command("restore", "--gone", 3, "--dry-run", "--json"))), "the plan")
    assert [it["partition"] for it in plan["partitions"]] == ["orders-0"]
    assert "restored 1 partition" in succeeded(site.command("restore", "--gone", 3))
    assert site.read("orders") == written
    site.start(3)
    eventually(lambda: list(site.disk(3, "log").glob("orders-*-stray")), "the old log to be set aside")


def test_partitions_leave_unregistered_brokers_only_by_command(operate):
    site = operate(3, roles={1: "broker,controller", 2: "broker", 3: "broker"}).start()
    site.create("orders", {"min.insync.replicas": 1}, replicas=[2, 3])
    written = site.write("orders", numbered("orders"))
    site.cut()
    # The controller keeps a broker that may have all committed records, so each first returns without them.
    site.empty(2, 3, part="log")

    def alive():
        return {it["BrokerId"] for it in site.call("DescribeCluster", 0, {}, site.nodes[1].bootstrap)["Brokers"]}

    for number in (2, 3):
        eventually(lambda: alive() == {1}, "the other brokers to be fenced")
        site.spawn(number)
        eventually(lambda number=number: number in alive(), "the registration")
        site.kill(number)
    eventually(lambda: alive() == {1}, "the other brokers to be fenced")
    for number in (2, 3):
        response = site.call("UnregisterBroker", 0, {"BrokerId": number})
        assert response["ErrorCode"] == 0, response
    eventually(lambda: "orders-0" in site.command("restore", "--dry-run").stdout, "the plan")
    assert site.partitions()["orders"].leader == -1
    assert "restored 1 partition" in succeeded(site.command("restore"))
    assert site.read("orders") == written


def lose_disk_and_last_object(site):
    """Returns the records, and the path and content of the object with the last ones."""
    site.create("orders")
    written = site.write("orders", numbered("early"))
    site.cut()
    written |= site.write("orders", numbered("last"))
    site.cut()
    site.empty(part="log")
    [path] = site.objects_with(b"value of last")
    content = path.read_bytes()
    path.unlink()
    return written, path, content


@pytest.mark.long(reason="rare: an emptied disk, and a missing object")
def test_a_missing_object_costs_a_waiting_partition_no_other(operate):
    site = operate(1).start()
    written, path, content = lose_disk_and_last_object(site)
    site.spawn()
    site.await_line("the newest cut lacks objects")
    for _ in range(2):
        eventually(lambda: "cut " in site.command("cut").stdout, "a cut")
    path.write_bytes(content)
    succeeded(site.command("restore"))
    assert site.read("orders") == written


def test_a_copy_from_a_kept_cut_has_records_whose_offsets_were_used_again(operate):
    site = operate(1).start()
    written, path, content = lose_disk_and_last_object(site)
    site.spawn()
    eventually(lambda: not site.command("restore", "--accept-loss").returncode, "the restore")
    path.write_bytes(content)
    assert min(site.write("orders", numbered("other", 40))) == 20
    site.alter("orders", WARM)
    site.await_tiered("orders")
    site.cut()
    [kept] = json.loads(succeeded(site.command("cut", "--list", "--json")))
    site.stop(1)
    copy, url = operate(1), site.nodes[1].settings["strandline.store.url"]
    copy.nodes[1].settings["strandline.store.url"] = url
    succeeded(copy.command_on(1, "rebuild", "--from", url, "--as-copy", "--cut", kept["number"]))
    assert copy.start().read("orders") == written


def test_verify_finds_a_chain_that_lacks_what_the_cut_expects(operate):
    site = operate(1).start()
    site.history("orders")
    site.cut()
    site.stop(1)
    verify = ("verify", site.nodes[1].settings["strandline.store.url"])
    succeeded(site.command_on(1, *verify))
    shutil.rmtree(next(it for it in next(iter(site.segment_objects())).parents if it.name == "0"))
    assert "the chain of orders-0 lacks the offsets 0 to 19" in site.command_on(1, *verify).stdout


def test_a_mistaken_compaction_can_be_undone(operate):
    site = operate(1).start()
    versions = [(b"key", b"%d" % number) for number in range(20)]
    for topic in ("undone", "final"):
        site.create(topic, {**WARM, "min.cleanable.dirty.ratio": 0.01})
        site.write(topic, versions)
        site.await_tiered(topic)
        assert "older values" in site.command("configs", "set", "--topic", topic, "cleanup.policy=compact", "--dry-run").stderr
        site.alter(topic, COMPACTED)
    succeeded(site.command("undelete", "final", "--purge"))
    eventually(lambda: len(site.read("final")) == 1, "the compaction")
    assert "cleanup.policy=delete" in succeeded(site.command("undelete", "undone", "--restore"))
    assert list(site.read("undone").values()) == versions
    site.create("empty", WARM)
    site.alter("empty", COMPACTED)
    site.write("empty", versions)
    eventually(lambda: len(site.read("empty")) == 1, "the compaction")
    assert "does not return" in succeeded(site.command("undelete", "empty", "--restore"))


def test_one_file_does_not_shorten_the_compaction_lag(operate):
    site = operate(3, {"log.cleaner.min.compaction.lag.ms": 86_400_000})
    del site.nodes[2].settings["log.cleaner.min.compaction.lag.ms"]
    site.start().await_line("different defaults that remove data")
    versions = [(b"key", b"%d" % number) for number in range(20)]
    for topic, lag in (("history", {}), ("control", {"min.compaction.lag.ms": 0})):
        site.create(topic, {**WARM, **COMPACTED, **lag}, replicas=[2, 1, 3])
        site.write(topic, versions)
        site.await_tiered(topic)
    eventually(lambda: len(site.read("control")) == 1, "the compaction")
    assert list(site.read("history").values()) == versions
