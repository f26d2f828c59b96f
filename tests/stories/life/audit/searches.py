"""Searches the topics with `strandline consume`, and looks for the runs of their indexes in the bucket."""

import random
import re
import time
from base64 import urlsafe_b64encode
from collections import defaultdict
from collections.abc import Iterable
from functools import partial

from bucket_commands import run_keys, segment_keys
from life.audit.logs import read_whole, together
from life.clients.payloads import HEADER
from life.clients.protocol import Client
from life.mix import DAY, INDEX_SETTING, INDEXED_FIELD
from life.oracle import searches, space
from life.oracle.facts import Content, Finding, Place, Topic, View
from life.oracle.searches import Search
from life.stage import Stage
from life.waits import Unmet
from wire import TOPIC

LEFT_OUT = re.compile(r"left out (\d+) records? that --where cannot decode")


def check(stage: Stage, views: Iterable[View], address: str, count: int) -> None:
    """Compares `count` kinds of searches of each topic with these views, which the brokers at the address have served."""
    by_topic: dict[str, list[View]] = defaultdict(list)
    for view in views:
        by_topic[view.place.topic].append(view)
    chosen = [(search, each) for each in by_topic.values() for search in random.sample(choose(stage, each), count)]
    reads = stage.site.run_reads()
    together(partial(compare, stage, search, each, address) for search, each in chosen)
    stage.ledger.run_reads += stage.site.run_reads() - reads
    stage.journal.end_if_broken()


def choose(stage: Stage, views: list[View]) -> list[Search]:
    """Returns a search by key, by header and by condition.

    A run of so small a partition has one slice, which any match makes a candidate. So each search is for one record.
    """
    writes = stage.ledger.writes
    rewritten = [content for view in views for content in searches.rewritten(stage.ledger, view)]
    present = [content for view in views for content in view.records.values()] or [Content(-1, b"absent", None, 0)]

    def pick() -> Content:
        return random.choice(rewritten if rewritten and random.random() < 0.6 else present)

    key = pick().key or b""
    number = pick().number
    # Half of the records have the field.
    added = pick().number | 1
    registry = ("--schema-registry", stage.site.registry.url) if stage.mix.has("registry") else ()
    kinds = (
        Search(("--key", key.decode()), lambda content: content.key == key),
        Search(("--header", f"{HEADER}={number}"), lambda content: content.number == number),
        Search(("--where", f"{INDEXED_FIELD} = {added}", *registry), lambda content: writes[content.number].field == added),
    )
    return [it if random.random() < 0.7 else Search((*it.words, "--uncommitted"), it.matches, False) for it in kinds]


def compare(stage: Stage, search: Search, views: list[View], address: str) -> None:
    """A search that fails is repeated. One that ends must be right at once."""
    topic = views[0].place.topic
    words = ("consume", topic, *search.words, "--format", r"%p %o\n")

    def attempt() -> tuple[str, int]:
        done = stage.operator.execute(words, ["--bootstrap-server", address])
        left_out = LEFT_OUT.search(done.stderr)
        if done.returncode != (1 if left_out else 0):
            raise Unmet(f"{' '.join(words)} ends with {done.returncode}: {done.stderr[-300:]}", topic)
        return done.stdout, int(left_out[1]) if left_out else 0

    output, left_out = stage.waits.until("search_fails", attempt)
    found: dict[int, list[int]] = defaultdict(list)
    for partition, offset in map(str.split, output.splitlines()):
        found[int(partition)].append(int(offset))

    def judge(later: list[View]) -> list[Finding]:
        pairs = list(zip(views, later, strict=True))
        findings = [it for before, after in pairs for it in searches.judge(search, found[before.place.partition], before, after)]
        unread = sum(len(searches.undecodable(stage.ledger, search, before) & after.records.keys()) for before, after in pairs)
        if search.words[0] == "--where" and left_out < unread:
            findings.append(Finding("search_guesses", topic, f"{' '.join(words)} counts {left_out} of {unread} undecodable ones"))
        return findings

    if judge(views):
        client = Client(address.split(","))
        stage.journal.report(judge([read_whole(stage, client, it.reader, it.place, it.as_of_at, None) for it in views]))


def has_index(stage: Stage, topic: Topic) -> bool:
    """Asks the cluster, because older metadata can take a change back."""
    resource = {"ResourceType": TOPIC, "ResourceName": topic.name, "ConfigurationKeys": [INDEX_SETTING]}
    [result] = stage.operator.client().ask(None, "DescribeConfigs", 4, {"Resources": [resource]})["Results"]
    return any(each["Value"] for each in result["Configs"])


def runs_of(stage: Stage, topic: Topic) -> dict[Place, list[str]]:
    """Returns the keys of the runs of the partitions that have any."""
    topic_id = urlsafe_b64encode(stage.operator.client().topic_id(topic.name)).rstrip(b"=").decode()
    runs = defaultdict(list)
    for key in sorted(run_keys(stage.site.bucket.snapshot())):
        if found := re.search(rf"/{topic_id}/(\d+)/runs/", key):
            runs[Place(topic.name, int(found[1]))].append(key)
    return runs


def await_runs(stage: Stage, views: Iterable[View], age_s: float) -> None:
    """Waits until each indexed partition with tiered records of this age has a run, unless these are about to expire."""
    writes = stage.ledger.writes
    present = (writes[content.number] for view in views for content in view.records.values())
    old = (write for write in present if write.is_tiered and write.arrival_time < time.time() - age_s)
    due = {it.place for it in old if it.expiry_time(stage.ledger.topics[it.place.topic].retention_s) > time.time() + DAY}

    def have_runs() -> bool:
        for topic in stage.ledger.existing():
            if topic.is_uploading and has_index(stage, topic):
                if lacking := due.intersection(topic.places) - runs_of(stage, topic).keys():
                    raise Unmet(f"{min(lacking)} has no run", topic.name)
        return True

    stage.waits.until("index_stalls", have_runs)


def judge_stored_runs(stage: Stage) -> list[Finding]:
    def unwanted() -> list[list[str]]:
        plain = (topic for topic in stage.ledger.existing() if topic.is_uploading and not has_index(stage, topic))
        return [[key for topic in plain for keys in runs_of(stage, topic).values() for key in keys]]

    [without_setting] = stage.waits.until("request_fails", unwanted)
    objects = stage.site.bucket.snapshot()
    written = {key: objects[key].written for key in run_keys(objects)}
    return space.judge_runs(written, segment_keys(objects), without_setting, time.time())
