"""One broker's settings file or clock expires nothing in the bucket (H-2)."""

import struct

import pytest

from broker import TOOLS
from operated import DAY_MS, eventually

RETENTION = "log.retention.hours"


@pytest.mark.expected_lines("default retention")
def test_the_longest_default_retention_applies(operate):
    # An undo window would also keep the records.
    site = operate(3, {RETENTION: 180 * 24, "strandline.undo.window.ms": 0}).start()
    history = site.history("orders", age_ms=60 * DAY_MS)
    site.empty(3)
    site.nodes[3].settings[RETENTION] = None
    site.start(3).assign("orders", [3, 1, 2])
    site.await_expiry_rounds(3)
    assert site.read("orders") == history
    site.await_line("WARN", "default retention")
    site.cluster.await_voters()
    site.edit_files({RETENTION: None}, 1, 2)
    eventually(lambda: site.read("orders") == {}, "the expiry, once all files agree")


@pytest.mark.expected_lines("this broker's clock is ahead", "cannot take a cut")
@pytest.mark.parametrize("store", ["directory", "s3"])
def test_a_clock_that_jumps_ahead_expires_nothing(operate, tmp_path, request, store):
    site = operate(3, request.getfixturevalue("s3").settings() if store == "s3" else {})
    shift = tmp_path / "shift"
    shift.write_bytes(bytes(8))
    site.nodes[1].env.update(LD_PRELOAD=f"{TOOLS}/bin/shifted-clock.so", CLOCK_SHIFT_FILE=str(shift))
    history = site.start().history("orders", {"retention.ms": 300_000})
    site.assign("orders", [1, 2, 3])
    # S3 rejects the signature of a client whose clock is 15 minutes off.
    with shift.open("r+b") as file:
        file.write(struct.pack("q", 600 if store == "s3" else 365 * 86_400))
    site.await_expiry_rounds(1)
    assert site.read("orders") == history
    # A broker that starts with the wrong time has no earlier reading to compare with.
    site.edit_files({}, 1)
    site.assign("orders", [1, 2, 3])
    site.await_line("this broker's clock is ahead")
    site.await_expiry_rounds(1)
    assert site.read("orders") == history
