"""Runs an unmodified distributed Kafka Connect worker that copies a file through a topic.

The copy must survive clean stops and kills of the worker and the broker. The worker keeps all its state in three topics, which are
compacted during the test.
"""

import json
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
from broker import ROOT, TOOLS, die_with_parent, end_quietly, free_ports  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from kafka_tools import tool  # noqa: E402

LIB = TOOLS / "kafka/lib-connect"
INTERNAL = ("connect-configs", "connect-offsets", "connect-status")
# Makes the worker's topics eligible for compaction within seconds instead of weeks.
QUICK = {"segment.ms": 400, "min.cleanable.dirty.ratio": 0.01, "delete.retention.ms": 1000}
SETTINGS = {"log.cleaner.backoff.ms": "200", "log.initial.task.delay.ms": "500"}


class Worker:
    """A Connect worker and its REST interface."""

    def __init__(self, broker):
        self.port = free_ports(1)[0]
        self.path = broker.dir / "worker.properties"
        self.log = broker.dir / "worker.log"
        settings = {
            "bootstrap.servers": broker.bootstrap, "group.id": "connect-test", "listeners": f"http://127.0.0.1:{self.port}",
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            "value.converter": "org.apache.kafka.connect.storage.StringConverter",
            "offset.storage.topic": "connect-offsets", "offset.storage.partitions": 2,
            "config.storage.topic": "connect-configs", "status.storage.topic": "connect-status", "status.storage.partitions": 2,
            "offset.flush.interval.ms": 300, "plugin.discovery": "service_load", "plugin.path": str(LIB), "session.timeout.ms": 10000, "consumer.session.timeout.ms": 10000,
            # By default, Connect reserves a killed worker's tasks for five minutes, and the restarted worker counts as a new one.
            "scheduled.rebalance.max.delay.ms": 0,
        }
        for kind in ("offset", "config", "status"):
            settings[f"{kind}.storage.replication.factor"] = 1
            settings.update({f"{kind}.storage.{name}": value for name, value in QUICK.items()})
        self.path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self.process = None

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                ["java", "-Xmx300m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", f"-Dlog4j2.configurationFile={ROOT / 'tests/kafka/log4j2.properties'}",
                 "-cp", f"{LIB}/*", "org.apache.kafka.connect.cli.ConnectDistributed", str(self.path)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        wait_until(lambda: self.call_api("GET", "/connectors") is not None, "the worker", 90, interval=0.3)

    def stop(self):
        self.process.terminate()
        self.process.wait(timeout=60)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def call_api(self, method, path, body=None):
        """Returns the JSON response, or None if the caller should retry, for example during startup or a rebalance. Raises on other errors."""
        if self.process.poll() is not None:
            raise SystemExit(f"the worker exited with code {self.process.returncode}:\n{self.log.read_text()[-3000:]}")
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}{path}", method=method, headers={"Content-Type": "application/json"},
                                         data=None if body is None else json.dumps(body).encode())
        try:
            with urllib.request.urlopen(request, timeout=20) as answer:
                text = answer.read()
                return json.loads(text) if text else {}
        except urllib.error.HTTPError as error:
            if error.code in (404, 409, 500, 503):
                return None
            raise
        except OSError:
            return None

    def put(self, name, config):
        wait_until(lambda: self.call_api("PUT", f"/connectors/{name}/config", config) is not None, f"connector {name}", 60, interval=0.5)

    def wait_connectors(self, *names):
        """Waits until the worker lists exactly these connectors. A new worker's list is incomplete until it has read its topics."""
        wait_until(lambda: sorted(self.call_api("GET", "/connectors") or []) == sorted(names), f"the connectors {names}", 60, interval=0.3)

    def wait_running(self, name):
        def running():
            status = self.call_api("GET", f"/connectors/{name}/status") or {}
            return status.get("tasks") and all(task["state"] == "RUNNING" for task in status["tasks"])

        wait_until(running, f"the task of {name}", 60, interval=0.3)


