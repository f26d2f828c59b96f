"""Applications on librdkafka: a producer, a member of a group, and a replay.

librdkafka can stall after leader changes (docs/compatibility.md), so an application restarts a client that makes no progress.
"""

import logging
import threading
import time
from typing import Any

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException, TopicPartition

import access
from checks import require
from life.clients.consumers import Consumer
from life.clients.payloads import content_of
from life.clients.worker import Shared, Worker
from life.oracle.consumers import Consumption
from life.oracle.facts import Content, Place, Write

STALL_S, MAX_PENDING = 12, 30
SILENT = logging.Logger("librdkafka", logging.CRITICAL + 1)


def settings(shared: Shared) -> dict[str, Any]:
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.password": access.PASSWORD}
    own = {"bootstrap.servers": ",".join(shared.addresses), "reconnect.backoff.max.ms": 500, "logger": SILENT}
    return own | ({**login, "sasl.username": shared.user} if shared.user else {})


def content(message: Any) -> Content:
    return content_of(message.key(), message.value(), message.timestamp()[1], message.headers() or ())


class RealProducer(Worker):
    """Has the default settings of an application, so it also creates a missing topic."""

    def __init__(self, shared: Shared, topic: str) -> None:
        super().__init__(shared, "librdkafka's producer")
        self.topic, self.places = topic, shared.ledger.topics[topic].places
        self.restart()

    def restart(self) -> None:
        self.producer, self.delivered_at = confluent_kafka.Producer(settings(self.shared)), time.monotonic()

    def work(self) -> None:
        before_at = self.delivered_at
        if len(self.producer) < MAX_PENDING:
            self.send(self.chance.choice(self.places))
        self.producer.poll(0.1)
        require(self.delivered_at > before_at or time.monotonic() > before_at + STALL_S, "no delivery")
        if self.delivered_at == before_at:
            self.producer.purge(blocking=False)
            self.restart()
            raise AssertionError("the producer has stalled")

    def send(self, place: Place) -> None:
        payload = self.shared.payloads.make(place)
        write = payload.write
        # Idempotence is off by default.
        write.may_repeat = True
        try:
            self.producer.produce(
                place.topic,
                payload.value,
                write.content.key,
                place.partition,
                on_delivery=lambda error, message: self.delivered(write, error, message),
                timestamp=write.content.timestamp_ms,
                headers=payload.headers,
            )
        except KafkaException as error:
            self.last_error = str(error)

    def delivered(self, write: Write, error: object, message: Any) -> None:
        if not error:
            self.delivered_at = time.monotonic()
            write.offset, write.acked_at = message.offset(), self.delivered_at
        write.is_finished = True

    def finish(self) -> None:
        self.producer.flush(STALL_S)


class RealMember(Consumer):
    def __init__(self, shared: Shared, work: Consumption, places: list[Place]) -> None:
        super().__init__(shared, work, places)
        self.topic, self.protocol = places[0].topic, self.chance.choice(("classic", "consumer"))
        self.consumer: Any = None
        self.restart()

    def restart(self) -> None:
        if self.consumer:
            threading.Thread(target=self.consumer.close, daemon=True).start()
        group = {"group.id": self.consumption.group, "group.protocol": self.protocol, "auto.offset.reset": "earliest"}
        self.consumer = confluent_kafka.Consumer(settings(self.shared) | group | {"auto.commit.interval.ms": 500})
        self.consumer.subscribe([self.topic])
        self.started_at = self.received_at = time.monotonic()

    def work(self) -> None:
        messages = [message for message in self.consumer.consume(2000, 0.05) if not message.error()]
        for message in messages:
            # The library may have fetched the record at any time since its start.
            self.receive(Place(message.topic(), message.partition()), {message.offset(): content(message)}, self.started_at)
            self.consumption.done.add(content(message).number)
            self.received_at = time.monotonic()
        if time.monotonic() > self.received_at + STALL_S:
            self.restart()


def replay(shared: Shared, place: Place, limit_s: float) -> list[tuple[int, Content]]:
    """Returns all committed records of a partition, in the order of their arrival."""
    own = {"group.id": "replay", "enable.auto.commit": False, "enable.partition.eof": True, "check.crcs": True}
    consumer: Any = confluent_kafka.Consumer(settings(shared) | own | {"fetch.wait.max.ms": 20, "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition(*place, confluent_kafka.OFFSET_BEGINNING)])
    found = []
    try:
        while (message := consumer.poll(limit_s)) is not None:
            if not message.error():
                found.append((message.offset(), content(message)))
            elif message.error().code() == KafkaError._PARTITION_EOF:
                return found
        raise AssertionError(f"librdkafka got only {len(found)} records of {place}")
    finally:
        consumer.close()
