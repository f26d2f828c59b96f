"""Each call crosses between the last release and this version.

Node 1 is the exporter, and runs one version. Nodes 2 and 3 run the other. Each test runs with both choices.
"""

import json
import subprocess

import pytest

import wire
from broker import inherited
from console_api import Api
from faulty_store import EXPECTED_WITHOUT_THE_STORE, FaultyStore
from operated import COLD, EXPECTED_AFTER_LOST_LOGS, LIMIT_S, eventually, numbered, succeeded
from releases import last_release
from share_queue import SHORT_SHARE_WAITS, Queue
from share_session import ACCEPT, REJECT, Ack
from strandline import binary

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

SETTINGS = {**SHORT_SHARE_WAITS, "strandline.console.enable": "true", "share.coordinator.state.topic.num.partitions": 1}


class Mixed:
    def __init__(self, site, first, others):
        self.site, self.programs = site, {1: first, 2: others, 3: others}
        # The old version forms the cluster, because it may be unable to read a new cluster's feature level.
        for node in site.nodes.values():
            node.program = last_release()

    def start(self):
        self.site.start()
        for number, program in self.programs.items():
            if program != last_release():
                self.site.nodes[number].program = program
                self.site.edit_files({}, number)
        return self.site

    def command(self, number, *words):
        """Runs the other version's command against a node, and returns its output."""
        program = self.programs[2 if number == 1 else 1]
        line = [program, *map(str, words), "--bootstrap-server", self.site.nodes[number].bootstrap]
        return succeeded(subprocess.run(line, env=inherited(), text=True, capture_output=True, timeout=3 * LIMIT_S))

    def expect_served(self, number, *names):
        for name in names:
            assert self.site.nodes[number].metric("strandline_calls_total", call=name, result="success"), name


@pytest.fixture(params=["old exporter", "new exporter"])
def mixed(request, operate):
    programs = [last_release(), binary()]
    return Mixed(operate(3, SETTINGS), *(programs if request.param == "old exporter" else reversed(programs)))


def test_cuts_uploads_and_the_undo_window(mixed):
    site = mixed.start()
    for topic, leader in (("first", 1), ("second", 2)):
        site.create(topic, replicas=[leader])
        written = site.write(topic, numbered(topic))
        mixed.command(leader, "topics", "upload", topic)
        assert site.offset(topic, wire.LATEST_TIERED) == max(written)
        mixed.command(leader, "cut")
        assert json.loads(mixed.command(leader, "cut", "--list", "--json")) == []
        site.delete(topic)
        assert [each["topic"] for each in json.loads(mixed.command(leader, "undelete", topic, "--json"))] == [topic]
        mixed.command(leader, "undelete", topic, "--restore")
        assert site.read(topic) == written
        site.delete(topic)
        mixed.command(leader, "undelete", topic, "--purge")
        mixed.expect_served(leader, "upload", "cut", "cut_list", "undelete_list", "undelete", "purge")
    mixed.expect_served(1, "exporter_cut")
    mixed.expect_served(2, "export_step")


def test_the_end_of_tiering_counts_the_records_of_the_other_version(mixed):
    site = mixed.start()
    site.create("cold", COLD, [2])
    site.write("cold", numbered("cold"))
    site.await_cold("cold")
    assert "20 of its records are only in the bucket" in site.try_alter("cold", {"remote.storage.enable": "false"})
    mixed.expect_served(2, "only_in_bucket")


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
def test_a_restore_reaches_the_other_version(mixed):
    site = mixed.start()
    site.create("lost", COLD, [2])
    written = site.write("lost", numbered("lost"))
    site.cut()
    site.empty(2, part="log")
    site.start(2)
    eventually(lambda: "lost-0" in mixed.command(1, "restore", "--dry-run"), "the partition to wait")
    mixed.command(1, "restore")
    assert site.read("lost") == written
    mixed.expect_served(1, "restore_list", "restore")
    mixed.expect_served(2, "waiting_partitions", "restore_consent")


def test_a_drain_uses_the_reports_of_both_versions(mixed):
    site = mixed.start()
    site.create("moving", replicas=[3])
    written = site.write("moving", numbered("moving"))
    for number in (1, 2):
        plan = json.loads(mixed.command(number, "balance", "--plan", "--json"))["plan"]
        assert [each["room_bytes"] is not None for each in plan["brokers"]] == [True] * 3
        mixed.expect_served(number, "balance_plan")
    mixed.command(1, "drain", 3)
    assert 3 not in site.partitions()["moving"].replicas
    assert site.read("moving") == written
    mixed.command(2, "undrain", 3)
    mixed.expect_served(1, "drain", "drain_plan", "disk_usage")
    mixed.expect_served(2, "undrain", "disk_usage")


