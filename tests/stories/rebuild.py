"""Kills three brokers under load at once, wipes their disks, and rebuilds the cluster from the bucket.

Producers, a group, transactions and a Kafka Streams application run until the end. A checker then compares the rebuilt cluster with what was
acknowledged before the recovery point. In the second round, the rebuilt cluster is lost too, and its rebuild is killed half-way.
In the third round, one node keeps its disk and joins the rebuilt cluster. With --cuts, the script instead rebuilds many cuts of one run.
"""

import argparse
import ast
import contextlib
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / each) for each in ("lib", "clients")]

import load  # noqa: E402
import rebuilding  # noqa: E402
import streams  # noqa: E402
import wire  # noqa: E402
from broker import die_with_parent, inherited  # noqa: E402
from bucket_commands import BucketCommands, parsed  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, FOUR_BROKERS, Cluster  # noqa: E402
from confluent_kafka import Consumer, TopicPartition  # noqa: E402
from rebuilding import LIMIT_S, Report, await_cut, committed, records  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import Strandline  # noqa: E402

PARTITIONS = 3
SETTINGS = {
    **streams.SETTINGS, "strandline.tier.max.delay.ms": "700", "min.insync.replicas": "2",
    "remote.log.manager.task.interval.ms": "100", "broker.session.timeout.ms": "6000", "strandline.tier.delete.delay.ms": "5000",
    "replica.high.watermark.checkpoint.interval.ms": "200",
}
# A node that has kept its disk reports the records after the recovery point, if its last checkpoint knew them as committed.
DISCARDED = "the new leader lacks committed records"
COMPACTED = {"cleanup_policy": "compact", "segment_ms": 1000, "min_cleanable_dirty_ratio": 0.01}
TOPICS = {"input": {}, "output": {}, "latest": COMPACTED, "debits": {}, "credits": {"cleanup_policy": "compact"}}


class Load:
    """Runs the clients of rebuild_clients.py in a process, so that they can be killed with the cluster. Each list has rows that begin with
    the time of an acknowledgement."""

    def __init__(self, cluster, pause=0.01):
        self.rows = {"record": [], "commit": [], "transaction": [], "open": []}
        self.acknowledged, self.commits, self.transactions, self.open = self.rows.values()
        self.process = subprocess.Popen([sys.executable, TESTS / "lib/rebuild_clients.py", cluster.bootstrap, str(PARTITIONS), str(pause), *streams.WORDS],
                                        stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            kind, *row = ast.literal_eval(line)
            self.rows[kind].append(tuple(row))

    def end(self):
        self.process.kill()
        self.reader.join(LIMIT_S)


def latest(found):
    """Returns the offset and the value of each key's last record."""
    return {key: (place, value) for place, (key, value) in sorted(found.items())}


def whole_transactions(broker):
    """Returns the committed transactions. Asserts that each is whole, and that the last one has committed the group's offset."""
    found = {topic: records(broker, topic, PARTITIONS) for topic in ("debits", "credits")}
    parts = [each for rows in found.values() for each in rows.values()]
    equal({value for _, value in parts}, {b"committed"}, "visible values")
    counts = Counter(name for name, _ in parts)
    equal({name: count for name, count in counts.items() if count != 2 * PARTITIONS}, {}, "transactions that are visible in part")
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "transfers", "log_level": 0})
    [offset] = consumer.committed([TopicPartition("debits", 0)], LIMIT_S)
    consumer.close()
    equal(offset.metadata.encode(), found["debits"][max(found["debits"])][0], "the transaction that committed the last offset")
    return set(counts)


