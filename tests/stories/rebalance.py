"""Tests that a group member takes over from a killed member, and that the group resumes at its commits after broker restarts."""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import ledger  # noqa: E402
import load  # noqa: E402
from broker import die_with_parent  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from confluent_kafka import Consumer  # noqa: E402

PARTITIONS = 4


def member(bootstrap, topic, group, strategy, path):
    """Runs a group member that logs and commits each record. It leaves the group on SIGTERM."""
    leaving = []
    signal.signal(signal.SIGTERM, lambda *_: leaving.append(True))
    with open(path, "w", buffering=1) as out:
        def log_event(what):
            return lambda _, partitions: out.write(json.dumps({what: [each.partition for each in partitions]}) + "\n")

        consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                             "session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "partition.assignment.strategy": strategy,
                             "reconnect.backoff.max.ms": 200, "log_level": 0})
        consumer.subscribe([topic], on_assign=log_event("assigned"), on_revoke=log_event("revoked"), on_lost=log_event("lost"))
        while not leaving:
            message = consumer.poll(0.1)
            if message is None or message.error():
                continue
            out.write(json.dumps({"partition": message.partition(), "offset": message.offset(), "value": message.value().decode()}) + "\n")
            try:
                consumer.commit(message=message, asynchronous=False)
            except Exception as error:  # a commit can fail during a rebalance; the record is then read again
                out.write(json.dumps({"commit": str(error)}) + "\n")
        consumer.close()


class Member:
    def __init__(self, broker, topic, group, strategy, folder):
        self.path = Path(tempfile.mkstemp(dir=folder, suffix=".json")[1])
        self.process = subprocess.Popen([sys.executable, __file__, "--member", broker.bootstrap, topic, group, strategy, str(self.path)],
                                        stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)

    def lines(self):
        whole = self.path.read_text().rpartition("\n")[0]
        return [json.loads(line) for line in whole.splitlines()]

    def records(self):
        return [(each["partition"], each["offset"], each["value"]) for each in self.lines() if "offset" in each]

    def owned(self):
        """Returns the currently assigned partitions, for both eager and cooperative rebalancing."""
        owned = set()
        for each in self.lines():
            owned |= set(each.get("assigned", ()))
            owned -= set(each.get("revoked", ())) | set(each.get("lost", ()))
        return owned

    def kill(self):
        os.kill(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def leave(self):
        self.process.terminate()
        equal(self.process.wait(30), 0, "exit code of a member")


def produce(broker, topic, first, count):
    rows = [{**row, "value": str(n)} for n, row in zip(range(first, first + count), ledger.rows(first, first + count, PARTITIONS))]
    load.send(broker, topic, rows)


def values(*members):
    return [int(value) for each in members for _, _, value in each.records()]


def story(suite, broker, strategy, folder):
    topic = f"shared-{strategy}"
    start = lambda: Member(broker, topic, "pair", strategy, folder)  # noqa: E731
    load.create(broker, topic, PARTITIONS, retention_ms=-1)
    with suite.check(f"{strategy}: two members share the partitions", needed=True):
        first, second = start(), start()
        wait_until(lambda: len(first.owned()) == len(second.owned()) == 2 and not first.owned() & second.owned(), "two partitions each", 40)
        produce(broker, topic, 0, 800)
        wait_until(lambda: len(values(first, second)) >= 800, "800 records", 30)
        equal(sorted(values(first, second)), list(range(800)), "records, each once")
        require(values(first) and values(second), "one member got nothing")
    with suite.check(f"{strategy}: a member takes over after the other is killed", needed=True):
        produce(broker, topic, 800, 800)
        first.kill()
        wait_until(lambda: len(second.owned()) == PARTITIONS, "the second member to own all partitions", 40)
        wait_until(lambda: set(values(first, second)) == set(range(1600)), "all 1,600 records", 30)
        # The killed member can have logged at most one uncommitted record.
        twice = len(values(first, second)) - 1600
        require(twice <= 1, f"{twice} records were read twice")
    with suite.check(f"{strategy}: the group survives a kill -9 of the broker", needed=True):
        broker.kill()
        broker.start()
        produce(broker, topic, 1600, 400)
        wait_until(lambda: set(values(first, second)) >= set(range(2000)), "2,000 records", 60)
        again = len(values(first, second)) - 2000
        # A commit in flight can be lost with the broker. The member then rejoins at its committed offsets and reads that record again.
        require(again <= 2 * PARTITIONS, f"{again} records were read twice")
        second.leave()
    for how in ("clean restart", "kill -9"):
        with suite.check(f"{strategy}: a new member resumes exactly at the commits after a {how}"):
            if how == "clean restart":
                broker.restart()
            else:
                broker.kill()
                broker.start()
            third = start()
            wait_until(lambda: len(third.owned()) == PARTITIONS, "everything assigned", 40)
            base = 2000 if how == "clean restart" else 2100
            produce(broker, topic, base, 100)
            wait_until(lambda: len(values(third)) >= 100, "100 records", 30)
            third.leave()
            equal(sorted(values(third)), list(range(base, base + 100)), "records of the new member")


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--member", nargs=5)
    chosen = options.parse_args()
    if chosen.member:
        member(*chosen.member)
        return
    suite = Suite("rebalance")
    broker = brokers.make()
    with suite.story(), broker, tempfile.TemporaryDirectory() as folder:
        for strategy in ("range", "cooperative-sticky"):
            with suite.story():
                story(suite, broker, strategy, folder)
        brokers.check_log(suite, broker)
    suite.finish()


if __name__ == "__main__":
    main()
