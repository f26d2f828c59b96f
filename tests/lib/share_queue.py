"""A topic with one partition, and a share group of the same name. It works with Strandline and with Kafka."""

from collections.abc import Sequence
from typing import Self

from confluent_kafka import Producer

import wire
from checks import equal, require
from operated import LIMIT_S, Record, Settings, batch_of, eventually, numbered
from share_group import Brokers, Progress, ShareGroup, call
from share_session import ShareSession

Values = dict[int, bytes | None]
"""Values by offset."""
SHORT_SHARE_WAITS = {"group.share.min.record.lock.duration.ms": 1000, "group.share.assignment.interval.ms": 0}
"""Broker settings."""
EARLIEST = {"share.auto.offset.reset": "earliest"}
READ_COMMITTED = {"share.isolation.level": "read_committed"}


class Queue:
    def __init__(self, brokers: Brokers, name: str) -> None:
        self.brokers, self.name, self.group = brokers, name, ShareGroup(brokers, name)
        self.sessions: list[ShareSession] = []
        """Keeps the connections open, because a disconnection releases records."""

    def create(self, settings: Settings | None = None, replicas: Sequence[int] | None = None) -> Self:
        configs = {name: str(value) for name, value in (settings or {}).items()}
        code, message = wire.create_topic(self.brokers.bootstrap, self.name, 1, configs, assignment=replicas)
        require(not code, f"cannot create {self.name}: {message}")
        return self

    def subscribe(self, settings: Settings | None = None) -> Self:
        """Lets a member join and leave, which creates the group's state. By default, the group starts at the earliest offset."""
        self.group.configure({**EARLIEST, **(settings or {})})
        self.group.join("first", self.name)
        self.group.leave("first")
        return self

    def leader(self) -> str:
        return str(eventually(lambda: wire.leader_of(self.brokers.bootstrap, self.name), f"a leader of {self.name}"))

    def session(self, address: str | None = None) -> ShareSession:
        """Connects to the leader, or to `address`."""
        address = address or self.leader()
        [topic] = call(address, "Metadata", 12, {"Topics": [{"Name": self.name}], "AllowAutoTopicCreation": False})["Topics"]
        self.sessions.append(ShareSession(wire.Connection(address, timeout=LIMIT_S), self.group.name, topic["TopicId"]))
        return self.sessions[-1]

    def disconnect(self) -> None:
        while self.sessions:
            self.sessions.pop().disconnect()

    def write(self, records: int | Sequence[Record], age_ms: int = 0) -> Values:
        """Produces one batch with these records, or with this many."""
        records = numbered(self.name, records) if isinstance(records, int) else records
        with wire.Connection(self.leader(), timeout=LIMIT_S) as connection:
            error, base_offset, message = wire.produce(connection, self.name, 0, batch_of(records, age_ms))
        require(not error, f"error {error}: {message}")
        return {offset: value for offset, (_, value) in enumerate(records, base_offset)}

    def progress(self) -> Progress | None:
        return self.group.progress().get((self.name, 0))

    def await_progress(self, start_offset: int, lag: int) -> None:
        def is_reached() -> bool:
            equal(self.progress(), Progress(start_offset, lag), "progress")
            return True

        eventually(is_reached, f"the progress of {self.name}")

    def drain(self, last_offset: int) -> Values:
        """Accepts all records until `last_offset` has arrived. Fails if one arrives twice."""
        session = self.session()
        found: Values = {}
        while last_offset not in found:
            fetched = session.await_records()
            equal(found.keys() & fetched.values.keys(), set(), "offsets that arrived after their acceptance")
            found |= fetched.values
            equal(session.acknowledge(*fetched.accepting()), 0, "the error of an acknowledgement")
        equal(session.close(), 0, "the error of closing a session")
        return found


class Transactions:
    """A transactional producer for a queue. The first write begins a transaction."""

    def __init__(self, queue: Queue, name: str = "producer") -> None:
        self.topic, self.is_open = queue.name, False
        self.producer = Producer({"bootstrap.servers": queue.brokers.bootstrap, "transactional.id": f"{queue.name}-{name}"})
        self.producer.init_transactions(LIMIT_S)
        self.producer.list_topics(self.topic, LIMIT_S)

    def write(self, *values: bytes) -> Values:
        if not self.is_open:
            self.producer.begin_transaction()
        self.is_open = True
        written: Values = {}
        for value in values:
            self.producer.produce(self.topic, value, on_delivery=lambda _, it: written.update({it.offset() or 0: it.value()}))
        self.producer.flush(LIMIT_S)
        equal(len(written), len(values), "acknowledged records")
        return written

    def commit(self) -> None:
        self.is_open = False
        self.producer.commit_transaction(LIMIT_S)

    def abort(self) -> None:
        self.is_open = False
        self.producer.abort_transaction(LIMIT_S)
