"""Replicas agree after elections, and the quorum keeps its majority. Rules: H-7, R-10, R-17."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer

import messages
import wire
from checks import wait_until
from operated import EXPECTED_AFTER_LOST_LOGS, LIMIT_S, LOCAL, QUICKLY_COMPACTED, batch_of, eventually, numbered, succeeded

KAFKA_STORAGE_ERROR, PREFERRED_LEADER_NOT_AVAILABLE = 56, 80


@pytest.fixture
def expected_lines():
    return [*EXPECTED_AFTER_LOST_LOGS, "may lack committed records", "set aside", "log directory goes offline"]


@pytest.fixture
def site(operate):
    """No cut brings back the records that an election loses."""
    return operate(3, {"strandline.recovery.interval.ms": 600_000, "transaction.state.log.num.partitions": 1}).start()


def create(site, settings):
    site.create("t", {"min.insync.replicas": 1, **settings}, [1, 2])
    site.write("t", numbered("first"))
    site.command("cut")


def elect_the_absent_node(site):
    site.kill(1)
    site.start(2)
    eventually(lambda: site.command("partitions", "elect", "t", "--unclean") and site.partitions()["t"].leader == 2, "a leader")


def assert_the_old_leader_serves_the_same(site):
    served = site.read("t")
    site.start(1).assign("t", [1, 2])
    assert site.read("t") == served


@pytest.mark.parametrize(
    ("settings", "start"),
    [
        ({}, 40),
        pytest.param({}, 60, marks=pytest.mark.long(reason="rare: an absent follower, and the loss of the leader")),
        pytest.param(LOCAL, 40, marks=pytest.mark.long(reason="rare: an absent follower, and the loss of the leader")),
    ],
    ids=["tiered", "empty", "local"],
)
def test_a_trimmed_replica_gets_the_records_that_reuse_its_offsets(site, settings, start):
    create(site, settings)
    site.stop(2)
    site.write("t", numbered("trimmed"))
    site.write("t", numbered("lost"))
    assert not site.delete_records("t", start)
    elect_the_absent_node(site)
    for _ in range(3):
        site.write("t", numbered("new"))
    assert_the_old_leader_serves_the_same(site)


def test_a_compacted_replica_gets_the_values_that_lost_records_had_replaced(site):
    create(site, QUICKLY_COMPACTED | LOCAL)
    site.write("t", numbered("kept"))
    site.stop(2)
    eventually(lambda: site.write("t", numbered("first")) and 0 not in site.read("t"), "compaction")
    elect_the_absent_node(site)
    site.write("t", numbered("new"))
    assert_the_old_leader_serves_the_same(site)


def diverge_below_the_leaders_start(site, lost):
    """Leaves node 1 down, with an open transaction whose marker node 2 has deleted."""
    create(site, {})
    producer = Producer({"bootstrap.servers": site.bootstrap, "transactional.id": "app", "log_level": 0})
    producer.init_transactions(LIMIT_S)
    site.stop(2)
    producer.begin_transaction()
    producer.produce("t", b"open")
    assert producer.flush(LIMIT_S) == 0
    for _ in range(lost):
        site.write("t", numbered("lost", 1))
    elect_the_absent_node(site)
    eventually(lambda: site.offset("t", wire.LATEST) > 20, "the abort marker")
    assert not site.delete_records("t", max(site.write("t", numbered("trimmed", 2))) + 1)


@pytest.mark.long(reason="rare: an absent follower, and the loss of the leader during a transaction")
@pytest.mark.parametrize("lost", [2, 10], ids=["ends-at-the-start", "ends-later"])
def test_a_replica_that_diverges_below_the_leaders_start_keeps_no_transaction_open(site, lost):
    diverge_below_the_leaders_start(site, lost)
    end = max(site.write("t", numbered("new"))) + 1
    assert_the_old_leader_serves_the_same(site)
    assert wire.list_offset(site.bootstrap, "t", 0, wire.LATEST, isolation=1) == end


def test_a_preferred_election_fails_while_the_last_leader_is_down(site):
    site.create("t", replicas=[3])
    site.stop(3)
    eventually(lambda: site.partitions()["t"].leader < 0, "no leader")
    request = {"TopicPartitions": [{"Topic": "t", "Partitions": [0]}], "TimeoutMs": 30_000}
    assert messages.errors(site.call("ElectLeaders", 2, request)) == {PREFERRED_LEADER_NOT_AVAILABLE}


def test_a_voter_stays_if_the_others_have_no_majority(site):
    site.stop(3)
    for options in (["--dry-run"], []):
        assert "first start or remove the voters [3]" in site.command("quorum", "remove", 2, *options).stderr
    succeeded(site.command("quorum", "remove", 3, "--dry-run"))
    site.create("t", replicas=[1, 2])
    succeeded(site.command("quorum", "remove", 3))


def elect_the_old_leader_as_it_joins(site):
    site.spawn(1)
    wait_until(lambda: 1 in wire.partitions(site.nodes[2].bootstrap)["t", 0].isr, "node 1 in the ISR", LIMIT_S, 0.005)
    site.kill(2)


def test_an_empty_trimmed_replica_joins_the_isr_only_with_its_new_copy(site):
    create(site, LOCAL)
    site.stop(2)
    site.write("t", numbered("trimmed"))
    assert not site.delete_records("t", 40)
    elect_the_absent_node(site)
    site.write("t", numbered("new"))
    served = site.read("t")
    elect_the_old_leader_as_it_joins(site)
    assert site.read("t") == served


@pytest.mark.long
def test_a_replica_that_has_missed_a_marker_joins_the_isr_only_with_its_new_copy(site):
    diverge_below_the_leaders_start(site, 2)
    elect_the_old_leader_as_it_joins(site)
    end = max(site.write("t", numbered("new"))) + 1
    assert wire.list_offset(site.bootstrap, "t", 0, wire.LATEST, isolation=1) == end
    assert site.nodes[1].logged("recreating the follower's log", "t-0")


def await_isr(site, *numbers):
    eventually(lambda: set(site.partitions()["t"].isr) == set(numbers), f"the ISR {numbers}")


@pytest.mark.long
@pytest.mark.parametrize("is_automatic", [False, True], ids=["manual", "automatic"])
def test_an_unclean_election_takes_the_longest_log(operate, is_automatic):
    site = operate(5).start()
    site.create("t", {"min.insync.replicas": 1, **LOCAL}, [1, 2, 3])
    written = site.write("t", numbered("first"))
    site.stop(2)
    site.stop(3)
    await_isr(site, 1)
    site.empty(2, part="log")
    site.kill(1)
    site.start(2)
    eventually(lambda: site.partitions()["t"].leader < 0, "no leader")
    site.start(3)
    if is_automatic:
        site.alter("t", {"unclean.leader.election.enable": "true"})
    else:
        succeeded(site.command("partitions", "elect", "t", "--unclean"))
    assert site.leader("t") is site.nodes[3]
    assert site.read("t") == written


@pytest.mark.long
def test_concurrent_removals_of_voters_leave_a_majority(operate):
    site = operate(5).start()

    def whole_quorum():
        response = site.call("DescribeQuorum", 2, {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]})
        [found] = response["Topics"][0]["Partitions"]
        return len(found["CurrentVoters"]) == 5 and found

    def remove(voter):
        request = {"ClusterId": cluster_id, "VoterId": voter["ReplicaId"], "VoterDirectoryId": voter["ReplicaDirectoryId"]}
        return site.call("RemoveRaftVoter", 0, request, site.nodes[quorum["LeaderId"]].bootstrap)

    quorum, cluster_id = eventually(whole_quorum, "five voters"), site.cluster_id()
    absent, *running = (voter for voter in quorum["CurrentVoters"] if voter["ReplicaId"] != quorum["LeaderId"])
    site.stop(absent["ReplicaId"])
    with ThreadPoolExecutor(3) as pool:
        refusals = [response["ErrorMessage"] for response in pool.map(remove, running) if response["ErrorCode"]]
    site.create("t", replicas=[quorum["LeaderId"]])
    assert ["no majority" in refusal for refusal in refusals] == [True]


@pytest.mark.parametrize("is_automatic", [False, True], ids=["manual", "automatic"])
def test_an_unclean_election_replaces_a_running_leader_whose_disk_has_failed(operate, is_automatic):
    site = operate(3)
    site.nodes[1].settings["log.dirs"] = f"{site.disk(1, 'log')},{site.disk(1, 'second')}"
    create(site.start(), {"unclean.leader.election.enable": str(is_automatic).lower(), "segment.ms": 1, **LOCAL})
    served = site.read("t")
    site.stop(2)
    [disk] = (path.parent for path in site.disk(1).glob("*/t-0"))
    disk.rename(disk.with_name("failed"))
    disk.touch()
    with wire.Connection(site.nodes[1].bootstrap) as connection:
        eventually(lambda: wire.produce(connection, "t", 0, batch_of(numbered("lost")))[0] == KAFKA_STORAGE_ERROR, "the failure")
    site.start(2)
    if not is_automatic:
        eventually(lambda: "elected 1" in site.command("partitions", "elect", "t", "--unclean").stdout, "the election")
    assert site.read("t") == served


@pytest.mark.long
def test_an_automatic_unclean_election_does_not_wait_for_a_silent_replica_for_good(operate):
    site = operate(5, {"broker.session.timeout.ms": 600_000}).start()
    site.create("t", {"min.insync.replicas": 1, **LOCAL}, [1, 3, 2])
    written = site.write("t", numbered("first"))
    site.stop(2)
    site.stop(3)
    await_isr(site, 1)
    site.kill(1)
    site.start(2)
    eventually(lambda: site.partitions()["t"].leader < 0, "no leader")
    site.start(3)
    site.nodes[3].freeze()
    site.alter("t", {"unclean.leader.election.enable": "true"})
    assert site.leader("t") is site.nodes[2]
    site.kill(3)
    assert site.read("t") == written


def test_a_replica_that_moves_away_after_an_unclean_election_sets_its_records_aside(site):
    create(site, {})
    site.stop(2)
    site.write("t", numbered("lost"))
    elect_the_absent_node(site)
    site.assign("t", [2, 3])
    site.start(1)
    eventually(lambda: not site.disk(1, "log/t-0").exists(), "the removal")
    assert any(b"value of lost-0" in path.read_bytes() for path in site.disk(1, "log").glob("t-0.*-stray/*.log"))


@pytest.mark.long
@pytest.mark.parametrize("is_abandoned", [False, True])
def test_a_trimmed_log_wins_unless_its_history_was_abandoned(operate, is_abandoned):
    roles = {1: "broker,controller", 2: "broker", 3: "broker", 4: "broker"}
    site = operate(4, {"strandline.recovery.interval.ms": 0}, roles=roles).start()

    def elect(*numbers):
        succeeded(site.start(*numbers).command("partitions", "elect", "t", "--unclean"))
        site.await_whole()

    site.create("t", LOCAL | {"min.insync.replicas": 1}, [2, 3, 4])
    written = site.write("t", numbered("first", 10))
    for number in (3, 4) if is_abandoned else (4,):
        site.stop(number)
    site.write("t", numbered("trimmed", 40))
    assert not site.delete_records("t", 50)
    site.await_cold("t")
    site.stop(2)
    if is_abandoned:
        elect(3, 4)
        written |= site.write("t", numbered("new"))
        site.stop(4)
    site.stop(3)
    elect(2, 4)
    assert (site.read("t"), site.offset("t", wire.LATEST)) == ((written, 30) if is_abandoned else ({}, 50))
