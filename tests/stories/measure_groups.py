"""Measures a large consumer group: the broker's CPU for heartbeats, and the time until a leaving member's partitions have new owners.

Each member has its own connection, and the heartbeats are spread over the interval. `bench/run.sh` measures the CPU of a commit, in its
scenario `groups`.
"""

import argparse
import heapq
import resource
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import raw_group  # noqa: E402
from broker import cpu_seconds  # noqa: E402
from checks import require  # noqa: E402
from strandline import Strandline  # noqa: E402


class Schedule:
    def __init__(self, members, interval_s):
        now = time.monotonic()
        self.members, self.interval_s = dict(enumerate(members)), interval_s
        self.due = [(now + interval_s * at / len(members), at) for at in self.members]

    def step(self):
        """Sends the next heartbeat when it is due. Returns its member if that one got a new assignment."""
        due, at = heapq.heappop(self.due)
        time.sleep(max(0, due - time.monotonic()))
        if member := self.members.get(at):
            raw_group.beat([member])
            heapq.heappush(self.due, (time.monotonic() + (0 if member.must_acknowledge else self.interval_s), at))
            return member.must_acknowledge and member

    def run_for(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.step()


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--members", type=int, default=1000, help="also the number of partitions")
    options.add_argument("--seconds", type=float, default=30, help="how long the CPU is measured")
    options.add_argument("--leaves", type=int, default=5)
    chosen = options.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    # Strandline's defaults for the intervals of retention and tiering, so that the broker's idle work is as in production.
    with Strandline({"log.retention.check.interval.ms": "300000", "remote.log.manager.task.interval.ms": "30000"}) as broker:
        connections = raw_group.connect(broker.bootstrap, chosen.members)
        raw_group.prepare(connections[0], events=chosen.members)
        members = [raw_group.Member(each, "large", f"member-{at}", SubscribedTopicNames=["events"]) for at, each in enumerate(connections)]
        started = time.monotonic()
        raw_group.settle(members, chosen.members)
        print(f"{chosen.members} members joined at once, and were stable after {time.monotonic() - started:.1f} s of heartbeats without pauses")
        schedule = Schedule(members, raw_group.beat(members[:1])[0]["HeartbeatIntervalMs"] / 1000)
        started, cpu = time.monotonic(), cpu_seconds(broker.process.pid)
        schedule.run_for(chosen.seconds)
        share = (cpu_seconds(broker.process.pid) - cpu) / (time.monotonic() - started)
        print(f"the whole broker used {100 * share:.2f} % of a core, with a heartbeat interval of {schedule.interval_s} s (goal: 5 %)")
        require(share <= 0.05, "the goal is missed")
        for number in range(chosen.leaves):
            schedule.run_for(schedule.interval_s * (1 + number / chosen.leaves))
            started = time.monotonic()
            schedule.members.pop(chosen.members - 1 - number).leave()
            while not (schedule.step() and raw_group.owned(members) == chosen.members):
                require(time.monotonic() - started < 60, "a partition has no owner")
            took_s, goal_s = time.monotonic() - started, schedule.interval_s + 1
            print(f"a member left: all partitions had owners after {took_s:.2f} s (goal: {goal_s} s)")
            require(took_s <= goal_s, "the goal is missed")


if __name__ == "__main__":
    main()
