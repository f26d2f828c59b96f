"""One of three brokers, for tests that inspect a single process or damage its files (pytest --broker cluster).

The test's topics have three replicas, and this node is their preferred leader. When the test stops the node, another broker takes
over. When the test starts it again, the node gets its leaderships back.
"""

import shutil
from pathlib import Path

import wire
from checks import require, wait_until
from cluster import EXPECTED_AFTER_FAULTS, Cluster

# Settings that only the inspected node gets.
LOCAL_SETTINGS = ("log.dirs",)


class LeadingNode:
    """Has the interface of strandline.Strandline."""

    assignment = (1, 2, 3)

    def __init__(self, settings=None, env=None, data_dir=None):
        settings = dict(settings or {})
        local = {name: settings.pop(name) for name in LOCAL_SETTINGS if name in settings}
        self.cluster = Cluster(len(self.assignment), settings)
        self.node, *self.followers = self.cluster.brokers.values()
        self.node.settings.update(local)
        for node in self.cluster.brokers.values():
            node.env = dict(env or {})
        if data_dir:
            shutil.rmtree(self.node.dir)
            self.node.dir = Path(data_dir)
            self.node.dir.mkdir(parents=True, exist_ok=True)

    def __getattr__(self, name):
        return getattr(self.node, name)

    def __enter__(self):
        self.cluster.__enter__()
        return self

    def __exit__(self, *_):
        self.cluster.close()

    def bucket_dir(self):
        return self.cluster.bucket

    def complaints(self, allow=()):
        return self.cluster.complaints((*allow, *EXPECTED_AFTER_FAULTS))

    def kill(self):
        self.node.kill()
        wait_until(lambda: all(each.leader != 1 for each in wire.partitions(self.followers[0].bootstrap).values()), "new leaders")

    def start(self):
        self.node.start()
        self.await_leadership()
        return self

    def await_leadership(self, only=None):
        def leads():
            wire.elect_preferred_leaders(self.bootstrap)
            for name, each in wire.partitions(self.bootstrap).items():
                if tuple(each.replicas) == self.assignment and (only is None or name in only):
                    require(each.leader == 1 and len(each.isr) == len(each.replicas), f"{name}: {each}")
                    wire.list_offset(self.bootstrap, *name, wire.LATEST)
            return True

        wait_until(leads, "the node to lead its partitions again")

    def restart(self):
        if self.running:
            self.terminate()
        return self.start()

    def change_leaders(self):
        self.kill()
        self.start()