def test_a_console_reads_from_the_other_version(mixed):
    site = mixed.start()
    for asked, leader in ((1, 2), (2, 1)):
        api, topic = Api(site.nodes[asked].http), f"led-by-{leader}"
        site.create(topic, replicas=[leader])
        site.write(topic, numbered(topic))
        assert len(eventually(lambda api=api, topic=topic: api.messages(topic), "the messages")) == 20
        eventually(lambda api=api, topic=topic: api(f"topics/{topic}")["partitions"][0]["offsets"]["end"] == 20, "the report")
        mixed.expect_served(leader, "console_request", "console_question")


def test_the_traffic_has_both_versions(mixed):
    site = mixed.start()
    for asked, leader in ((1, 2), (2, 1)):
        api, topic = Api(site.nodes[asked].http), f"led-by-{leader}"
        site.create(topic, replicas=[leader])

        def has_traffic(api=api, topic=topic):
            site.write(topic, numbered(topic))
            return api(f"topics/{topic}")["topic"]["traffic"]["bytes_in_per_second"]

        eventually(has_traffic, "the traffic")


def test_the_level_decides_the_form_of_a_call(operate):
    site = Mixed(operate(3, {**SETTINGS, "strandline.audit.log.file": "audit.log"}), binary(), binary()).start()
    asked = site.nodes[2]

    def carriers():
        lines = map(json.loads, (asked.dir / "audit.log").read_text().split("\n")[:-1])
        return [line["api"] for line in lines if line.get("call") == "cut"]

    def run(program, *words):
        line = [program, *words, "--bootstrap-server", asked.bootstrap]
        succeeded(subprocess.run(line, env=inherited(), text=True, capture_output=True, timeout=3 * LIMIT_S))

    run(binary(), "cut")
    run(binary(), "features", "upgrade", "--all")
    run(binary(), "cut")
    run(last_release(), "cut")
    eventually(lambda: len(carriers()) == 3, "the audit lines")
    assert carriers() == ["CreateTopics", "DescribeLogDirs", "CreateTopics"]


def test_a_queue_keeps_its_state_and_its_dead_letters_on_the_other_version(mixed):
    site = mixed.start()
    Queue(site, "creates-the-state-topic").create().subscribe()
    for leader, keeper in ((1, 2), (2, 1)):
        site.assign("__share_group_state", [keeper, leader, 3])
        letters = Queue(site, f"dlq.{leader}").create({"errors.deadletterqueue.group.enable": "true"}, [keeper])
        queue = Queue(site, f"jobs-{leader}").create(replicas=[leader])
        queue.subscribe({"errors.deadletterqueue.topic.name": letters.name}).write(2)
        session = queue.session()
        session.take(2)
        assert session.acknowledge(Ack(0, 1, [ACCEPT, REJECT])) == 0
        queue.await_progress(2, 0)
        assert site.offset(letters.name, wire.LATEST) >= 1
        queue.disconnect()
        mixed.expect_served(keeper, "share_state", "dead_letters")


@pytest.mark.expected_lines("this broker is unhealthy", *EXPECTED_WITHOUT_THE_STORE)
def test_a_broker_without_a_bucket_asks_the_other_version(s3, mixed):
    with FaultyStore(s3) as own, FaultyStore(s3) as others:
        for number, node in mixed.site.nodes.items():
            node.settings.update((own if number == 1 else others).settings())
        site = mixed.start()
        site.create("orders", COLD)
        site.assign("orders", [1, 2, 3])
        own.deny()
        site.write("orders", numbered("orders"))
        # Node 1 hands over only if another broker has answered that it reaches the bucket.
        eventually(lambda: site.nodes[1].metric("strandline_broker_unhealthy", reason="no_bucket") == 1, "the verdict")
        mixed.expect_served(2, "health")
        site.kill()


def test_an_import_copies_on_both_versions(mixed, operate):
    site, source = mixed.start(), operate(1).start()
    source.create("orders")
    written = source.write("orders", numbered("orders"))
    source.commit("billing", "orders", 5)
    site.create("other")
    site.commit("creates-the-offsets-topic", "other", 0)
    site.assign("__consumer_offsets", [2, 3, 1])
    mixed.command(2, "import", "start", "--from", source.bootstrap, "--topics", "orders")
    site.assign("orders", [2, 3, 1])
    eventually(lambda: site.committed("billing", "orders") == 5, "the group's offset")
    assert json.loads(mixed.command(1, "import", "status", "--json"))["source"] == source.bootstrap
    mixed.command(2, "import", "promote")
    assert site.read("orders") == written
    mixed.expect_served(1, "exporter_import", "import_status")
    mixed.expect_served(2, "import_start", "import_promote", "import_progress", "import_commit")
