"""Sweeps remove the remains of killed uploads and interrupted deletions, and nothing else.

    sweep.py [--uploads 20] [--only PART]
"""

import argparse
import math
import shutil
import sys
import uuid
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import wire  # noqa: E402
from bucket_commands import BucketCommands, parsed, segment_keys  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from faulty_store import EXPECTED_WITHOUT_THE_STORE, HANG, HANG_AFTER_SUCCESS, FaultyStore  # noqa: E402
from flight_topic import LIMIT_S, MIB, SMALL_PARTS, SWEEPING, FlightTopic  # noqa: E402
from moto_s3 import Moto  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import Strandline  # noqa: E402

INTERVAL, GRACE = "strandline.tier.sweep.interval.ms", "strandline.tier.delete.delay.ms"
UNKNOWN = "the bucket has partitions that the metadata does not know"
# The number of partitions that upload with one request, and with several parts. Together, they fit into the upload memory.
SMALL, LARGE = 9, 1


def await_sweeps(broker, count):
    """Waits for this many more partition sweeps."""
    target = broker.metric("strandline_sweeps_total") + count
    wait_until(lambda: broker.metric("strandline_sweeps_total") >= target, "sweeps", LIMIT_S, 0.2)


def other_upload(key):
    """Returns the key of another upload of the same range."""
    return key[:-12] + uuid.uuid4().hex[:12]


def stall_uploads(request):
    """Stores each small object and the first part of each large one, but never responds."""
    if request.operation in ("upload", "part"):
        return HANG_AFTER_SUCCESS if request.query.get("partNumber", "1") == "1" else HANG
    return None


def killed_uploads(suite, s3, count):
    kills, bucket = math.ceil(count / (SMALL + LARGE)), BucketCommands(s3.settings(), s3.environment())
    # Sweeps are off while the orphans pile up, so that a single sweep must find them all.
    with FaultyStore(s3) as proxy, Strandline({**proxy.settings(), **SMALL_PARTS, INTERVAL: "0"}, s3.environment()) as broker:
        def stalled():
            return {each.key.removeprefix("tests/") for each in proxy.seen(fault=HANG_AFTER_SUCCESS, status=200)}

        with suite.check(f"{kills * (SMALL + LARGE)} uploads are killed, and verify reports each of them", needed=True):
            proxy.hook = stall_uploads
            topics = FlightTopic(broker, "large", LARGE, segment_bytes=17 * MIB).send(18), FlightTopic(broker, "small", SMALL).send(1.25)
            for kill in range(1, kills + 1):
                wait_until(lambda: len(stalled()) >= kill * (SMALL + LARGE), "an upload of each partition", LIMIT_S)
                broker.kill()
                if kill == kills:
                    proxy.heal()
                broker.start()
            for topic in topics:
                topic.make_cold()
            live = bucket.segment_keys("small", "large")
            orphans = segment_keys(s3.keys()) - live
            equal((len(orphans), len(s3.unfinished_uploads())), (kills * SMALL, kills * LARGE), "complete and unfinished uploads")
            equal(parsed(bucket.verify("--json", "--orphan-age-minutes", "0"), 1)["counts"], {"orphan": len(stalled())}, "findings")
            equal(broker.metric("strandline_sweeps_total"), 0, "sweeps while they are disabled")
        with suite.check("one sweep aborts the unfinished uploads and lists the objects in the chain", needed=True):
            broker.terminate()
            since = len(proxy.requests)
            broker.settings[INTERVAL] = "3000"
            broker.start()
            wait_until(lambda: (broker.metric("strandline_swept_objects_total"), broker.metric("strandline_aborted_uploads_total"))
                       == (kills * SMALL, kills * LARGE), "the counters of the sweep", LIMIT_S, 0.2)
            require_first_sweep_only(proxy.seen(since))
            equal(s3.unfinished_uploads(), [], "unfinished uploads")
            equal(segment_keys(s3.keys()), live | orphans, "objects during the grace period")
        with suite.check("after the grace period there are 0 orphans, without another sweep"):
            broker.kill()
            broker.settings.update({INTERVAL: "0", GRACE: "500"})
            broker.start()
            wait_until(lambda: segment_keys(s3.keys()) == live, "the deletions", LIMIT_S, 0.5)
            equal(bucket.findings(), [], "findings")
            for topic in topics:
                topic.replay()
        brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)


