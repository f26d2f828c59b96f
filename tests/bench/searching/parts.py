"""The parts of the benchmark, in the order in which they run."""

import subprocess
import tempfile
import time
from collections.abc import Callable
from functools import partial

import duckdb

from bucket_commands import run_keys
from checks import equal, require, wait_until
from replay_history import TIMEOUT_S
from searching import queries
from searching.figures import alternate, ratios, show
from searching.history import (
    BATCH_RECORDS,
    FIELD,
    HEADER,
    RECORD_BYTES,
    RECORDS_PER_SUBJECT,
    History,
    Orders,
    customer_of,
    key_of,
)
from searching.site import Site, Usage

PLAIN_FIELDS = ("key", f"header:{HEADER}")
ALL_FIELDS = (*PLAIN_FIELDS, f"value:{FIELD}")
WRITING_S = 3
# A copy takes this share of the small history.
COPIED_SHARE = 0.2


def scans(site: Site, rounds: int) -> None:
    """Compares the CPU of searches without an index with that of other tools."""
    history = site.histories[0]

    def kcat_with_grep(round_number: int) -> Usage:
        key = key_of(queries.subject_of(history, round_number)).decode()
        script = r'kcat -C -b "$0" -t "$1" -e -q -f "%k %s\n" | grep -c "^$2 "'
        line = ["bash", "-o", "pipefail", "-c", script, site.broker.bootstrap, history.topic, key]
        return site.measure(lambda: equal(int(subprocess.check_output(line)), RECORDS_PER_SUBJECT, "the lines of grep"))

    def query_file(round_number: int) -> Usage:
        customer = customer_of(queries.subject_of(history, round_number))
        query = f"SELECT json FROM read_ndjson_objects(?) WHERE json_extract_string(json, '$.{FIELD}') = '{customer}'"
        with duckdb.connect() as database:
            began = time.monotonic()
            cpu_s = time.process_time()
            equal(len(database.execute(query, [file.name]).fetchall()), RECORDS_PER_SUBJECT, "the rows of DuckDB")
            return Usage(time.monotonic() - began, 0, 0, time.process_time() - cpu_s)

    def compare(work: str, search: Callable[[int], Usage], tool: str, other: Callable[[int], Usage], goal: float) -> None:
        usages = alternate(rounds, {work: search, tool: other})
        cpu = {name: [each.cpu_s / history.gigabytes for each in usages[name]] for name in usages}
        show(work, "CPU s/GB", cpu[work])
        show("", f"CPU s/GB of {tool}", cpu[tool])
        show("", "their ratio", ratios(cpu[work], cpu[tool]), goal)
        show("", "MB/s", [1000 * history.gigabytes / each.seconds for each in usages[work]])

    compare(f"a scan of {history} by key", partial(queries.by_key, site, history), "`kcat` with `grep`", kcat_with_grep, 0.25)
    with tempfile.NamedTemporaryFile() as file:
        orders = Orders()
        part = b"".join(orders.value(subject) + b"\n" for subject in range(history.subjects))
        file.writelines([part] * RECORDS_PER_SUBJECT)
        file.flush()
        compare(f"a scan of {history} by a JSON field", partial(queries.by_field, site, history), "DuckDB", query_file, 1)


def unindexed(site: Site, _: int) -> None:
    """Building an index would download segment objects, or upload runs."""
    downloads = site.link.gets_from_copies
    with site.producing():
        time.sleep(WRITING_S)
    for_runs = run_keys(each.subject for each in site.store.exchanges)
    requests = site.link.gets_from_copies - downloads + len(for_runs)
    show("topics without an index", f"requests for runs, and downloads during {WRITING_S} s of writes", [requests], 0)
    equal(requests, 0, "the requests for an index")


