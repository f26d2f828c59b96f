"""Looks into the bucket and the processes, without the product's readers."""

import base64
import contextlib
import functools
import json
import os
import re
import tempfile
import time
from collections import Counter
from pathlib import Path

import duckdb
import pyarrow
import pyarrow.parquet
import zstandard

from life.clients.payloads import MARK, change_event, content_of
from life.mix import CHANGES
from life.oracle import records, space, state
from life.oracle.facts import Content, Finding, View
from life.stage import Stage

ZSTD_FRAME = re.compile(re.escape(zstandard.FRAME_HEADER))
CACHED_OBJECTS = 4096


@functools.lru_cache(CACHED_OBJECTS)
def rows_of(data: bytes) -> list[tuple[int, Content]]:
    table = pyarrow.parquet.ParquetFile(pyarrow.BufferReader(data)).read(use_threads=False)
    offsets, keys, values, headers = (table[name].to_pylist() for name in ("offset", "key", "value", "headers"))
    if "after" in table.column_names:
        values = [value or (row and change_event(row)) for value, row in zip(values, table["after"].to_pylist(), strict=True)]
    # Converting the timestamps to datetime would import pandas.
    times_us = [each.value for each in table["timestamp"]]
    return [
        (offset, content_of(key, value, time_us // 1000, [(it["key"], it["value"]) for it in pairs or ()]))
        for offset, key, value, time_us, pairs in zip(offsets, keys, values, times_us, headers, strict=True)
    ]


@functools.lru_cache(CACHED_OBJECTS)
def values_in(data: bytes) -> frozenset[int]:
    """Returns the numbers of the writes whose values an object holds."""
    if data.startswith(b"PAR1"):
        return frozenset(content.number for _, content in rows_of(data))
    parts = [data]
    for frame in ZSTD_FRAME.finditer(data):
        # The four bytes can also occur by chance.
        with contextlib.suppress(zstandard.ZstdError):
            parts.append(zstandard.ZstdDecompressor().decompressobj().decompress(data[frame.start() :]))
    return frozenset(int(number) for part in parts for number in MARK.findall(part))


def check_table(stage: Stage, log: View, converted_end: int) -> None:
    topic = log.place.topic
    topic_id = stage.waits.until("request_fails", lambda: stage.operator.client().topic_id(topic))
    name = re.compile(f"/tables/{topic}/{base64.urlsafe_b64encode(topic_id).decode().rstrip('=')}/.*/data/.*parquet$")

    def judge() -> list[Finding]:
        files = [it.data for key, it in stage.site.bucket.snapshot().items() if name.search(key)]
        rows = [row for data in files for row in rows_of(data)]
        findings = records.judge_table(stage.ledger, log, rows, converted_end, time.time())
        has_events = topic == CHANGES and any(content.checksum is not None for _, content in rows)
        return findings or (judge_query(stage, files) if has_events else [])

    # A merge of files hides their rows for a moment. After a lost manifest, rows may repeat until the hourly check.
    stage.waits.until_right(judge, leap_s=900)


def judge_query(stage: Stage, files: list[bytes]) -> list[Finding]:
    """Runs the query of the current state on a copy of the files."""
    # After a loss of rows, the command ends with 1 and still prints the query.
    done = stage.operator.try_command("topics", "current-state", CHANGES, "--allow-misfits", "--json")
    if not done.stdout:
        return [Finding("command_fails", CHANGES, done.stderr[-300:])]
    with tempfile.TemporaryDirectory() as folder, duckdb.connect(config={"threads": 1}) as database:
        for number, data in enumerate(files):
            Path(folder, str(number)).write_bytes(data)

        def run(query: str) -> list[state.Row]:
            result = database.sql(re.sub(r"read_parquet\(.*?\)", f"read_parquet('{folder}/*', union_by_name = true)", query))
            return [dict(zip(result.columns, row, strict=True)) for row in result.fetchall()]

        changes = run('SELECT "offset", key, after FROM read_parquet()')
        return state.judge_state(CHANGES, changes, run(json.loads(done.stdout)["sql"]))


def check_bucket(stage: Stage) -> None:
    now = time.time()

    def judge() -> list[Finding]:
        return space.judge_bucket(
            stage.ledger, {key: values_in(it.data) for key, it in stage.site.bucket.snapshot().items()}, now
        )

    # The sweep of the recovery catalogue is hourly.
    stage.waits.until_right(judge, leap_s=3700)


def check_verify(stage: Stage) -> None:
    """`strandline verify` must find nothing wrong with a bucket that a sweep has tidied."""
    node = stage.site.fork()
    node.path.fault_rate = 0
    # The last leaps may have interrupted uploads, whose objects wait for the next sweep.
    words = "verify", node.settings["strandline.store.url"], "--orphan-age-minutes", 16 * 24 * 60
    if (done := stage.operator.try_command(*words, on=node)).returncode:
        stage.journal.report([Finding("verify_fails", None, f"{done.stdout:.600}{done.stderr[-300:]}")])


class Meter:
    """Samples what must level off."""

    def __init__(self, stage: Stage) -> None:
        self.stage, self.requests = stage, 0
        self.samples: list[space.Sample] = []

    def sample(self) -> None:
        site, requests = self.stage.site, sum(node.path.count for node in self.stage.site.brokers)
        counts = Counter({"objects": len(site.bucket.snapshot()), "requests": requests - self.requests})
        for node in site.brokers:
            # The pool of the newest batches has a limit, which so few records do not reach.
            [kib] = re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())
            counts["memory"] += 1024 * int(kib) - int(node.metric("strandline_tail_bytes"))
            counts["handles"] += len(os.listdir(f"/proc/{node.process.pid}/fd"))
            for folder, _, names in os.walk(node.disk()):
                for name in set(names) - {"reserved-space"} if "/cache" not in folder else ():
                    with contextlib.suppress(FileNotFoundError):
                        counts.update({"files": 1, "disk bytes": os.stat(f"{folder}/{name}").st_size})
        self.requests = requests
        self.samples.append(space.Sample(self.stage.journal.day, counts))
        self.stage.journal.note(f"day {self.stage.journal.day:.0f}: {dict(counts)}")
