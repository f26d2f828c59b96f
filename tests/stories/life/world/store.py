"""One node's path to a bucket: an S3 server with latency and faults."""

import time
from collections.abc import Mapping
from email.utils import formatdate

from faulty_store import DENY, FaultyStore, Request, SeededFaults
from life.world.bucket import Bucket, Response, deleted_keys

URL = "s3://strandline/life"
LATENCY_S = 0.015
# The share of the requests that fail while there is no outage.
FAULT_RATE = 0.005


class StorePath(FaultyStore):
    def __init__(self, bucket: Bucket, seed: int) -> None:
        super().__init__(bucket, seed, hang_s=3)
        self.bucket, self.count, self.writes = bucket, 0, 0
        self.run_reads = 0
        self.changed: set[str] = set()
        """The keys that it has written or deleted."""
        self.heal()
        self.__enter__()

    def heal(self) -> None:
        self.latency_s, self.fault_rate = LATENCY_S, FAULT_RATE
        self.outage: str | None = None
        self.denies_cuts = False

    def admit(self, request: Request) -> str | None:
        is_read = request.method in ("GET", "HEAD")
        with self.lock:
            self.count, self.writes = self.count + 1, self.writes + (not is_read)
            self.run_reads += is_read and "/runs/" in request.key
        if self.hook:
            self.hook(request)
        time.sleep(self.latency_s * self.chance.uniform(0.5, 1.5))
        if self.denies_cuts and not is_read and "/cuts/" in request.key:
            return str(DENY)
        if self.outage or self.chance.random() >= self.fault_rate:
            return self.outage
        return str(self.chance.choice(SeededFaults.READ if is_read else SeededFaults.WRITE))

    def forward(self, request: Request, headers: Mapping[str, str], body: bytes) -> Response:
        status, fields, data = self.bucket.serve(request, headers, body)
        if status < 300 and request.method not in ("GET", "HEAD"):
            self.changed.update([request.key] if request.key else deleted_keys(body))
        return status, {**fields, "date": formatdate(time.time(), usegmt=True)}, data