def many_cuts(suite, count):
    """One disaster tests only one cut. This takes many cuts during transactions, and rebuilds each on a single node."""
    # Uploads by age are off, so that the cuts hold the newest records.
    settings = {**SETTINGS, "strandline.recovery.interval.ms": "20", "strandline.tier.max.delay.ms": "0", "strandline.tier.delete.delay.ms": None}
    name = f"each of {count} cuts has only whole transactions, and no offset ahead of the records"
    with contextlib.closing(Cluster(4, settings, roles=FOUR_BROKERS)) as cluster, suite.check(name):
        slow = cluster.brokers.pop(4)
        cluster.start()
        for topic, configs in {**TOPICS, "unfinished": {}, "purged-repartition": {"segment_bytes": 1 << 20}}.items():
            load.create(cluster, topic, PARTITIONS, **configs)
        clients = Load(cluster, pause=0)
        wait_until(lambda: clients.transactions and clients.commits, "a transaction and a commit", LIMIT_S)
        await_cut(cluster.brokers[1])

        # A broker without replicas delays each step of a cut, while the transactions continue on the others.
        cluster.brokers[4] = slow
        cluster.start(4)

        def count_cuts():
            for _ in range(3):
                slow.process.send_signal(signal.SIGSTOP)
                time.sleep(0.08)
                slow.process.send_signal(signal.SIGCONT)
                time.sleep(0.001)
            slow.freeze()
            return cluster.brokers[1].metric("strandline_recovery_cuts_total")

        def await_cuts():
            first = count_cuts()
            wait_until(lambda: count_cuts() > first + count // 2, "the cuts", LIMIT_S + count, 0)
            slow.process.send_signal(signal.SIGCONT)

        await_cuts()
        cluster.brokers[3].terminate()
        await_cuts()
        rebuilding.wipe(*cluster.brokers.values())
        clients.end()
        # Otherwise the rebuild would notice that the newer cuts are missing.
        next(cluster.bucket.glob("recovery/*/heartbeat")).unlink()
        for path in sorted(cluster.bucket.glob("recovery/*/cuts/" + "?" * 20))[:-count - 3:-1]:
            with contextlib.closing(Strandline({"strandline.store.url": f"file://{cluster.bucket}"})) as node:
                # Earlier copies may have exported their own catalogues.
                report = Report(rebuilding.rebuild(node, "--as-copy", f"--cluster={path.parents[1].name}"))
                require("instead of" not in report.text and "lost a part" not in report.text and not report.incomplete(), report.text)
                whole = whole_transactions(node.start())
                equal({name for at, name in clients.transactions if at < report.point} - whole, set(), "lost transactions")
            path.unlink()


class Story:
    def __init__(self, suite, cluster, folder, bucket):
        self.suite, self.cluster, self.folder, self.bucket = suite, cluster, Path(folder), bucket
        self.nodes = list(cluster.brokers.values())
        self.application = streams.Application(cluster, folder, 1)
        self.kept_input, self.kept_transactions, self.producer_ids = {}, set(), set()

    def lose_everything(self, number):
        clients = Load(self.cluster)
        counted = len(records(self.cluster, "output", PARTITIONS))
        wait_until(lambda: len(clients.transactions) > 20 and len(clients.commits) > 20 and clients.open, "transactions and commits", LIMIT_S)
        wait_until(lambda: len(records(self.cluster, "output", PARTITIONS)) > counted + 100, "the application's output", LIMIT_S, 0.5)
        for _ in range(2):
            await_cut(self.nodes[0])
        time.sleep(random.random())  # vary the moment of the failure
        self.producer_ids |= self.new_producer_ids()
        for node in self.nodes:
            os.killpg(node.process.pid, signal.SIGKILL)
        self.application.kill()
        clients.end()
        self.tiered = {topic: self.bucket.tier(topic, "--json") for topic in ("input", "output", "debits")}
        self.nodes[2].kill()
        rebuilding.wipe(*self.nodes[:2 if number % 3 == 0 else 3])
        shutil.rmtree(self.application.state, ignore_errors=True)
        return clients

    def new_producer_ids(self):
        """Asks each broker for the id of an idempotent producer."""
        def ask(node):
            with wire.Connection(node.bootstrap, 30) as connection:
                response = connection.ask(22, 0, b"\xff\xff\0\0\xea\x60").data
            return response[-12:-10] == b"\0\0" and [int.from_bytes(response[-10:-2], "big")]

        return {wait_until(lambda node=node: ask(node), "a producer id")[0] for node in self.nodes}

    def kill_rebuild_when(self, has_happened):
        """Kills a rebuild at a step. If the rebuild is faster than the kill, it tries again."""
        node = self.nodes[0]
        for _ in range(20):
            process = subprocess.Popen(["nice", *rebuilding.command(node)], env={**inherited(), **node.env}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            wait_until(lambda: has_happened() or process.poll() is not None, "the step", LIMIT_S, 0.0005)
            process.kill()
            if process.wait() < 0 and (node.dir / "data/metadata/rebuild-in-progress").exists():
                return
            require(process.returncode <= 0, "the rebuild has failed")
            rebuilding.wipe(node)
        require(False, "the rebuild always finished before the kill")

    def interrupt_rebuilds(self):
        node = self.nodes[0]
        self.kill_rebuild_when((node.log_dir() / "rebuild.downloads").exists)
        self.kill_rebuild_when((node.log_dir() / "__transaction_state-0").exists)
        log = node.log_path.read_text()
        require("a rebuild has not finished" in node.refuses()[1], node.log_tail())
        node.log_path.write_text(log)

    def check_records(self, clients, report):
        found = {topic: records(self.cluster, topic, PARTITIONS) for topic in ("input", "latest")}
        due = [each for each in clients.acknowledged if each[0] < report.point]
        require(len(due) > 100, f"only {len(due)} records were acknowledged before the recovery point")
        newest = latest(found["latest"])
        for _, topic, place, record in due:
            if topic == "input":
                equal(found[topic].get(place), record, f"input at {place}")
            else:
                require(newest.get(record[0], [(-1, -1)])[0] >= place, f"latest lacks {record} at {place}")
        sent = {(topic, place): record for _, topic, place, record in clients.acknowledged}
        for topic, rows in found.items():
            require(all(sent.get((topic, place), record) == record for place, record in rows.items()), f"{topic} has a record at another offset")
        require(self.kept_input.items() <= found["input"].items(), "records of the earlier round are missing")
        self.kept_input = found["input"]
        for topic, done in self.tiered.items():
            for partition in parsed(done)["partitions"]:
                last = partition["ranges"][-1]["last_offset"] if partition["ranges"] else -1
                require(load.offset(self.cluster, topic, partition["partition"], wire.LATEST_TIERED) >= last, f"{topic} lacks tiered records")
                require(load.offset(self.cluster, topic, partition["partition"], wire.EARLIEST) == 0, f"{topic} lacks its first records")
            require(any(each["ranges"] for each in parsed(done)["partitions"]), f"nothing of {topic} was tiered")

    def check_groups(self, clients, report):
        for index, offset in enumerate(committed(self.cluster, "readers", "input", PARTITIONS)):
            due = max((it for at, partition, it in clients.commits if partition == index and at < report.point), default=0)
            end = report.partitions["input", index][1]
            require(0 < due <= offset <= end, f"input-{index}: committed {due} before the recovery point, now {offset}, end {end}")
        require("instead of" not in report.text, f"the cut had an offset ahead of the records:\n{report.text}")

    def check_transactions(self, clients, report):
        whole = whole_transactions(self.cluster)
        due = self.kept_transactions | {name for at, name in clients.transactions if at < report.point}
        equal(due - whole, set(), "lost transactions")
        self.kept_transactions = whole
        for topic, index in report.partitions:
            ends = {wire.list_offset(self.cluster.bootstrap, topic, index, wire.LATEST, isolation) for isolation in (0, 1)}
            require(len(ends) == 1 or topic.startswith("__"), f"{topic}-{index} has an open transaction")
        equal(records(self.cluster, "unfinished"), {}, "records of the open transaction")
        require("unfinished" in report.text and "was open, and is aborted" in report.text and "lost a part" not in report.text, report.text)

    def check_application(self):
        self.application.start()
        words = Counter(word for _, line in self.kept_input.values() for word in line.decode().split())
        wait_until(lambda: len(records(self.cluster, "output", PARTITIONS)) >= sum(words.values()), "the counts", LIMIT_S, 0.5)
        streams.check_counts(streams.counts(self.cluster), words)

    def round(self, number):
        def check(name, needed=False):
            return self.suite.check(f"{number}: {name}", needed)

        with check("all brokers are killed under load, and their disks are wiped", True):
            clients = self.lose_everything(number)
        if number % 2 == 0:
            with check("a rebuild is killed twice, and the node refuses to start in between", True):
                self.interrupt_rebuilds()
        with check("the rebuild reports no missing records, and the other nodes join empty", True):
            report = Report(rebuilding.rebuild(self.nodes[0]))
            equal(report.incomplete(), {}, "incomplete partitions")
            self.cluster.start(1)
            if number == 3:
                equal(self.nodes[2].logged(DISCARDED), [], "losses before a disk was kept")
            self.cluster.start(2, 3)
            self.cluster.await_in_sync()
            wait_until(lambda: list(wire.partitions(self.nodes[0].bootstrap)["unfinished", 0].replicas) == [2, 3], "the partition to return to its brokers", LIMIT_S)
        with check("every tiered record, and every record before the recovery point, is at its offset", True):
            self.check_records(clients, report)
        with check("G7: the group has its offsets, and none is ahead of the records"):
            self.check_groups(clients, report)
        with check("transactions are whole, agree with their offsets, and none is open"):
            self.check_transactions(clients, report)
        with check("new producer ids are above all old ones"):
            require(min(self.new_producer_ids()) > max(self.producer_ids), "an id can be given out twice")
        with check("the Streams application continues, and counts each word exactly once", True):
            self.check_application()


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--store", choices=("file", "s3"), default="file")
    options.add_argument("--rounds", type=int, default=2)
    options.add_argument("--cuts", type=int)
    chosen = options.parse_args()
    suite = Suite(f"rebuild-{chosen.store}")
    if chosen.cuts:
        with suite.story():
            many_cuts(suite, chosen.cuts)
        suite.finish()
    with suite.story(), contextlib.ExitStack() as stack:
        s3 = stack.enter_context(SeaweedFS(tls=True)) if chosen.store == "s3" else None
        cluster = stack.enter_context(Cluster(3, {**SETTINGS, **(s3.settings() if s3 else {})}, env=s3 and s3.environment()))
        bucket = BucketCommands(s3.settings(), s3.environment()) if s3 else BucketCommands.directory(cluster.bucket)
        story = Story(suite, cluster, stack.enter_context(tempfile.TemporaryDirectory()), bucket)
        for topic, settings in TOPICS.items():
            load.create(cluster, topic, PARTITIONS, **settings)
        cluster.assignment = (2, 3)
        load.create(cluster, "unfinished")
        story.application.start()
        stack.callback(lambda: story.application.process.kill())
        for number in range(1, chosen.rounds + 1):
            story.round(number)
        with suite.check("the rebuilt cluster survives the loss of the rebuilt node, and verify finds no problem"):
            story.application.kill()
            cluster.await_in_sync()
            cluster.await_voters()
            cluster.kill(1)
            for index in range(PARTITIONS):
                cluster.leader("input", index)
            equal(records(cluster, "input", PARTITIONS), story.kept_input, "records")
            bucket.expect()
        with suite.check("the brokers logged nothing unexpected"):
            lines = cluster.complaints(EXPECTED_AFTER_FAULTS)
            discarded = [line for line in lines if chosen.rounds >= 3 and line.startswith("node 3:") and DISCARDED in line]
            print(f"     the node that kept its disk discarded committed records of {len(discarded)} partitions")
            equal([line for line in lines if line not in discarded], [], "log lines")
    suite.finish()


if __name__ == "__main__":
    main()