def require_first_sweep_only(requests):
    """Asserts that no later sweep of a partition had work to do. Each sweep lists the partition's objects once."""
    listings = Counter()
    for each in requests:
        if each.operation == "list" and not each.query.keys() & {"continuation-token", "start-after", "delimiter"}:
            listings[each.query.get("prefix", "").rstrip("/")] += 1
        elif each.operation in ("abort", "commit"):
            partition = each.key.rpartition("/")[0].removesuffix("/manifest")
            require(listings[partition] <= 1, f"sweep {listings[partition]} sent the {each.operation} of {each.key}")


def interrupted_deletions(suite, s3):
    url = "s3://strandline/deletions"
    bucket = BucketCommands(s3.settings(url), s3.environment())
    with FaultyStore(s3) as proxy, Cluster(3, {**proxy.settings(url), **SWEEPING, "strandline.undo.window.ms": "0"}, env=s3.environment()) as cluster:
        with suite.check("the brokers are killed while they delete two topics, before and after the tombstone", needed=True):
            cluster.assignment = (1, 2, 3)
            *_, kept = [FlightTopic(cluster, name).send(2).make_cold() for name in ("before", "after", "kept")]
            for topic, operation in (("after", "delete"), ("before", "commit")):
                proxy.hook = lambda request, held=("delete", operation): HANG if request.operation in held else None
                equal(wire.delete_topic(cluster.bootstrap, topic), 0, "error code")
                wait_until(lambda: proxy.seen(operation=operation, fault=HANG), f"the {operation}", LIMIT_S)
            for node in cluster.brokers:
                cluster.kill(node)
            live = bucket.segment_keys("kept")
            equal(len({key.rpartition("/")[0] for key in segment_keys(s3.keys(url))}), 3, "partitions with objects")
        with suite.check("another broker finishes both deletions"):
            proxy.heal()
            cluster.start(2, 3)
            wait_until(lambda: segment_keys(s3.keys(url)) == live, "the deletions", LIMIT_S, 0.5)
            cluster.start(1)
            kept.replay()
            equal(bucket.findings(), [], "findings")
            equal(bucket.expect()["deleted_partitions"], 2, "tombstones")
        brokers.check_log(suite, cluster, (*EXPECTED_AFTER_FAULTS, *EXPECTED_WITHOUT_THE_STORE))


def directory(suite):
    with Strandline({**SWEEPING, INTERVAL: "500"}) as broker:
        root, data = broker.bucket_dir(), broker.dir / "data"
        bucket = BucketCommands.directory(root)
        with suite.check("a sweep of a directory removes orphans, but no foreign object and no upload that continues the log", needed=True):
            topic = FlightTopic(broker, "known").send(2).make_cold()
            folder, _, name = min(bucket.segment_keys("known")).rpartition("/")
            orphans = [other_upload(name), other_upload(name) + "#1", "sealed/" + f"{0:020}-" * 4 + name[32:]]
            kept = ["notes.txt", f"{topic.ends[0]:020}{name[20:]}"]
            (root / folder / "sealed").mkdir(exist_ok=True)
            for each in (*kept, *orphans):
                (root / folder / each).write_bytes(b"x")
            wait_until(lambda: not any((root / folder / each).exists() for each in orphans), "the deletions", LIMIT_S)
            await_sweeps(broker, 2)
            equal(sorted(key for _, key in bucket.findings()), sorted(f"{folder}/{each}" for each in kept), "findings")
        with suite.check("partitions that restored metadata does not know are only reported"):
            equal((broker.metric("strandline_unknown_bucket_partitions"), broker.logged(UNKNOWN)), (0, []), "early reports")
            broker.terminate()
            shutil.copytree(data / "metadata", broker.dir / "backup")
            FlightTopic(broker.start(), "unknown", 2).send(2).make_cold()
            broker.terminate()
            keys = bucket.segment_keys("unknown")
            (root / other_upload(min(keys))).write_bytes(b"x")

            def files():
                return {path for key in keys for path in (root / key).parent.rglob("*")}

            before = files()
            shutil.rmtree(data / "metadata")
            shutil.copytree(broker.dir / "backup", data / "metadata")
            broker.start()
            wait_until(lambda: broker.metric("strandline_unknown_bucket_partitions") == 2 and broker.logged("WARN", UNKNOWN), "the report", LIMIT_S)
            await_sweeps(broker, 3)
            equal(files(), before, "files of the unknown partitions")
            topic.replay()
        brokers.check_log(suite, broker, (UNKNOWN, "a restored backup", *EXPECTED_AFTER_FAULTS))


