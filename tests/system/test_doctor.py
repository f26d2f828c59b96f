"""`strandline doctor` finds each planted fault, names a fix, and removes what it wrote (S-50)."""

import json
import signal
import struct
import subprocess
import time

import pytest

import gcs as emulator
from broker import TOOLS, inherited
from minio import MinIO
from strandline import binary

EVERYTHING = {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::*"}


def command(settings, *options):
    return [binary(), "doctor", *options, *(word for name, value in settings.items() for word in ("--set", f"{name}={value}"))]


def doctor(settings, env):
    """Returns each finding as "status check: detail, fix"."""
    done = subprocess.run(command(settings, "--json"), env=inherited() | env, text=True, capture_output=True, timeout=200)
    report = json.loads(done.stdout)
    assert done.returncode == min(1, report["problems"])
    assert all(("fix" in each) == (each["status"] in ("problem", "warning")) for each in report["findings"])
    return [f"{each['status']} {each['check']}: {each['detail']}, {each.get('fix')}" for each in report["findings"]]


def assert_finds(findings, start, text=""):
    assert any(each.startswith(start) and text in each for each in findings), findings
    assert [each for each in findings if each.startswith("problem") and not each.startswith(start)] == []


@pytest.fixture(scope="module")
def store():
    with MinIO() as server:
        yield server


@pytest.mark.parametrize(("name", "checksum"), [("store", "CRC"), ("gcs", "CRC32C"), ("azurite", "MD5")])
def test_a_healthy_store_passes(name, checksum, request):
    server = request.getfixturevalue(name)
    findings = doctor(server.settings(), server.environment())
    for check in ("clock", "delete", "write", "read", "list", "copy", "conditional writes", "multipart", "clean-up"):
        assert_finds(findings, f"ok {check}")
    assert_finds(findings, "ok checksums", checksum)
    assert any(each.startswith("warning soft delete") for each in findings) == (name == "gcs")
    assert not any(each.startswith(("warning location", "warning autoclass", "warning encryption")) for each in findings)


@pytest.mark.parametrize(
    ("action", "finding"),
    [
        ("s3:GetObject", "problem read"),
        ("s3:PutObject", "problem write"),
        ("s3:DeleteObject", "problem delete"),
        ("s3:ListBucket", "problem list"),
        ("s3:AbortMultipartUpload", "warning unfinished uploads"),
        ("s3:ListBucketMultipartUploads", "warning unfinished uploads"),
        ("s3:GetLifecycleConfiguration", "warning bucket settings"),
    ],
)
def test_a_missing_permission_is_named(store, action, finding):
    env = store.limited_environment(EVERYTHING, EVERYTHING | {"Effect": "Deny", "Action": action})
    assert_finds(doctor(store.settings(), env), finding, action)
    assert (store.keys(), store.unfinished_uploads()) == (set(), [])


def test_harmful_bucket_settings_are_found_and_no_version_remains(store):
    settings = store.settings("s3://kept/tests")
    store.create_bucket("kept", object_lock=True)
    rule = "<ID>old</ID><Status>Enabled</Status><Filter><Prefix>tests/</Prefix></Filter><Expiration><Days>9</Days></Expiration>"
    store.configure("lifecycle", f"<LifecycleConfiguration><Rule>{rule}</Rule></LifecycleConfiguration>", "kept")
    findings = doctor(settings, store.environment())
    assert_finds(findings, "problem lifecycle", "'old'")
    assert any(each.startswith("warning versioning") for each in findings)

    rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
    lock = f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</ObjectLockConfiguration>"
    store.configure("object-lock", lock, "kept")
    assert_finds(doctor(store.settings("s3://kept/other"), store.environment()), "problem object lock")
    assert b"<Key>" not in store.call("GET", "/kept?versions=")


def test_parcels_in_a_versioned_bucket_get_a_warning(store):
    store.create_bucket("versioned", object_lock=True)
    store.call("PUT", "/versioned/busy/parcels/cluster/1/a", b"x")
    for prefix in ("busy", "idle"):
        findings = doctor(store.settings(f"s3://versioned/{prefix}"), store.environment())
        assert any(each.startswith("warning parcels") for each in findings) == (prefix == "busy")


@pytest.mark.parametrize(
    ("url", "env", "text"),
    [
        ("s3://absent/tests", {}, "Create the bucket"),
        ("s3://fast--use1-az4--x-s3", {}, "S3 Express"),
        ("s3://strandline", {"AWS_SECRET_ACCESS_KEY": "wrong"}, "does not accept them"),
        ("s3://strandline", {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}, "no credentials"),
    ],
)
def test_a_failed_connection_names_its_cause(store, url, env, text):
    assert_finds(doctor(store.settings(url), store.environment() | env), "problem connection", text)


@pytest.mark.parametrize(("seconds", "finding", "text"), [(-60, "warning clock", "earlier"), (1200, "problem c", "later")])
def test_clock_skew_is_measured(store, tmp_path, seconds, finding, text):
    (tmp_path / "shift").write_bytes(struct.pack("q", seconds))
    shifted = {"LD_PRELOAD": f"{TOOLS}/bin/shifted-clock.so", "CLOCK_SHIFT_FILE": str(tmp_path / "shift")}
    assert_finds(doctor(store.settings(), store.environment() | shifted), finding, text)


def ignore_condition(store, request):
    del request.headers[emulator.CONDITION]


def miss_running_write(store, request):
    """Only the race has large conditional writes."""
    if request.key in store.objects and len(store.objects[request.key].data) > 1000:
        ignore_condition(store, request)


def ignore_checksum(store, request):
    del request.headers["x-goog-hash"], request.headers["content-md5"]


def truncate_part(store, request):
    parts = store.upload(request).parts
    parts[1] = parts[1]._replace(data=parts[1].data[1:])


def list_nothing(store, request):
    request.query["prefix"] = "nothing"


def respond_late(store, request):
    time.sleep(0.25 if request.key.endswith("/0") else 0)


def receive_slowly(store, request):
    time.sleep(len(request.body) / 4e6)


@pytest.mark.parametrize(
    ("operation", "fault", "finding", "text"),
    [
        ("put", ignore_condition, "problem conditional writes", "ignores the condition"),
        ("put", miss_running_write, "problem conditional writes", "concurrent"),
        ("verify_checksums", ignore_checksum, "warning checksums", ""),
        ("complete", truncate_part, "problem multipart", ""),
        ("list_objects", list_nothing, "problem list", ""),
        ("get", respond_late, "warning latency", ""),
        ("put", receive_slowly, "warning throughput", ""),
    ],
)
def test_a_flaw_of_the_store_is_found(operation, fault, finding, text):
    with emulator.Gcs(flaws={operation: fault}) as server:
        assert_finds(doctor(server.settings(), server.environment()), finding, text)
        assert b"<Key>" not in server.request("GET", "/strandline?list-type=2")[1]


def test_an_interrupted_run_cleans_up(store):
    with subprocess.Popen(command(store.settings()), env=store.environment(), text=True, stdout=subprocess.PIPE) as process:
        next(line for line in process.stdout if "may be written" in line)
        process.send_signal(signal.SIGINT)
        assert "interrupted" in process.stdout.read()
    assert (process.returncode, store.keys()) == (1, set())


def test_settings_are_checked_and_no_directory_is_left(tmp_path):
    settings = {"strandline.data.dir": tmp_path / "new/data"}
    assert_finds(doctor(settings, {}), "ok clean-up")
    assert list(tmp_path.iterdir()) == []
    (tmp_path / "file").write_text("num.partitions=many\n")
    assert_finds(doctor(settings | {"log.dirs": tmp_path / "file/log"}, {}), "problem directories")
    done = subprocess.run(command({}, "--json", "--config", tmp_path / "file"), text=True, capture_output=True)
    assert done.returncode == 2
    assert "num.partitions" in json.loads(done.stdout)["findings"][0]["detail"]


def test_the_files_of_the_audit_log_and_of_https_are_checked(tmp_path):
    settings = {"strandline.data.dir": tmp_path / "data"}
    assert_finds(doctor(settings | {"strandline.audit.log.file": tmp_path / "audit.log"}, {}), "ok directories")
    assert_finds(
        doctor(settings | {"strandline.audit.log.file": tmp_path / "missing/audit.log"}, {}), "problem directories", "audit log"
    )
    https = {"strandline.http.ssl.enable": "true", "listener.name.http.ssl.keystore.location": tmp_path / "missing.pem"}
    assert_finds(doctor(settings | https, {}), "problem certificates", "listener HTTP")
