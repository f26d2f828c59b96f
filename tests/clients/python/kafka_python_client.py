"""The kafka-python adapter."""

import contextlib
import logging

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import KafkaAdminClient, NewTopic
from kafka.errors import KafkaConnectionError, KafkaError
from kafka.structs import OffsetAndMetadata
from kafka.net.sasl.oauth import AbstractTokenProvider

from adapter import SECURITY, main, to_bytes, next_offsets, python_security, report, text


def messages(consumer):
    """Yields a consumer's records. Retries connection errors, which kafka-python raises if a broker restarts during coordinator lookup."""
    for _ in range(10):
        with contextlib.suppress(KafkaConnectionError):
            for message in consumer:  # with `yield from`, closing this generator would also close the consumer
                yield message
            return
    raise SystemExit("the consumer lost its connection ten times")


class Token(AbstractTokenProvider):
    def token(self):
        return SECURITY["sasl.password"]


class Client:
    def connection(self):
        return {"bootstrap_servers": self.bootstrap, "sasl_oauth_token_provider": Token(), **python_security()}

    def create(self, topic, partitions, configs):
        admin = KafkaAdminClient(**self.connection())
        admin.create_topics([NewTopic(name=topic, num_partitions=partitions, replication_factor=-1, topic_configs=configs)])
        if topic not in admin.list_topics():
            raise SystemExit(f"{topic} is missing from the topic list")
        admin.close()

    def produce(self, topic, codec, rows):
        producer = KafkaProducer(**self.connection(), compression_type=None if codec == "none" else codec,
                                 acks="all", linger_ms=20)
        sent = [producer.send(topic, partition=row["partition"], key=to_bytes(row["key"]), value=to_bytes(row["value"]),
                              timestamp_ms=row["timestamp"], headers=[(name, to_bytes(value)) for name, value in row["headers"]])
                for row in rows]
        producer.flush(60)
        for future in sent:
            future.get(60)
        producer.close()

    def consume(self, topic, group, count, fetch_bytes, partition_bytes):
        sizes = {"fetch_max_bytes": fetch_bytes, "max_partition_fetch_bytes": partition_bytes} if fetch_bytes else {}
        consumer = KafkaConsumer(topic, **self.connection(), group_id=group, auto_offset_reset="earliest",
                                 enable_auto_commit=False, consumer_timeout_ms=30000, **sizes)
        rows = []
        for message in messages(consumer):
            rows.append({"partition": message.partition, "offset": message.offset, "timestamp": message.timestamp,
                         "key": text(message.key), "value": text(message.value),
                         "headers": [(name, text(value)) for name, value in message.headers]})
            if len(rows) == count:
                break
        if len(rows) < count:
            raise SystemExit(f"timed out after {len(rows)} of {count} records")
        consumer.commit({TopicPartition(topic, p): OffsetAndMetadata(o, "", -1) for p, o in next_offsets(rows).items()})
        consumer.close()
        return rows

    def follow(self, topic, group, _, is_running):
        logging.basicConfig()
        logging.getLogger("kafka.coordinator").setLevel(logging.INFO)
        consumer = KafkaConsumer(topic, **self.connection(), group_id=group, auto_offset_reset="earliest", heartbeat_interval_ms=500,
                                 session_timeout_ms=45_000, enable_auto_commit=False)
        while is_running():
            with contextlib.suppress(KafkaConnectionError):
                # kafka-python 3.0 loses an assignment that arrives after a poll has timed out.
                batches = consumer.poll(60_000)
                read = [message for batch in batches.values() for message in batch]
                report("read", read)
                try:
                    consumer.commit({where: OffsetAndMetadata(batch[-1].offset + 1, "", -1) for where, batch in batches.items()})
                    report("committed", read)
                except KafkaError as error:
                    logging.warning("a commit failed: %r", error)
        consumer.close()

    def offsets(self, topic, partition, timestamps):
        consumer = KafkaConsumer(**self.connection())
        where = TopicPartition(topic, partition)
        found = []
        for each in timestamps:
            if each == -1:
                found.append(consumer.end_offsets([where])[where])
            elif each == -2:
                found.append(consumer.beginning_offsets([where])[where])
            elif each >= 0:
                hit = consumer.offsets_for_times({where: each})[where]
                found.append(hit.offset if hit else None)
            else:
                raise SystemExit(f"this client does not support timestamp {each}")
        consumer.close()
        return found


if __name__ == "__main__":
    main(Client())