def protected_buckets(suite):
    with Moto() as s3:
        url = "s3://versioned/tests"
        s3.call("PUT", "/versioned")
        s3.call("PUT", "/versioned?versioning=", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
        bucket = BucketCommands(s3.settings(url), s3.environment())
        with Strandline({**s3.settings(url), **SWEEPING}, s3.environment()) as broker:
            with suite.check("a versioned bucket works and is swept, with one warning about old versions", needed=True):
                topic = FlightTopic(broker, "versioned").send(2).make_cold()
                live = bucket.segment_keys("versioned")
                s3.call("PUT", f"/versioned/tests/{other_upload(min(live))}", b"x")
                s3.call("POST", f"/versioned/tests/{other_upload(min(live))}?uploads=")
                wait_until(lambda: segment_keys(s3.keys(url)) == live and not s3.unfinished_uploads("versioned"), "the sweep", LIMIT_S, 0.5)
                topic.replay()
                equal(bucket.findings(), [], "findings")
                # A check that times out at startup is repeated.
                warnings = broker.logged("WARN", "lifecycle")
                require(1 <= len(warnings) <= 1 + len(broker.logged("starting without the object store")), f"warnings: {warnings}")
            with suite.check("there is no warning if a lifecycle rule expires old versions"):
                s3.call("PUT", "/versioned?lifecycle=",
                        b"<LifecycleConfiguration><Rule><ID>old</ID><Filter><Prefix></Prefix></Filter><Status>Enabled</Status>"
                        b"<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")
                broker.restart()
                topic.send(1).make_cold()
                equal(broker.logged("WARN", "lifecycle"), warnings, "warnings")
            brokers.check_log(suite, broker, ("lifecycle", *EXPECTED_WITHOUT_THE_STORE))
        with suite.check("a bucket with object lock and default retention is refused"):
            s3.call("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
            s3.call("PUT", "/locked?object-lock=",
                    b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
                    b"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
            broker = Strandline(s3.settings("s3://locked/tests"), s3.environment())
            try:
                # If the store responds too slowly, the broker starts without it. Try again in that case.
                code, said = wait_until(broker.refuses, "the broker to exit", 60)
            finally:
                broker.close()
            require(code == 1 and "object lock" in said.lower(), f"exit code {code}: {said}")


def main():
    suite = Suite("sweep")
    parts = {"uploads": lambda: killed_uploads(suite, s3, chosen.uploads), "deletions": lambda: interrupted_deletions(suite, s3),
             "directory": lambda: directory(suite), "protected": lambda: protected_buckets(suite)}
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--uploads", type=int, default=20, help="how many uploads are killed")
    options.add_argument("--only", choices=parts, action="append")
    chosen = options.parse_args()
    with suite.story(), SeaweedFS() as s3:
        for name in chosen.only or parts:
            with suite.story():
                parts[name]()
    suite.finish()


if __name__ == "__main__":
    main()
