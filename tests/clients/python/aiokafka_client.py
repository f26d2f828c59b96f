"""The aiokafka adapter."""

import asyncio
import logging

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.abc import AbstractTokenProvider
from aiokafka.errors import KafkaError

from adapter import SECURITY, main, to_bytes, next_offsets, python_security, report, text


class Token(AbstractTokenProvider):
    async def token(self):
        return SECURITY["sasl.password"]


class Rebalances(ConsumerRebalanceListener):
    """aiokafka rebalances in the background. This listener makes it wait while `blocked` is locked."""

    def __init__(self):
        self.blocked = asyncio.Lock()

    async def on_partitions_revoked(self, revoked):
        async with self.blocked:
            pass

    def on_partitions_assigned(self, assigned):
        pass


class Client:
    def connection(self):
        return {"bootstrap_servers": self.bootstrap, "sasl_oauth_token_provider": Token(), **python_security()}

    def create(self, *arguments):
        asyncio.run(self._create(*arguments))

    def produce(self, *arguments):
        asyncio.run(self._produce(*arguments))

    def consume(self, *arguments):
        return asyncio.run(self._consume(*arguments))

    def follow(self, *arguments):
        return asyncio.run(self._follow(*arguments))

    def offsets(self, *arguments):
        return asyncio.run(self._offsets(*arguments))

    async def _create(self, topic, partitions, configs):
        admin = AIOKafkaAdminClient(**self.connection())
        await admin.start()
        answer = await admin.create_topics([NewTopic(name=topic, num_partitions=partitions, replication_factor=-1, replica_assignments={}, topic_configs=configs)])
        await admin.close()
        for name, code, message, *_ in answer.topic_errors:
            if code:
                raise SystemExit(f"create {name}: error {code} {message}")

    async def _produce(self, topic, codec, rows):
        producer = AIOKafkaProducer(**self.connection(), compression_type=None if codec == "none" else codec,
                                    enable_idempotence=True, linger_ms=20)
        await producer.start()
        sent = [await producer.send(topic, partition=row["partition"], key=to_bytes(row["key"]), value=to_bytes(row["value"]),
                                    timestamp_ms=row["timestamp"], headers=[(name, to_bytes(value)) for name, value in row["headers"]])
                for row in rows]
        await asyncio.wait_for(asyncio.gather(*sent), 60)
        await producer.stop()

    async def _consume(self, topic, group, count, fetch_bytes, partition_bytes):
        sizes = {"fetch_max_bytes": fetch_bytes, "max_partition_fetch_bytes": partition_bytes} if fetch_bytes else {}
        consumer = AIOKafkaConsumer(topic, **self.connection(), group_id=group, auto_offset_reset="earliest",
                                    enable_auto_commit=False, check_crcs=True, **sizes)
        await consumer.start()
        rows = []
        while len(rows) < count:
            try:
                message = await asyncio.wait_for(consumer.getone(), 30)
            except TimeoutError:
                raise SystemExit(f"timed out after {len(rows)} of {count} records") from None
            rows.append({"partition": message.partition, "offset": message.offset, "timestamp": message.timestamp,
                         "key": text(message.key), "value": text(message.value),
                         "headers": [(name, text(value)) for name, value in message.headers]})
        await consumer.commit({TopicPartition(topic, p): o for p, o in next_offsets(rows).items()})
        await consumer.stop()
        return rows

    async def _follow(self, topic, group, _, is_running):
        async with AIOKafkaConsumer(**self.connection(), group_id=group, auto_offset_reset="earliest", heartbeat_interval_ms=500,
                                    session_timeout_ms=30_000, enable_auto_commit=False) as consumer:
            consumer.subscribe([topic], listener=(rebalances := Rebalances()))
            while is_running():
                if not (batches := await consumer.getmany(timeout_ms=200)):
                    continue
                async with rebalances.blocked:
                    read = [message for batch in batches.values() for message in batch]
                    report("read", read)
                    try:
                        await consumer.commit({where: batch[-1].offset + 1 for where, batch in batches.items()})
                        report("committed", read)
                    except KafkaError as error:
                        logging.warning("a commit failed: %r", error)

    async def _offsets(self, topic, partition, timestamps):
        consumer = AIOKafkaConsumer(topic, **self.connection())
        await consumer.start()
        where = TopicPartition(topic, partition)
        found = []
        for each in timestamps:
            if each == -1:
                found.append((await consumer.end_offsets([where]))[where])
            elif each == -2:
                found.append((await consumer.beginning_offsets([where]))[where])
            elif each >= 0:
                hit = (await consumer.offsets_for_times({where: each}))[where]
                found.append(hit.offset if hit else None)
            else:
                raise SystemExit(f"this client does not support timestamp {each}")
        await consumer.stop()
        return found


if __name__ == "__main__":
    main(Client())
