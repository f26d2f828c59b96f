"""A busy partition's records reach the store before their cut, and only once (S-51)."""

import pytest

from bucket_commands import BucketCommands
from bulk_topic import BulkTopic
from operated import eventually

MIB = 1 << 20
# No periodic cut completes an object while a test looks at its parts.
RARE_CUTS = {"strandline.recovery.interval.ms": 3_600_000}


def sent_bytes(node):
    return node.metric("strandline_store_bytes_total", op="put")


def send_until_parts_arrive(bulk, leader):
    """Returns the bytes of the values."""
    before, produced = sent_bytes(leader), bulk.send(40)

    def has_parts():
        nonlocal produced
        produced += bulk.send(2)
        return sent_bytes(leader) - before >= 32 * MIB

    eventually(has_parts, "two parts")
    return produced


@pytest.mark.expected_lines("the bucket uses soft delete")
@pytest.mark.parametrize("name", ["minio", "gcs", "azurite"])
def test_a_cut_only_completes_the_object(name, request, operate):
    store = request.getfixturevalue(name)
    site = operate(1, store.settings() | RARE_CUTS, env=store.environment()).start()
    bulk, node = BulkTopic.create(site, "busy", 1), site.nodes[1]
    produced = send_until_parts_arrive(bulk, node)
    assert not node.metric("strandline_uploaded_bytes_total", topic="busy")
    site.cut()
    assert produced < sent_bytes(node) < produced + 4 * MIB
    site.stop(1)
    assert BucketCommands(store.settings(), store.environment()).expect()["bytes"] > produced
    site.rebuild()
    assert bulk.replay() == bulk.acknowledged


@pytest.mark.long(reason="costly; CI has the tests of parts in `tiering`")
def test_the_parts_of_a_former_leader_are_aborted(s3, operate):
    site = operate(3, s3.settings() | RARE_CUTS, env=s3.environment()).start()
    site.create("busy", replicas=[1, 2, 3])
    site.assign("busy", [1, 2, 3])
    bulk = BulkTopic(site, "busy", 1)
    send_until_parts_arrive(bulk, site.nodes[1])
    [deposed] = s3.unfinished_uploads()
    site.assign("busy", [2, 1, 3])
    eventually(lambda: deposed not in s3.unfinished_uploads(), "the abort by the deposed leader")

    site.cut()
    send_until_parts_arrive(bulk, site.nodes[2])
    [killed] = s3.unfinished_uploads()
    site.kill(2)
    eventually(lambda: site.leader("busy") is not site.nodes[2], "another leader")
    send_until_parts_arrive(bulk, site.leader("busy"))
    eventually(lambda: site.cut() or True, "a cut without the killed broker")
    eventually(lambda: killed not in s3.unfinished_uploads(), "the abort by the next leader")
    assert bulk.replay() == bulk.acknowledged


def test_a_rate_limit_ends_the_parts(s3, operate):
    site = operate(1, s3.settings() | RARE_CUTS, env=s3.environment()).start()
    send_until_parts_arrive(BulkTopic.create(site, "busy", 1), site.nodes[1])
    assert s3.unfinished_uploads()
    site.alter(None, {"remote.log.manager.copy.max.bytes.per.second": 100 * MIB})
    eventually(lambda: not s3.unfinished_uploads(), "the abort")