def _build(site: Site, history: History, fields: tuple[str, ...]) -> Usage:
    def build() -> None:
        site.commands.run("configs set --topic", history.topic, f"strandline.index={','.join(fields)}")
        wait_until(lambda: site.index_of(history)["fields"] == list(fields), "the new setting", TIMEOUT_S)
        site.await_index(history)

    return site.measure(build)


def index(site: Site, _: int) -> None:
    """Indexes the existing histories. The small one first gets an index without the JSON field."""
    small, large = site.histories
    for history, fields in ((small, PLAIN_FIELDS), (small, ALL_FIELDS), (large, ALL_FIELDS)):
        usage = _build(site, history, fields)
        described = site.index_of(history)
        show(f"the index of {history}: `{','.join(fields)}`", "CPU s/GB", [usage.cpu_s / history.gigabytes], 2)
        show("", "MB/s", [1000 * history.gigabytes / usage.seconds])
        show("", "bytes per entry", [described["bytes"] / (described["indexed_records"] * len(fields))], 5)


def searches(site: Site, rounds: int) -> None:
    """Each new broker process serves one search of each history."""
    small, large = site.histories
    for history in site.histories:
        if not site.index_of(history):
            _build(site, history, ALL_FIELDS)
    for query in queries.QUERIES:
        usages: dict[History, list[Usage]] = {small: [], large: []}
        for round_number in range(rounds):
            site.start_cold()
            for history in site.histories:
                site.await_index(history)
            with site.producing():
                for history in site.histories[:: -1 if round_number % 2 else 1]:
                    usages[history].append(query.run(site, history, round_number))
        gets = {history: [each.gets for each in usages[history]] for history in usages}
        goal = query.has_goals
        show(query.title, f"seconds in {large}", [each.seconds for each in usages[large]], 3 if goal else None)
        show("", "MB downloaded", [each.downloaded_bytes / 1e6 for each in usages[large]], 50 if goal else None)
        show("", "requests", gets[large])
        show("", f"÷ the requests in {small}", ratios(gets[large], gets[small]), 2 if goal else None)


def merges(site: Site, rounds: int) -> None:
    """Measures `consume` with and without the merge by time."""
    history = site.histories[0]

    def read(*options: str) -> Usage:
        output: list[bytes] = []
        words = (history.topic, "--to", f"@{history.end_ms}", "--format", r"%T\n", *options)
        usage = site.measure(lambda: output.append(site.commands.run("consume", *words)))
        times = list(map(int, output[0].split()))
        equal(len(times), history.records, "the consumed records")
        require(not options or times == sorted(times), "the records are not in the order of their timestamps")
        return usage

    reads = alternate(rounds, {"`consume`": lambda _: read(), "`consume --by-time`": lambda _: read("--by-time")})
    for work, usages in reads.items():
        show(f"{work} of {history}", "MB/s", [1000 * history.gigabytes / each.seconds for each in usages])


def copies(site: Site, rounds: int) -> None:
    history = site.histories[0]
    batches = int(history.batches * COPIED_SHARE)
    end = ("--to", f"@{history.timestamp(batches)}")
    listing = ("--format", r"%p %o %T %k\n")
    wanted = sorted(site.commands.run("consume", history.topic, *end, *listing).splitlines())
    equal(len(wanted), batches * BATCH_RECORDS, "the records of the range")

    def copy(target: str) -> Usage:
        usage = site.measure(lambda: site.commands.run("topics copy", history.topic, target, *end, "-z", "lz4"))
        equal(sorted(site.commands.run("consume", target, *listing).splitlines()), wanted, "the copied records")
        site.commands.run("topics delete", target)
        return usage

    megabytes = len(wanted) * RECORD_BYTES / 1e6
    speeds = [megabytes / copy(f"copy-{number}").seconds for number in range(rounds)]
    show(f"`topics copy -z lz4` of {megabytes:.3g} MB", "MB/s", speeds)


PARTS = {part.__name__: part for part in (scans, unindexed, index, searches, merges, copies)}
