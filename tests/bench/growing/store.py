"""An S3 server in memory that records its traffic, and stays fast with many objects."""

import bisect
import time
from collections.abc import Iterator, Mapping
from email.utils import formatdate
from typing import NamedTuple

from faulty_store import FaultyStore, Request
from life.world.bucket import PAGE_KEYS, Bucket, Response, Stored

PREFIX = "tests/"
URL = "s3://strandline/tests"
Parts = tuple[bytes, ...]


class Exchange(NamedTuple):
    """`subject` is the key, or the prefix of a listing. `size` is the length of both bodies."""

    operation: str
    subject: str
    target: str
    size: int

    @property
    def is_catalogue(self) -> bool:
        return "/recovery/" in self.subject


class IndexedBucket(Bucket):
    """Keeps its keys sorted, so that a listing costs only its page. Objects from `add` can share their parts."""

    def __init__(self, objects: Mapping[str, Stored] | None = None) -> None:
        super().__init__(objects)
        self._keys = sorted(self._objects)
        self._parts: dict[str, Parts] = {}

    def __contains__(self, key: str) -> bool:
        return key in self._objects

    def names(self) -> list[str]:
        with self._lock:
            return list(self._keys)

    def add(self, objects: Mapping[str, Parts]) -> None:
        with self._lock:
            self._parts.update(objects)
            self._objects.update(dict.fromkeys(objects, Stored(b"", time.time(), '"added"')))
            self._keys = sorted(self._objects)

    def _store(self, key: str, data: bytes) -> str:
        if key not in self._objects:
            bisect.insort(self._keys, key)
        self._parts.pop(key, None)
        return super()._store(key, data)

    def _delete(self, key: str) -> None:
        if key in self._objects:
            del self._keys[bisect.bisect_left(self._keys, key)]
        self._parts.pop(key, None)
        super()._delete(key)

    def _get(self, key: str, wanted: str | None) -> Response:
        return Bucket({key: self._joined(key)} if key in self._objects else {})._get(key, wanted)

    def _list(self, query: Mapping[str, str]) -> Response:
        return Bucket({key: self._joined(key) for key in self._candidates(query)})._list(query)

    def _joined(self, key: str) -> Stored:
        stored = self._objects[key]
        return Stored(b"".join(self._parts[key]), stored.written, stored.tag) if key in self._parts else stored

    def _candidates(self, query: Mapping[str, str]) -> Iterator[str]:
        """Yields one key for each entry of the page, for the entry before it, and for the entry after it."""
        prefix, after = query.get("prefix", ""), query.get("continuation-token") or query.get("start-after", "")
        at = bisect.bisect_left(self._keys, max(prefix, after))
        for _ in range(PAGE_KEYS + 2):
            if at == len(self._keys) or not (key := self._keys[at]).startswith(prefix):
                return
            yield key
            folder_end = key.find("/", len(prefix)) if query.get("delimiter") else -1
            # "0" is the character after "/".
            at = at + 1 if folder_end < 0 else bisect.bisect_left(self._keys, key[:folder_end] + "0")


class CountingStore(FaultyStore):
    def __init__(self, objects: Mapping[str, Stored] | None = None) -> None:
        self.bucket = IndexedBucket(objects)
        super().__init__(self.bucket)
        self.exchanges: list[Exchange] = []
        self.latency_s = 0.0
        # The monotonic time of the last request outside the recovery catalogue.
        self.last_active = 0.0

    def admit(self, request: Request) -> None:
        if self.latency_s:
            time.sleep(self.latency_s)

    def forward(self, request: Request, headers: Mapping[str, str], body: bytes) -> Response:
        status, fields, data = self.bucket.serve(request, headers, body)
        size = len(body) + (0 if request.method == "HEAD" else len(data))
        exchange = Exchange(request.operation, request.query.get("prefix", request.key), request.target, size)
        self.exchanges.append(exchange)
        if not exchange.is_catalogue:
            self.last_active = time.monotonic()
        return status, {**fields, "date": formatdate(time.time(), usegmt=True)}, data
