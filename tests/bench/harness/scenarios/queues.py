"""Share groups: how fast their members accept a backlog, and what a record costs the broker."""

import contextlib
import json
import subprocess
from collections import Counter
from collections.abc import Iterator
from typing import Any

from broker import TOOLS, die_with_parent, end_quietly
from checks import equal, require
from operated import eventually
from share_group import ShareGroup

from .. import clients, subjects
from .base import Scenario, hot_metrics

TOPIC, MEMBERS, PARTITIONS, RECORD_BYTES = "jobs", 16, 4, 100
# The default of Java's producer. A fetch acquires whole batches, so large ones would hide the cost of a request.
BATCH_BYTES = 16384
# One group after the other reads the same backlog. The first ones let the JVM compile the code of share groups.
WARMING_GROUPS, MEASURED_GROUPS = 4, 2


class Members:
    """The franz-go members of a new group. They fetch nothing before `consume`."""

    def __init__(self, broker: Any, name: str, records: int) -> None:
        self.group, self.records = ShareGroup(broker, name), records
        for partition in range(PARTITIONS):
            equal(self.group.reset(TOPIC, 0, partition), set(), "errors of a reset")
        options = {"brokers": broker.bootstrap, "topic": TOPIC, "group": name, "members": MEMBERS, "records": records}
        command = [str(TOOLS / "bin/bench-queue"), *(f"-{option}={value}" for option, value in options.items())]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)

    def are_assigned(self) -> bool:
        described = self.group.describe()
        return [each["MemberEpoch"] for each in described["Members"]] == [described["GroupEpoch"]] * MEMBERS

    def consume(self) -> Any:
        output, _ = self.process.communicate(timeout=clients.limit_for(self.records * RECORD_BYTES))
        require(not self.process.returncode, f"bench-queue: exit code {self.process.returncode}")
        return json.loads(output)

    def close(self) -> None:
        end_quietly(self.process)


@contextlib.contextmanager
def assigned_groups(broker: Any, records: int) -> Iterator[list[Members]]:
    with contextlib.ExitStack() as stack:
        names = [f"group-{number}" for number in range(WARMING_GROUPS + MEASURED_GROUPS)]
        groups = [stack.enter_context(contextlib.closing(Members(broker, name, records))) for name in names]
        eventually(lambda: all(each.are_assigned() for each in groups), "the assignments")
        yield groups
        for each in groups:
            equal([it.lag for it in each.group.progress().values()], [0] * PARTITIONS, f"the lag of {each.group.name}")


def queue(bench: Any, kind: str) -> dict[str, float]:
    broker = subjects.make(kind, bench.folder)
    total: Counter[str] = Counter()
    try:
        clients.create_hot(broker.start(), TOPIC, PARTITIONS)
        batches = [f"batch.size={BATCH_BYTES}"]
        produced = clients.produce(broker, TOPIC, bench.sizes.small // 2, RECORD_BYTES, partitions=PARTITIONS, properties=batches)
        with assigned_groups(broker, produced["messages"]) as groups:
            for each in groups[:WARMING_GROUPS]:
                each.consume()
            with bench.measured(broker, "queue") as span:
                for each in groups[WARMING_GROUPS:]:
                    total.update(each.consume())
    finally:
        subjects.discard(broker)
    equal(total["bytes"], MEASURED_GROUPS * produced["bytes"], "the bytes of the received values")
    return {"records_per_s": total["messages"] / total["seconds"], **hot_metrics(span, total)}


SCENARIOS = (
    Scenario(
        "queue",
        f"{MEMBERS} members of a share group accept a backlog of {RECORD_BYTES}-byte records in {PARTITIONS} partitions",
        queue,
        shares_broker=False,
        by_default=False,
    ),
)
