"""A share session with more partitions than the broker can buffer."""

import pytest

import messages
import wire
from operated import batch_of, eventually
from share_queue import SHORT_SHARE_WAITS, Queue
from share_session import ACCEPT

PARTITIONS, BATCHES, BUFFER_BYTES = 300, 3, 8 << 20


@pytest.mark.parametrize("max_records", [pytest.param(5, marks=pytest.mark.long), 500])
def test_all_partitions_are_served_within_the_buffer_limit(operate, max_records):
    site = operate(1, SHORT_SHARE_WAITS | {"strandline.memory.bytes": 32 * BUFFER_BYTES}).start()
    assert wire.create_topic(site.bootstrap, "jobs", PARTITIONS)[0] == 0
    queue, batch = Queue(site, "jobs").subscribe(), batch_of([(None, bytes(30_000))])
    session = queue.session()
    places = [("jobs", index, 0) for index in range(PARTITIONS)]
    eventually(lambda: not any(it[1] for it in wire.fetch_many(session.connection, places, max_wait=0)[1]), "the partitions")
    data = [{"Name": "jobs", "PartitionData": [{"Index": index, "Records": batch} for index in range(PARTITIONS)]}]
    for _ in range(BATCHES):
        assert messages.errors(site.call("Produce", 9, {"Acks": -1, "TimeoutMs": 60_000, "TopicData": data})) == set()
    received, buffered, named = [], [], [{"PartitionIndex": index} for index in range(PARTITIONS)]
    while named or len(received) < PARTITIONS * BATCHES:
        response = session.fetch(limit=max_records, Topics=[{"TopicId": session.topic_id, "Partitions": named}]).response
        assert messages.errors(response) == set()
        named, before = [], len(received)
        for each in (it for topic in response["Responses"] for it in topic["Partitions"] if it["AcquiredRecords"]):
            index, runs = each["PartitionIndex"], [(run["FirstOffset"], run["LastOffset"]) for run in each["AcquiredRecords"]]
            received += [(index, offset) for first, last in runs for offset in range(first, last + 1)]
            batches = [{"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": [ACCEPT]} for first, last in runs]
            named.append({"PartitionIndex": index, "AcknowledgementBatches": batches})
        assert len(received) - before <= min(max_records, (1 << 20) // len(batch) + 1)
        if session.epoch % 5 == 1:
            buffered.append(site.cluster.metric("strandline_share_buffer_bytes"))
    assert sorted(received) == [(index, offset) for index in range(PARTITIONS) for offset in range(BATCHES)]
    assert 0 < max(buffered) <= BUFFER_BYTES
    assert set(queue.group.progress().values()) == {(BATCHES, 0)}
