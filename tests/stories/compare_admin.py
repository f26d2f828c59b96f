"""Has the same conversation about groups and administration with Apache Kafka and with Strandline, and compares the responses field by field.

It fails if a difference is not in `KNOWN`, or if an entry of `KNOWN` no longer applies.
"""

import re
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import comparison  # noqa: E402
import raw_group  # noqa: E402
import wire  # noqa: E402
from admin_steps import admin_steps  # noqa: E402
from checks import Suite, require  # noqa: E402
from group_steps import group_steps  # noqa: E402
from kafka_peer import Kafka  # noqa: E402
from strandline import Strandline  # noqa: E402

SETTINGS = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "group.consumer.assignment.interval.ms": "0",
            "group.consumer.max.size": "3", "group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000",
            "strandline.remote.storage.enable": "false"}
# A member id that a broker has generated.
GENERATED = re.compile(r"[\w-]{22,}")
# Patterns of `step: field: values`, with the reason for the difference.
KNOWN = {
    r"^static_members: b rejoins:": "a static member may rejoin with its own id, so that it gets back in after a fencing or a lost response",
    r"^migration: downgraded: DescribeGroups .: \.Groups\.Members\.MemberAssignment: Strandline \[b''\]":
        "only a stable classic group shows its assignments (G-80)",
    r"^(topics: CreatePartitions none 2|configs: describe 2 'none'): \.Results\.ErrorMessage: Strandline \['text'\]": "Kafka sends no message",
    r"^configs: 2 'other': describe retention\.ms: \.Results\.Configs\[retention\.ms\]\.Synonyms\.": "Kafka omits the default log.retention.hours (D-34)",
    r"^logs: DescribeLogDirs .*: \.Results\.(LogDir|UsableBytes):": "the files on disk",
}


def without_generated_ids(value, name=""):
    if isinstance(value, dict):
        return {name: without_generated_ids(each, name) for name, each in value.items()}
    if isinstance(value, list):
        return [without_generated_ids(each, name) for each in value]
    return "generated" if name in ("MemberId", "Leader") and GENERATED.fullmatch(value or "") else value


def responses(broker):
    def connect():
        return wire.Connection(broker.bootstrap, timeout=60)

    def ask(api, version, request):
        return comparison.ask(connect, api, version, request)

    with connect() as connection:
        ids = raw_group.prepare(connection, events=4, other=2, last=1)
    return {step: without_generated_ids(response) for step, response in [*group_steps(ask, ids), *admin_steps(ask)]}


def main():
    suite = Suite("compare-admin")
    with suite.story(), Strandline(SETTINGS) as ours, Kafka(SETTINGS) as kafka, ThreadPoolExecutor() as pool:
        with suite.check("the responses equal Kafka's, except for the known differences"):
            require(comparison.compare(*pool.map(responses, (ours, kafka)), KNOWN), "see the lines above")
    suite.finish()


if __name__ == "__main__":
    main()
