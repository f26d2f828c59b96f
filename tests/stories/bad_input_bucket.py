"""Damages objects, the cache and permissions, and lets two clusters share a prefix. Sweeps run throughout.

An affected read must get KAFKA_STORAGE_ERROR and a log line that names the object. All other reads continue, and verify finds the damage.

    bad_input_bucket.py [--only PART]
"""

import argparse
import contextlib
import copy
import random
import shutil
import struct
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import wire  # noqa: E402
from bucket_commands import BucketCommands, parsed, says, segment_keys  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from crc32c import crc32c  # noqa: E402
from faulty_store import DENY, EXPECTED_WITHOUT_THE_STORE, HANG, FaultyStore  # noqa: E402
from flight_topic import LIMIT_S, MIB, SMALL_PARTS, SWEEPING, FlightTopic  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import Strandline  # noqa: E402
from sweep import INTERVAL, UNKNOWN, await_sweeps  # noqa: E402

# The disk cache is off, because it would hide damaged objects after a restart.
SETTINGS = {**SWEEPING, INTERVAL: "1000", "strandline.cache.disk.bytes": "0"}
VERSION_99 = struct.pack(">HH", 99, 99)


def flipped(data, at=100):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1:]


def newer_manifest(data):
    body = data[:8] + VERSION_99 + data[12:-4]
    return body + struct.pack(">I", crc32c(body))


