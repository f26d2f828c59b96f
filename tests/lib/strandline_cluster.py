"""Three Strandline brokers that the suites use as if they were one (run.py --broker cluster)."""

import os
import tempfile
import threading
from pathlib import Path

from checks import Failed
from cluster import Cluster
from strandline import DEFAULTS

NODES = (1, 2, 3)

# Before the first loss of a node, and between two, with run.py --restless. A new coordinator gives each member its whole session again, so those that
# are gone are missed only if it lasts longer.
FIRST_CALM_S, CALM_S = 2, 14


def replicas():
    """Settings for the number of replicas that run.py was asked for. Otherwise the broker decides: everything has three."""
    asked = os.environ.get("STRANDLINE_TEST_REPLICAS")
    names = ("default", "offsets.topic", "transaction.state.log")
    return {f"{name}.replication.factor": asked for name in names} if asked else {}


class StrandlineCluster:
    """The interface of broker.Broker over a cluster. What is killed, stopped and started is every node, unless a suite names one."""

    kind = "cluster"
    http = None

    def __init__(self, settings=None, env=None, data_dir=None):
        if data_dir:
            raise Failed("suites that choose a directory run against one broker")
        self.cluster = Cluster(len(NODES), {**DEFAULTS, **replicas(), **(settings or {})})
        for node in self.nodes:
            node.env = dict(env or {})
        # held by whoever stops or starts nodes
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
        """Kills or stops one node after the other, until the suite ends. Each time, others lead its partitions."""
        losses = 0
        while not self.closed.wait(CALM_S if losses else FIRST_CALM_S):
            with self.changing:
                if not self.running or self.closed.is_set():
                    continue
                number = NODES[losses % len(NODES)]
                self.cluster.brokers[number].terminate() if losses % 2 else self.cluster.kill(number)
                self.cluster.start(number)
                losses += 1
                print(f"     node {number} was lost, and is back", flush=True)

    @property
    def running(self):
        return all(node.running for node in self.nodes)

    def kill(self):
        with self.changing:
            for node in self.nodes:
                node.kill()

    def terminate(self, timeout=30):
        """SIGTERM to each node, one after the other; returns the worst exit code."""
        # the last node has no quorum to hand over to
        self.expected = ("other brokers do not lead the partitions of this one yet", "did not take a heartbeat")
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
        """With three replicas each node has every partition."""
        return self.nodes[0].log_dir()

    def log_files(self, topic):
        """Of each partition, those of the replica that has most."""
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
