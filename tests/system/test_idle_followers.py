"""A follower serves its rack (F-26) although no new record makes its leader answer (F-43)."""

import wire
from operated import LOCAL, eventually, numbered


def test_the_late_failure_of_an_earlier_leader_changes_nothing(operate):
    site = operate().start()
    controller = site.call("DescribeQuorum", 0, {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]})
    new = controller["Topics"][0]["Partitions"][0]["LeaderId"]
    follower, old = sorted(site.nodes.keys() - {new})
    site.create("idle", LOCAL, [old, new, follower])
    written = site.write("idle", numbered("idle"))
    site.nodes[old].freeze()
    assert wire.reassign(site.bootstrap, "idle", 0, [new, follower]) == 0
    eventually(lambda: site.partitions()["idle"].leader == new, "the election")
    written |= site.write("idle", numbered("later"))
    assert site.read("idle", follower) == written
    site.nodes[old].kill()
    for _ in range(50):
        assert site.read_once("idle", site.nodes[follower]) == written