# Maps a topic to the finding of verify and to the new content of one object. The arguments are the old content, and the content of the
# corresponding object of another topic.
DAMAGE = {
    "corrupt-segment": ("corrupt", lambda data, _: flipped(data)),
    "truncated-segment": ("corrupt", lambda data, _: data[:len(data) // 2]),
    "empty-segment": ("corrupt", lambda *_: b""),
    "missing-segment": ("missing", lambda *_: None),
    "foreign-segment": ("corrupt", lambda _, other: other),
    "newer-segment": ("newer_version", lambda data, _: data[:-12] + VERSION_99 + data[-8:]),
    "corrupt-manifest": ("corrupt", lambda data, _: flipped(data)),
    "truncated-manifest": ("corrupt", lambda data, _: data[:len(data) // 2]),
    "foreign-manifest": ("corrupt", lambda _, other: other),
    "newer-manifest": ("newer_version", lambda data, _: newer_manifest(data)),
}


def fetch(broker, topic, offset):
    """Fetches until the broker returns records or an error. Returns (error code, record bytes)."""
    def answered():
        with wire.Connection(broker.bootstrap, timeout=60) as connection:
            error, _, records = wire.fetch(connection, topic.name, offset, max_bytes=1)
        return (records or error not in (0, wire.NOT_LEADER_OR_FOLLOWER)) and (error, records)

    return wait_until(answered, f"a fetch of {topic.name}", 60)


def require_storage_error(broker, topic, offset, key):
    equal(fetch(broker, topic, offset), (wire.KAFKA_STORAGE_ERROR, b""), "response")
    wait_until(lambda: fetch(broker, topic, offset) and (broker.logged("ERROR", key) or broker.logged("WARN", key)), f"a log line with {key}", 60, 0.5)


def objects(suite, s3, bucket):
    def path(key):
        return f"{bucket.url.removeprefix('s3:/')}/{key}"

    def target(topic, damage):
        """Returns the key of the topic's second segment or newest manifest."""
        key = segments[topic][1]["location"]
        return key if damage.endswith("segment") else max(each for each in keys if each.startswith(key.rpartition("/")[0] + "/manifest/"))

    with Strandline({**s3.settings(bucket.url), **SETTINGS}, s3.environment()) as broker:
        with suite.check("verify finds each damaged object", needed=True):
            topics = {name: FlightTopic(broker, name, local_retention_ms=1).send(2) for name in ("intact", *DAMAGE)}
            for topic in topics.values():
                topic.make_cold()
            broker.terminate()
            keys, segments = s3.keys(bucket.url), {name: bucket.segments(name) for name in topics}
            originals = {name: s3.call("GET", path(target(name, name))) for name in DAMAGE}
            for name, (_, change) in DAMAGE.items():
                data = change(originals[name], s3.call("GET", path(target("intact", name))))
                s3.call("DELETE" if data is None else "PUT", path(target(name, name)), data or b"")
            bucket.expect([(kind, target(name, name)) for name, (kind, _) in DAMAGE.items()])
            broker.start()
        for name in DAMAGE:
            with suite.check(f"{name}: the read gets KAFKA_STORAGE_ERROR, the log names the object, and other records stay readable"):
                topic, (_, second, third, *_) = topics[name], segments[name]
                require_storage_error(broker, topic, second["first_offset"], target(name, name))
                equal(topic.offer(broker), 0, "error code of a produce")
                for offset in (topic.ends[0] - 1, *((0, third["first_offset"]) if name.endswith("segment") else ())):
                    error, records = fetch(broker, topic, offset)
                    require(topic.value(0, offset) in records, f"error {error} at offset {offset}")
        with suite.check("an intact topic continues, and all records are readable after the objects are restored"):
            topics["intact"].send(1).make_cold().replay()
            await_sweeps(broker, len(topics))
            for name, data in originals.items():
                s3.call("PUT", path(target(name, name)), data)
            for topic in topics.values():
                topic.replay()
            bucket.expect()
        brokers.check_log(suite, broker, brokers.ONLY_PANICS)


def cache(suite, s3, bucket):
    sizes = {"strandline.cache.disk.bytes": str(128 * MIB), "strandline.cache.memory.bytes": str(MIB)}
    with Strandline({**s3.settings(bucket.url), **SETTINGS, **sizes}, s3.environment()) as broker:
        topic = FlightTopic(broker, "cached").send(6).make_cold()

        def filled_files():
            """The broker writes a chunk to disk only after it has read the chunk repeatedly."""
            topic.replay()
            return [path for path in (broker.dir / "data/cache").rglob("*") if path.is_file() and path.stat().st_blocks and b",JFK," in path.read_bytes()]

        for name, change in (("altered records", lambda data: data.replace(b",JFK,", b",XXX,")), ("garbage", lambda data: random.randbytes(len(data)))):
            with suite.check(f"a disk cache full of {name} does not affect reads", needed=True):
                files = wait_until(filled_files, "chunks in the disk cache", 60)
                broker.terminate()
                for path in files:
                    path.write_bytes(change(path.read_bytes()))
                broker.start()
                topic.replay()
        brokers.check_log(suite, broker, brokers.ONLY_PANICS)


def permissions(suite, s3, bucket):
    with FaultyStore(s3) as proxy, Strandline({**proxy.settings(bucket.url), **SETTINGS}, s3.environment()) as broker:
        topic, other = (FlightTopic(broker, name).send(2).make_cold() for name in ("denied", "other"))
        key, history, denied = min(bucket.segment_keys("denied")), topic.ends[0], BucketCommands(proxy.settings(bucket.url), s3.environment())
        with suite.check("access to one object is denied: its read fails, other reads continue, and verify finds it"):
            proxy.hook = lambda request: DENY if request.key.endswith(key) else None
            require_storage_error(broker, topic, 0, key)
            other.replay()
            denied.expect([("unreadable", key)])
        with suite.check("all permissions are withdrawn: producers and local reads continue, and verify fails"):
            proxy.deny()
            require_storage_error(broker, topic, 0, key)
            topic.send(3)
            wait_until(lambda: broker.metric("strandline_upload_errors_total", topic="denied") and broker.logged("tiering failed"), "an error", LIMIT_S)
            topic.replay(history)
            says(denied.verify(), 1, "denied")
        with suite.check("the permissions return: uploads and reads continue without a restart"):
            proxy.heal()
            topic.make_cold().replay()
            bucket.expect()
        brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)


def two_clusters(suite, s3, bucket):
    settings = {**s3.settings(bucket.url), **SETTINGS}
    with Strandline(settings, s3.environment()) as first, Strandline(settings, s3.environment()) as second:
        with suite.check("two clusters with different ids keep their records under one prefix, and verify notes them"):
            topics = [FlightTopic(broker, "same-name").send(mib).make_cold() for broker, mib in ((first, 2), (second, 3))]
            await_sweeps(first, 2)
            await_sweeps(second, 1)
            for topic in topics:
                topic.replay()
            equal(parsed(bucket.verify("--json"))["counts"], {"cluster": 2}, "findings")
        for broker in (first, second):
            brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)


def cloned_cluster(suite, s3, bucket):
    settings = {**s3.settings(bucket.url), **SETTINGS}
    with Strandline(settings, s3.environment()) as first, contextlib.closing(Strandline(settings, s3.environment())) as clone:
        with suite.check("a clone with the same cluster id takes over a chain: the original reports it", needed=True):
            topic = FlightTopic(first, "shared").send(2).make_cold()
            first.terminate()
            shutil.copytree(first.dir / "data", clone.dir / "data")
            first.start()
            private, common = FlightTopic(first, "private").send(2).make_cold(), topic.send(1).make_cold().ends[0]
            committed = bucket.segment_keys("shared", "private")
            cloned = copy.copy(topic)
            cloned.broker, cloned.ends = clone.start(), [common]
            cloned.value = lambda partition, offset: topic.value(partition, offset if offset < common else -offset)
            cloned.send(2).make_cold()
            await_sweeps(first, 3)
            topic.send(4)
            wait_until(lambda: first.logged("ERROR", "another cluster uses the same bucket and cluster id", "shared-0"), "the report", 60)
        with suite.check("each of the two serves its own records, and no sweep deletes committed objects"):
            wait_until(lambda: clone.logged("WARN", UNKNOWN), "the clone to report the other topic", LIMIT_S)
            private.send(1).make_cold()
            await_sweeps(clone, 2)
            for each in (topic, cloned, private):
                each.replay()
            # A cold read must not continue into the clone's segments.
            topic.replay(common - 1)
            equal(committed - segment_keys(s3.keys(bucket.url)), set(), "deleted objects")
        with suite.check("verify reports the partition that both have written"):
            bucket.expect([("contested", min(bucket.segment_keys("shared")).rpartition("/")[0] + "/contested")])
        for broker in (first, clone):
            brokers.check_log(suite, broker, brokers.ONLY_PANICS)


@contextlib.contextmanager
def hanging_part(suite, s3):
    """The broker needs 30 s to time out, so other checks run in the meantime."""
    with FaultyStore(s3) as proxy, Strandline({**proxy.settings(), **SETTINGS, **SMALL_PARTS}, s3.environment()) as broker:
        faults = [HANG]
        proxy.hook = lambda request: faults.pop() if request.operation == "part" and faults else None
        topic = FlightTopic(broker, "large", segment_bytes=17 * MIB).send(18)
        yield
        with suite.check("a part that gets no response is sent again, and the same upload completes"):
            topic.make_cold().replay()
            [hung] = proxy.seen(fault=HANG)
            require(proxy.seen(operation="complete", key=hung.key, status=200), "the upload was not completed")
        brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)


def main():
    parts = {each.__name__: each for each in (objects, cache, permissions, two_clusters, cloned_cluster)}
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--only", choices=parts, action="append")
    chosen, suite = options.parse_args(), Suite("bad-input-bucket")
    with suite.story(), SeaweedFS() as s3, contextlib.nullcontext() if chosen.only else hanging_part(suite, s3):
        for name in chosen.only or parts:
            with suite.story():
                parts[name](suite, s3, BucketCommands(s3.settings(f"s3://strandline/{name}"), s3.environment()))
    suite.finish()


if __name__ == "__main__":
    main()
