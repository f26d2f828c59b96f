"""Runs the consumers of five client libraries. Each fails unless every record arrives once and in order."""

import enum
import json
import select
import subprocess
import tempfile
from dataclasses import asdict, dataclass
from typing import Any

from clients import JAVA, PYTHON
from harness import clients

from broker import ROOT, TOOLS, die_with_parent, end_quietly
from checks import Failed, equal
from replay_history import History
from replaying.plans import Plan, whole
from strandline import Strandline

TIMEOUT_S = 240
# The heap is in memory from the start, so that its growth slows no replay. Later options replace the earlier ones of `JAVA`.
FAST_JAVA = ("-Xms3g", "-Xmn2g", "-XX:+AlwaysPreTouch", "-XX:TieredStopAtLevel=4", "-XX:CompileThresholdScaling=1")


class Client(enum.Enum):
    JAVA = "java"
    LIBRDKAFKA = "librdkafka"
    FRANZ_GO = "franz-go"
    KAFKA_GO = "kafka-go"
    AIOKAFKA = "aiokafka"


@dataclass(frozen=True)
class Times:
    """Both count from the same moment, before the consumer's first fetch."""

    first_record_s: float
    last_record_s: float


class Consumers:
    """Keeps one JVM for all replays. Only Java's consumer follows any plan. The others read a whole history."""

    def __init__(self, is_timed: bool) -> None:
        self._java_options = ["-Xmx6g", *(FAST_JAVA if is_timed else ())]
        self._java: subprocess.Popen[str] | None = None
        self._java_log = tempfile.TemporaryFile("a+")

    def close(self) -> None:
        end_quietly(self._java, timeout=0)
        self._java_log.close()

    def read(self, client: Client, broker: Strandline, history: History, plan: Plan) -> Times:
        if client is Client.JAVA:
            result = self._read_with_java({"bootstrap": broker.bootstrap, "topic": history.topic, "plan": asdict(plan)})
        else:
            equal(plan, Plan([[whole(history)]]), f"the plan for {client.value}")
            result = _read_whole(client, broker, history)
        equal(result["messages"], plan.records, "consumed records")
        return Times(result["first_record_s"], result["seconds"])

    def _read_with_java(self, job: object) -> Any:
        if self._java is None or self._java.poll() is not None:
            self._java = subprocess.Popen(
                [*JAVA, *self._java_options, "Replay"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=self._java_log,
                text=True,
                preexec_fn=die_with_parent,
            )
        assert self._java.stdin
        assert self._java.stdout
        self._java_log.truncate(0)
        print(json.dumps(job), file=self._java.stdin, flush=True)
        has_ended = select.select([self._java.stdout], [], [], TIMEOUT_S)[0]
        if has_ended and (line := self._java.stdout.readline()):
            return json.loads(line)
        end_quietly(self._java, timeout=0)
        self._java_log.seek(0)
        raise Failed(f"java {'failed' if has_ended else 'timed out'}: {self._java_log.read()[-2000:]}")


def _read_whole(client: Client, broker: Strandline, history: History) -> Any:
    if client is Client.LIBRDKAFKA:
        # The load generator is faster than a consumer in Python. This wait is the library's default.
        options = {"partitions": history.partitions, "size": history.record_bytes, "wait": 500}
        return clients.Load("consume", broker, history.topic, TIMEOUT_S, **options).result()
    if client is Client.AIOKAFKA:
        program = [PYTHON, str(ROOT / "tests/clients/python/aiokafka_replay.py")]
    else:
        program = [str(TOOLS / "bin/bench-replay"), client.value]
    line = [*program, broker.bootstrap, history.topic, str(history.partitions), str(history.partition_records)]
    try:
        done = subprocess.run(line, text=True, capture_output=True, timeout=TIMEOUT_S, preexec_fn=die_with_parent)
    except subprocess.TimeoutExpired:
        raise Failed(f"{client.value} timed out") from None
    if done.returncode:
        raise Failed(f"{client.value} failed: {done.stderr[-2000:]}")
    return json.loads(done.stdout)
