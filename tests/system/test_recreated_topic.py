"""A producer outlives its topic (P-55)."""

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic


def test_an_idempotent_producer_continues_in_a_recreated_topic(broker):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    producer = Producer({"bootstrap.servers": broker.bootstrap, "enable.idempotence": True, "allow.auto.create.topics": False})
    results = []
    for _ in range(2):
        admin.create_topics([NewTopic("again", 1)])["again"].result(60)
        for _ in range(2):
            producer.produce("again", b"value", on_delivery=lambda error, message: results.append(error or message.offset()))
            producer.flush(60)
        admin.delete_topics(["again"])["again"].result(60)
    assert results == [0, 1, 0, 1]
