"""Counts the instructions of a whole broker per produce request, without an authorizer and with 10,000 ACLs. Needs Valgrind.

    measure_acls.py [REQUESTS]      fails if the ACLs add more than 2 %

Each request has one record of 1 KiB, so the share of the authorization is as large as it gets.
"""

import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import access  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from checks import equal  # noqa: E402
from strandline import Strandline  # noqa: E402

TOPIC = "orders.5555.eu-central"


class Counted(Strandline):
    """A broker under callgrind, which counts only after `count("on")`."""

    start_timeout = 120

    def command(self):
        return ["valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={self.dir / 'counts'}", *super().command()]

    def count(self, state):
        subprocess.run(["callgrind_control", f"--instr={state}", str(self.process.pid)], check=True, capture_output=True)


def instructions(has_acls, version, requests):
    # The client is not a super user. The default lets it create the topic and the ACLs, and does not apply to the topic afterwards.
    settings = {**access.authorizer("admin"), "allow.everyone.if.no.acl.found": "true"} if has_acls else {}
    # The cold tier is off, because its background work would add to the instruction count.
    with Counted({**settings, "remote.log.storage.system.enable": "false"}) as broker, wire.Connection(broker.bootstrap, timeout=120) as connection:
        topic = {"Name": TOPIC, "NumPartitions": 1, "ReplicationFactor": 1}
        topic_id = messages.call(connection, "CreateTopics", 7, {"Topics": [topic], "timeoutMs": 60_000})["Topics"][0]["TopicId"]
        if has_acls:
            access.create(broker.bootstrap, [access.creation("ANONYMOUS" if n % 100 == 55 else n % 100, f"Write Topic orders.{n}{'*' * (n % 2)}") for n in range(10_000)])
        data = [{"Index": 0, "Records": wire.batch(wire.record(0, None, bytes(1024)))}]
        request = {"Acks": -1, "TimeoutMs": 60_000, "TopicData": [{"Name": TOPIC, "TopicId": topic_id, "PartitionData": data}]}
        for count, state in ((100, "on"), (requests, "off")):
            for _ in range(count):
                equal(messages.errors(messages.call(connection, "Produce", version, request)), set(), "errors of Produce")
            broker.count(state)
        broker.terminate(120)
        return int(re.search(r"(?m)^totals: (\d+)", (broker.dir / "counts").read_text())[1]) / requests


def main():
    requests, worst = int(sys.argv[1]) if sys.argv[1:] else 20_000, 0
    for version, title in ((11, "by name"), (13, "by topic id")):
        without, with_acls = (instructions(has_acls, version, requests) for has_acls in (False, True))
        worst = max(worst, percent := 100 * (with_acls / without - 1))
        print(f"Produce {version} ({title}): {without:.0f} instructions without an authorizer, {with_acls:.0f} with 10,000 ACLs ({percent:+.2f} %)")
    sys.exit(1 if worst > 2 else 0)


if __name__ == "__main__":
    main()
