"""A broker merges small segments and moves old ones to a cheaper storage class. It also applies a price list and an upload rate."""

import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import wire  # noqa: E402
from bucket_commands import BucketCommands, segment_keys  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from faulty_store import EXPECTED_WITHOUT_THE_STORE  # noqa: E402
from flight_topic import LIMIT_S, FlightTopic  # noqa: E402
from moto_s3 import Moto  # noqa: E402
from strandline import Strandline  # noqa: E402

CLASS = "strandline.tier.storage.class"


def main():
    suite = Suite("savings")
    with suite.story(), Moto() as s3, Strandline({**s3.settings(), "strandline.tier.delete.delay.ms": "500"}, s3.environment()) as broker:
        bucket = BucketCommands(s3.settings(), s3.environment())
        with suite.check("24 small uploads become one object", needed=True):
            quiet = FlightTopic(broker, "quiet", local_retention_bytes=-1, strandline_tier_max_delay_ms=1)
            for offset in range(24):
                equal(quiet.offer(broker), 0, "error code")
                wait_until(lambda: quiet.offset(wire.LATEST_TIERED) == offset, "the upload", LIMIT_S)
            wait_until(lambda: len(segment_keys(s3.keys())) == 1, "the merge", LIMIT_S, 0.2)
            quiet.make_cold().replay()
        with suite.check("only the objects that are old enough change their storage class"):
            quiet.set(CLASS, "GLACIER_IR")
            old = FlightTopic(broker, "old", **{CLASS: "STANDARD_IA", f"{CLASS}.after.ms": 1000}).send(0.5).make_cold()
            wait_until(lambda: "STANDARD_IA" in str(s3.call("GET", "/strandline")), "the move", LIMIT_S, 0.2)
            require("GLACIER_IR" not in str(s3.call("GET", "/strandline")), "a new object has moved")
            old.replay()
            equal(bucket.findings(), [], "findings")
        with suite.check("an archive class and a class of another cloud are rejected"):
            equal([wire.set_topic_config(broker.bootstrap, "quiet", CLASS, each) for each in ("GLACIER", "NEARLINE")], [40, 40], "error codes")
        with suite.check("the cost metrics use the price list in a file"), tempfile.NamedTemporaryFile("w") as prices:
            print("put.per.1000.requests=1000", file=prices, flush=True)
            broker.settings.update({"strandline.store.prices.file": prices.name, "remote.log.manager.copy.max.bytes.per.second": "100000"})
            restarted = time.monotonic()
            broker.restart()
            paced = FlightTopic(broker, "paced").send(4)
            wait_until(lambda: broker.metric("strandline_topic_store_cost_total", topic="paced", op="put") >= 2, "the cost", LIMIT_S)
        with suite.check("K11: uploads keep to remote.log.manager.copy.max.bytes.per.second"):
            # The first segment of 1 MiB uses the allowance of ten seconds.
            wait_until(lambda: broker.metric("strandline_uploaded_segments_total", topic=paced.name) >= 2, "the second upload", LIMIT_S, 0.2)
            require(time.monotonic() - restarted > 8, "the second upload did not wait")
        brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)
    suite.finish()


if __name__ == "__main__":
    main()
