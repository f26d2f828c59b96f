"""Reads a partition as a consumer does. kafka-python checks and decodes the batches."""

import functools
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from crc32c import crc32c
from kafka.record.default_records import DefaultRecordBatch

import logfile
import wire
from checks import require
from life.clients.payloads import content_of
from life.clients.protocol import RETRIABLE, Client
from life.oracle.facts import Content, Place, View

ABORT_KEY = bytes(4)
CACHED_BYTES = 4096
CRC_AT, ATTRIBUTES_AT = 17, 21


class Batch(NamedTuple):
    end: int
    producer: int | None
    """None outside a transaction."""
    is_abort: bool
    records: dict[int, Content]


def split(data: bytes | None) -> Iterator[bytes]:
    at = 0
    for _ in logfile.batches_in(data := data or b""):
        start, at = at, at + 12 + logfile.HEADER.unpack_from(data, at)[1]
        yield data[start:at]


def is_intact(data: bytes) -> bool:
    """The checksum covers the bytes from the attributes on."""
    return crc32c(data[ATTRIBUTES_AT:]) == int.from_bytes(data[CRC_AT:ATTRIBUTES_AT])


def decode(data: bytes) -> Batch:
    batch = DefaultRecordBatch(data)
    require(batch.validate_crc(), f"the batch at {batch.base_offset} has a wrong checksum")
    records = {it.offset: content_of(it.key, it.value, it.timestamp, it.headers) for it in batch}
    is_abort = batch.is_control_batch and any(it.key == ABORT_KEY for it in records.values())
    producer = batch.producer_id if batch.is_transactional else None
    return Batch(batch.next_offset, producer, is_abort, {} if batch.is_control_batch else records)


decode_once = functools.cache(decode)


def batches(data: bytes | None) -> Iterator[Batch]:
    return (decode_once(each) if len(each) < CACHED_BYTES else decode(each) for each in split(data))


class Replica(NamedTuple):
    address: str
    rack: str


def fetch(client: Client, place: Place, offset: int, is_committed: bool = True, replica: Replica | None = None) -> Any:
    wanted = {"Partition": place.partition, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}
    request = {"IsolationLevel": is_committed, "Topics": [{"Topic": place.topic, "Partitions": [wanted]}]}
    response = client.ask(
        replica.address if replica else place, "Fetch", 12, request | {"RackId": replica.rack if replica else ""}
    )
    return response["Responses"][0]["Partitions"][0]


def extend(view: View, response: Any) -> None:
    """Adds the response to a fetch at the view's end."""
    pending = sorted((it["FirstOffset"], it["ProducerId"]) for it in response["AbortedTransactions"] or ())
    aborting = set()
    for batch in batches(response["Records"]):
        while pending and pending[0][0] < batch.end:
            aborting.add(pending.pop(0)[1])
        if batch.is_abort:
            aborting.discard(batch.producer)
        records = {offset: content for offset, content in batch.records.items() if offset >= view.end}
        view.records |= records
        view.aborted.update(records if batch.producer in aborting else ())
        view.end = max(view.end, batch.end)


def read(client: Client, view: View, replica: Replica | None = None, stall_s: float = 2) -> View:
    """Fills the view up to the leader's high watermark, or sets its obstacle."""
    try:
        end = client.offset(view.place, wire.LATEST)
        view.start = view.stable_end = view.end = client.offset(view.place, wire.EARLIEST)
        is_committed, advanced_at = True, time.monotonic()
        while (offset := view.end) < end:
            response = fetch(client, view.place, offset, is_committed, replica)
            try:
                extend(view, response)
            finally:
                view.stable_end = view.end if is_committed else view.stable_end
            if view.end > offset:
                advanced_at = time.monotonic()
            elif is_committed and 0 <= response["LastStableOffset"] <= offset < response["HighWatermark"]:
                is_committed = False
            else:
                require(time.monotonic() < advanced_at + stall_s, "the fetches return nothing")
                time.sleep(0.02)
    except (AssertionError, *RETRIABLE) as error:
        view.obstacle = f"{view.place} on {view.reader} at offset {view.end}: {error}"
    view.time = time.time()
    return view
