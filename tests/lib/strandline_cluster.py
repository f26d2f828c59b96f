"""Three Strandline brokers that the suites use as if they were one (pytest --broker cluster)."""

import os
import tempfile
import threading
from pathlib import Path

from checks import Failed
from cluster import STALLED_TRANSACTIONS, Cluster
from strandline import DEFAULTS

NODES = (1, 2, 3)

# With pytest --restless: the delay before the first node failure, and between failures. CALM_S must exceed the consumers' session timeout.
# Each coordinator change restarts that timeout, so dead members would otherwise never expire.
FIRST_CALM_S, CALM_S = 2, 14

# The quorum and the replicas are missing while all nodes go down and come back.
EXPECTED_AFTER_AN_OUTAGE = ("a heartbeat to the controller failed", *STALLED_TRANSACTIONS)


def replicas():
    """Returns the settings for pytest --replicas. Without that option, the broker's default of three applies."""
    asked = os.environ.get("STRANDLINE_TEST_REPLICAS")
    names = ("default", "offsets.topic", "transaction.state.log")
    return {f"{name}.replication.factor": asked for name in names} if asked else {}


class StrandlineCluster:
    """Implements the broker.Broker interface for a cluster. Kill, stop and start apply to all nodes."""

    kind = "cluster"
    http = None

    def __init__(self, settings=None, env=None, data_dir=None):
        if data_dir:
            raise Failed("suites that set a data directory need a single broker")
        self.cluster = Cluster(len(NODES), {**DEFAULTS, **replicas(), **(settings or {})})
        for node in self.nodes:
            node.env = dict(env or {})
        # Held while stopping or starting nodes.
        self.changing = threading.RLock()
        self.closed = threading.Event()
        self.expected = ()
        self.dir = Path(tempfile.mkdtemp(prefix="strandline-cluster-"))

    @property
    def nodes(self):
        return list(self.cluster.brokers.values())

    @property
    def bootstrap(self):
        return self.cluster.bootstrap

    def start(self):
        with self.changing:
            self.cluster.start()
        return self

    def lose_leaders(self):
        """Kills or stops each node in turn and restarts it, until the suite ends. This forces leader changes."""
        losses = 0
        while not self.closed.wait(CALM_S if losses else FIRST_CALM_S):
            with self.changing:
                if not self.running or self.closed.is_set():
                    continue
                number = NODES[losses % len(NODES)]
                self.cluster.brokers[number].terminate() if losses % 2 else self.cluster.kill(number)
                self.cluster.start(number)
                losses += 1
                print(f"     node {number} was stopped and restarted", flush=True)

    @property
    def running(self):
        return all(node.running for node in self.nodes)

    def kill(self):
        self.expected = EXPECTED_AFTER_AN_OUTAGE
        with self.changing:
            for node in self.nodes:
                node.kill()

    def terminate(self, timeout=30):
        """Sends SIGTERM to each node in turn and returns the worst exit code."""
        self.expected = EXPECTED_AFTER_AN_OUTAGE
        with self.changing:
            return max((node.terminate(timeout) for node in self.nodes), key=abs)

    def restart(self):
        """A rolling restart."""
        with self.changing:
            for number, node in self.cluster.brokers.items():
                if node.running:
                    node.terminate()
                self.cluster.start(number)
        return self

    def __enter__(self):
        self.start()
        if os.environ.get("STRANDLINE_TEST_RESTLESS"):
            threading.Thread(target=self.lose_leaders, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.closed.set()
        with self.changing:
            self.cluster.close()

    def complaints(self, allow=()):
        return self.cluster.complaints((*allow, *self.expected))

    def log_tail(self, lines=25):
        return "\n".join(node.log_tail(lines) for node in self.nodes)

    def log_dir(self):
        """Returns the first node's log directory. With three replicas, it contains every partition."""
        return self.nodes[0].log_dir()

    def bucket_dir(self):
        return self.cluster.bucket

    def log_files(self, topic):
        """Returns each partition's .log files, from the replica that has the most."""
        found = {}
        for node in self.nodes:
            for name, files in node.log_files(topic).items():
                found[name] = max(found.get(name, []), files, key=len)
        return found

    def wait_cold(self, topic, partitions=1, timeout=90):
        return self.nodes[0].__class__.wait_cold(self, topic, partitions, timeout)

    def metrics(self):
        return [sample for node in self.nodes for sample in node.metrics()]

    def metric(self, name, **labels):
        found = [value for node in self.nodes if (value := node.metric(name, **labels)) is not None]
        return sum(found) if found else None
