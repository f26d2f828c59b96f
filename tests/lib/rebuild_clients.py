"""The clients of the rebuild story: a producer, a group and transactions. They print each acknowledgement, and run until they are killed.

Usage: rebuild_clients.py BOOTSTRAP PARTITIONS PAUSE WORD...
"""

import contextlib
import itertools
import os
import random
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient

import load

BOOTSTRAP, PARTITIONS, PAUSE, WORDS = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), sys.argv[4:]
LIMIT_S = 120


def note(kind, *row):
    # One short write is atomic, so a kill leaves no partial line.
    os.write(1, f"{(kind, time.time(), *row)!r}\n".encode())


def produce():
    def delivered(error, it):
        if not error:
            note("record", it.topic(), (it.partition(), it.offset()), (it.key(), it.value()))

    producer = load.producer(BOOTSTRAP)
    for number in itertools.count():
        producer.produce("input", value=" ".join(random.choices(WORDS, k=3)), partition=number % PARTITIONS, on_delivery=delivered)
        producer.produce("latest", key=f"key-{number % 50}", value=f"{os.getpid()}-{number}", on_delivery=delivered)
        producer.poll(0)
        time.sleep(0.02)


def consume():
    consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": "readers", "auto.offset.reset": "earliest", "enable.auto.commit": False,
                         "fetch.wait.max.ms": 100, "log_level": 0})
    consumer.subscribe(["input"])
    while True:
        if consumer.consume(1000, 0.05):
            with contextlib.suppress(KafkaException):
                for each in consumer.commit(asynchronous=False):
                    if not each.error:
                        note("commit", each.partition, each.offset)


def transact():
    """Each transaction writes its name to all partitions of two topics, and commits it with an offset of the group `transfers`."""
    producer = load.producer(BOOTSTRAP, transactional_id="transfers")
    producer.init_transactions(LIMIT_S)
    group = Consumer({"group.id": "transfers", "log_level": 0}).consumer_group_metadata()
    while True:
        name, is_aborted = str(random.getrandbits(60)), random.random() < 0.2
        producer.begin_transaction()
        for topic, index in itertools.product(("debits", "credits"), range(PARTITIONS)):
            producer.produce(topic, key=name, value="aborted" if is_aborted else "committed", partition=index)
        producer.send_offsets_to_transaction([TopicPartition("debits", 0, 0, name)], group, LIMIT_S)
        producer.flush(LIMIT_S)
        if is_aborted:
            producer.abort_transaction(LIMIT_S)
        else:
            producer.commit_transaction(LIMIT_S)
            note("transaction", name.encode())
        time.sleep(PAUSE)


def leave_open():
    producer = load.producer(BOOTSTRAP, transactional_id="unfinished", transaction_timeout_ms=600000)
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    producer.produce("unfinished", value="open", partition=0)
    producer.flush(LIMIT_S)
    note("open")
    threading.Event().wait()


def purge():
    """Deletes records soon after they were written, as Kafka Streams does."""
    producer, admin = load.producer(BOOTSTRAP), AdminClient({"bootstrap.servers": BOOTSTRAP, "log_level": 0})
    while True:
        for _ in range(3):
            producer.produce("purged-repartition", value=bytes(400_000), partition=0)
            producer.flush(LIMIT_S)
        for each in admin.delete_records([TopicPartition("purged-repartition", 0, -1)]).values():
            each.result(LIMIT_S)
        time.sleep(1.5)


def repeat(client):
    while True:
        with contextlib.suppress(KafkaException):
            client()


for each in (produce, consume, transact, leave_open, *([] if PAUSE else [purge])):
    threading.Thread(target=repeat, args=(each,)).start()
