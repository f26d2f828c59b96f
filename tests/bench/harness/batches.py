"""Reads the headers of the batches in a broker's log."""

import struct
from collections.abc import Iterator
from dataclasses import dataclass

from broker import Broker

HEADER = struct.Struct(">8xi9xh12xq14xi")
# The base offset and the length itself.
UNCOUNTED_BYTES = 12
CODEC_MASK = 7
LZ4 = 3


@dataclass(frozen=True)
class Batch:
    size: int
    codec: int
    max_timestamp_ms: int
    records: int


def batches_of(broker: Broker, topic: str) -> Iterator[Batch]:
    for path in (path for files in broker.log_files(topic).values() for path in files):
        with open(path, "rb") as log:
            while len(header := log.read(HEADER.size)) == HEADER.size:
                length, attributes, max_timestamp_ms, records = HEADER.unpack(header)
                # The rest of the file is preallocated space.
                if length <= 0:
                    break
                size = UNCOUNTED_BYTES + length
                log.seek(size - HEADER.size, 1)
                yield Batch(size, attributes & CODEC_MASK, max_timestamp_ms, records)
