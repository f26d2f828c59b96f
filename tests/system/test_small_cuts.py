"""A cut stays small while many partitions wait for tiering, and a rebuild has their joined pieces (S-43)."""

import os

import pytest
from confluent_kafka import Producer

import load
from operated import DAY_MS, EXPECTED_AFTER_LOST_LOGS, SHORT_WAITS

INTERVAL = "strandline.recovery.interval.ms"


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
@pytest.mark.parametrize(
    ("brokers", "partitions"), [(1, 200), pytest.param(3, 5000, marks=[pytest.mark.long, pytest.mark.timeout(1800)])]
)
def test_pieces_are_joined(operate, brokers, partitions):
    site = operate(brokers, {**dict.fromkeys(SHORT_WAITS), INTERVAL: DAY_MS, "default.replication.factor": 1}).start()
    written = {"delete": set(), "compact": set()}
    for policy in written:
        load.create(site, policy, partitions, cleanup_policy=policy, remote_storage_enable=str(policy == "delete").lower())
    producer, sizes = Producer({"bootstrap.servers": site.bootstrap, "enable.idempotence": True}), []
    for offset in range(48):
        for topic, records in written.items():
            for partition in range(partitions):
                value = os.urandom(2930)
                producer.produce(topic, value, str(offset), partition)
                records.add((partition, offset, hash(value)))
        assert producer.flush(120) == 0
        site.cut()
        sizes.append(max(site.objects("cuts/*")).stat().st_size)
    del producer
    print(max(sizes), "bytes,", len(list(site.cluster.bucket.glob("recovery/*/objects/*"))), "objects")
    # Without joins, a partition takes 400 bytes by now.
    assert max(sizes) < 2 * partitions * 250
    # A rebuild waits for two intervals.
    site.alter(None, {INTERVAL: 1000})
    site.cut()
    site.rebuild()
    for topic, records in written.items():
        read = load.read_all(site, topic, partitions, row=lambda it: (it.partition(), it.offset(), hash(it.value())))
        assert sorted(read) == sorted(records)
