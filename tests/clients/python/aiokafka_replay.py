"""Reads a history of tests/lib/replay_history.py from its start, with the default settings of aiokafka.

    aiokafka_replay.py BOOTSTRAP TOPIC PARTITIONS RECORDS_PER_PARTITION

It fails unless each record arrives once and in order, and prints its times as JSON.
"""

import asyncio
import json
import sys
import time

from aiokafka import AIOKafkaConsumer, TopicPartition


async def replay(bootstrap: str, topic: str, partitions: int, partition_records: int) -> dict[str, float]:
    expected = [0] * partitions
    first_record_s = None
    async with AIOKafkaConsumer(bootstrap_servers=bootstrap) as consumer:
        began = time.monotonic()
        consumer.assign([TopicPartition(topic, partition) for partition in range(partitions)])
        for assigned in consumer.assignment():
            consumer.seek(assigned, 0)
        while sum(expected) < partitions * partition_records:
            for (_, partition), records in (await consumer.getmany(timeout_ms=1000)).items():
                first_record_s = first_record_s or time.monotonic() - began
                stamp = partition.to_bytes(4)
                for offset, record in enumerate(records, expected[partition]):
                    if record.offset != offset or not record.value.startswith(stamp):
                        sys.exit(f"partition {partition}: offset {record.offset} with {record.value[:4]}, instead of {offset}")
                expected[partition] += len(records)
        return {"messages": sum(expected), "seconds": time.monotonic() - began, "first_record_s": first_record_s or 0}


if __name__ == "__main__":
    print(json.dumps(asyncio.run(replay(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])))))
