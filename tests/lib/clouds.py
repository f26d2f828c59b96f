"""Runs a story over HTTPS on MinIO or an emulator of GCS or Azure, and then tests the requests that small segments do not need."""

import random
import shutil
import tempfile
from pathlib import Path

import brokers
from azurite import Azurite
from bucket_commands import BucketCommands, parsed, says
from checks import require, wait_until
from faulty_store import EXPECTED_WITHOUT_THE_STORE
from gcs import Gcs
from minio import MinIO

EMULATORS = {"minio": MinIO, "gcs": Gcs, "azure": Azurite}


def run(suite, name, story):
    """Calls `story(suite, broker, bucket commands)`, which must leave tiered records."""
    with EMULATORS[name]() as store, brokers.make(settings=store.settings(), env=store.environment()) as broker:
        bucket = BucketCommands(store.settings(), store.environment())
        with suite.story():
            with suite.check("the store passes the probe", needed=True):
                wait_until(lambda: parsed(bucket.verify("--json")), "the bucket id", timeout=90, interval=0.5)
            story(suite, broker, bucket)
            broker.terminate()
            with suite.check("copy-bucket copies from and to the store, with a multipart upload", needed=True):
                key = copy_both_ways(bucket)
            with suite.check("wrong credentials are reported"):
                says(BucketCommands(store.settings(), store.environment(is_valid=False)).verify(), 1, "access denied")
            if name == "gcs":
                with suite.check("every upload has a checksum, and the broker warns of soft delete"):
                    require(store.uploads_without_checksum() == 0, "an upload had no checksum")
                    require(broker.logged("WARN", "soft delete"), "no warning")
                with suite.check("verify reports an unfinished upload"):
                    store.start_upload(f"tests/{key}")
                    findings = parsed(bucket.verify("--json"))["findings"]
                    require(any(each["key"] == key for each in findings), f"{key} is not in {findings}")
        # On a loaded machine, requests to the emulator may time out.
        brokers.check_log(suite, broker, allow=(*EXPECTED_WITHOUT_THE_STORE, "the bucket uses soft delete"))


def copy_both_ways(bucket):
    """Adds a large object to a copy of one partition, and sends it through the store. Returns its key."""
    with tempfile.TemporaryDirectory() as directory:
        first, second = Path(directory, "first"), Path(directory, "second")
        says(bucket.run("copy-bucket", bucket.url, f"file://{first}"), 0, "")
        kept, *others = first.rglob("manifest")
        for manifests in others:
            shutil.rmtree(manifests.parent)
        # Its cuts expect the other partitions.
        shutil.rmtree(first / "recovery", ignore_errors=True)
        key = kept.with_name("large").relative_to(first)
        data = random.randbytes(17 << 20)
        (first / key).write_bytes(data)
        says(bucket.run("copy-bucket", f"file://{first}", f"{bucket.url}-copy"), 0, "")
        says(bucket.run("copy-bucket", f"{bucket.url}-copy", f"file://{second}"), 0, "")
        require((second / key).read_bytes() == data, "the large object has changed")
        BucketCommands.directory(second).expect([("foreign", str(key))])
        return str(key)