class Files:
    """The source file and the sink file."""

    def __init__(self, folder):
        self.source, self.sink, self.lines = folder / "in.txt", folder / "out.txt", []
        self.source.touch()

    def add(self, count):
        new = [f"line {number} of the test" for number in range(len(self.lines), len(self.lines) + count)]
        with open(self.source, "a") as out:
            out.write("".join(line + "\n" for line in new))
        self.lines += new

    def arrived(self):
        return self.sink.read_text().splitlines() if self.sink.exists() else []

    def wait(self):
        wait_until(lambda: self.arrived()[-1:] == self.lines[-1:], f"line {len(self.lines)} to reach the sink", 90, interval=0.2)
        equal(self.arrived(), self.lines, "lines in the sink")

    def wait_after_kill(self):
        """Waits until every line reaches the sink. Lines after the last commit may appear twice.

        After a full batch, the source connector sends no more lines until the file grows. This method therefore keeps appending lines.
        """
        count = len(self.lines)

        def is_out():
            if self.lines[count - 1] in self.arrived():
                return True
            self.add(1)
            return False

        wait_until(is_out, f"line {count} to reach the sink", 90, interval=1)
        firsts = list(dict.fromkeys(self.arrived()))
        equal(firsts, self.lines[:max(count, len(firsts))], "lines in the sink, without duplicates")


def records(broker, topic, partitions):
    return len(load.read_all(broker, topic, partitions=partitions, row=lambda m: m.offset()))


def main():
    suite = Suite("connect")
    broker = brokers.make(SETTINGS)
    with suite.story(), broker:
        worker, files = Worker(broker), Files(broker.dir)
        load.create(broker, "lines")  # a single partition keeps the lines in order
        try:
            with suite.check("a worker starts and creates its three compacted topics", needed=True):
                worker.start()
                for topic in INTERNAL:
                    output = tool("ConfigCommand", "--bootstrap-server", broker.bootstrap, "--describe", "--all", "--entity-type", "topics", "--entity-name", topic)
                    require("cleanup.policy=compact " in output, f"{topic}: {output}")
                    if broker.kind == "strandline":
                        require("remote.storage.enable=true " in output, f"{topic}: {output}")
            with suite.check("a file goes through the topic line by line", needed=True):
                worker.put("source", {"connector.class": "FileStreamSource", "tasks.max": "1", "file": str(files.source), "topic": "lines", "batch.size": "50"})
                worker.put("sink", {"connector.class": "FileStreamSink", "tasks.max": "1", "file": str(files.sink), "topics": "lines"})
                worker.wait_running("source")
                worker.wait_running("sink")
                for _ in range(20):
                    files.add(100)
                    files.wait()
            with suite.check("the worker's topics are compacted while it runs", needed=True):
                def cleaned():
                    files.add(1)  # causes an offset commit, which rolls the segment of connect-offsets
                    files.wait()
                    end = sum(load.wire.list_offset(broker.bootstrap, "connect-offsets", p, load.wire.LATEST) for p in range(2))
                    return records(broker, "connect-offsets", 2) < end - 10

                wait_until(cleaned, "connect-offsets to be cleaned", 60, interval=0.5)
            with suite.check("a clean restart of the worker causes no duplicates"):
                worker.stop()
                worker.start()
                files.add(100)
                files.wait()
            with suite.check("kill -9 of the worker: nothing is lost"):
                files.add(500)
                worker.kill()
                worker.start()
                files.add(100)
                files.wait_after_kill()
            with suite.check("kill -9 of the broker under a running worker: nothing is lost"):
                files.add(500)
                broker.kill()
                broker.start()
                files.add(100)
                files.wait_after_kill()
            with suite.check("kill -9 of both: the worker restores its state from its topics"):
                worker.kill()
                broker.kill()
                broker.start()
                worker.start()
                worker.wait_connectors("sink", "source")
                files.add(100)
                files.wait_after_kill()
            with suite.check("a deleted connector stays deleted"):
                wait_until(lambda: worker.call_api("DELETE", "/connectors/sink") is not None, "the deletion", 30, interval=0.5)
                worker.stop()
                worker.start()
                worker.wait_connectors("source")
                worker.stop()
        finally:
            end_quietly(worker.process)
        brokers.check_log(suite, broker)
    suite.finish()


if __name__ == "__main__":
    main()
