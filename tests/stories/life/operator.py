"""What an operator types and asks. Each call repeats its attempt while another fault prevents it."""

import json
import subprocess
import tempfile
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

import wire
from checks import require
from life.clients.protocol import Client, Refused, Target
from life.journal import Journal
from life.oracle.facts import Finding, Place
from life.oracle.ledger import Ledger
from life.waits import Unmet, Waits
from life.world.node import Node, options
from life.world.site import Site
from operated import Done, Settings
from strandline import binary

UNKNOWN_TOPIC, TOPIC_EXISTS, INVALID_SETTINGS, GROUP_RESOURCE = 3, 36, (40, 42, 44), 32


class Operator:
    def __init__(self, site: Site, ledger: Ledger, journal: Journal, waits: Waits) -> None:
        self.site, self.ledger, self.journal, self.waits = site, ledger, journal, waits
        self.outputs: list[str] = []

    def client(self, timeout_s: float = 3) -> Client:
        return Client([node.bootstrap for node in self.site.brokers], timeout_s=timeout_s)

    def execute(
        self,
        words: Sequence[object],
        rest: Sequence[str],
        launcher: Sequence[str] = (),
        kill_if: Callable[[], bool] = bool,
    ) -> Done:
        """Runs the program once. Its timeouts do not leap."""
        line, env = [*launcher, binary(), *map(str, words), *rest], self.site.brokers[0].env
        with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as errors:
            process = subprocess.Popen(line, env=env, stdin=subprocess.DEVNULL, stdout=out, stderr=errors)
            for _ in self.waits.attempts(self.waits.limit_s):
                if process.poll() is not None or kill_if():
                    break
            process.kill()
            out.seek(0), errors.seek(0)
            done = Done(line, process.wait(), out.read(), errors.read())
        self.outputs.append(said := " ".join(f"{done.stdout} {done.stderr}".split()))
        self.journal.note(f"$ {' '.join(map(str, words))} -> {done.returncode}: {said:.900}")
        if "panicked" in said:
            self.journal.report([Finding("panic", None, said)])
        return done

    def try_command(self, *words: object, on: Node | None = None) -> Done:
        """Runs a command against the cluster, or with the settings of a stopped node."""
        if on:
            return self.execute(words, options(on.settings), on.launcher())
        return self.execute(words, ["--bootstrap-server", self.site.bootstrap])

    def command(self, *words: object, on: Node | None = None) -> str:
        def attempt() -> Done:
            done = self.try_command(*words, on=on)
            require(not done.returncode, f"{words[0]} ends with {done.returncode}: {done.stdout[-300:]}{done.stderr[-300:]}")
            return done

        return self.waits.until("command_fails", attempt).stdout

    def change(self, *words: object, final: Collection[str]) -> bool:
        """Returns False if the command fails with one of the texts in `final`."""

        def attempt() -> Done:
            done = self.try_command(*words)
            said = done.stdout + done.stderr
            require(not done.returncode or any(it in said for it in final), f"{words[0]} ends with {said[-400:]}")
            return done

        return not self.waits.until("command_fails", attempt).returncode

    def query(self, *words: object) -> Any:
        return json.loads(self.command(*words, "--json"))

    def try_cut(self) -> int:
        """Takes a cut, and returns its number. Raises if it lacks a topic that it should have."""
        began_at, topics = time.monotonic(), [topic for topic in self.ledger.existing() if not topic.pauses]
        done = self.try_command("cut", "--json")
        require(done.stdout, f"cut ends with {done.returncode}: {done.stderr[-300:]}")
        taken = json.loads(done.stdout)
        for name, why in taken["unexported"]:
            if name.startswith("__") or any(topic.name == name for topic in topics):
                raise Unmet(f"the cut lacks {name}: {why}", None if name.startswith("__") else name)
        for topic in topics:
            if topic.exists and not topic.pauses:
                topic.earlier_cut_at, topic.cut_at = topic.cut_at, max(topic.cut_at, began_at)
        return int(taken["number"])

    def cut(self) -> int:
        return self.waits.until("no_cut", self.try_cut)

    def request(self, target: Target, api: str, version: int, fields: Mapping[str, object], final: Collection[int] = ()) -> str:
        """Returns an empty text after a success, and the error if its code is in `final`."""

        def attempt() -> list[str]:
            try:
                # A starting or frozen node would execute an abandoned request after the later ones.
                self.client(self.waits.limit_s).ask(target, api, version, fields)
            except Refused as error:
                if not error.codes <= set(final):
                    raise
                return [str(error)]
            return [""]

        [refusal] = self.waits.until("request_fails", attempt)
        self.journal.note(f"{api} {fields!s:.400}: {refusal or 'done'}")
        return refusal

    def create(self, topic: str, partitions: int, replicas: int, settings: Settings, address: str | None = None) -> None:
        configs = [{"Name": name, "Value": str(value)} for name, value in settings.items()]
        topics = [{"Name": topic, "NumPartitions": partitions, "ReplicationFactor": replicas, "Configs": configs}]
        self.request(address, "CreateTopics", 5, {"Topics": topics}, [TOPIC_EXISTS])

    def delete(self, topic: str) -> bytes:
        """Returns the topic's id. It deletes by id, so that a retry spares a successor."""
        topic_id = self.waits.until("request_fails", lambda: self.client().topic_id(topic))
        self.request(None, "DeleteTopics", 6, {"Topics": [{"TopicId": topic_id}], "TimeoutMs": 10_000}, [UNKNOWN_TOPIC, 100])
        return topic_id

    def alter(self, name: str, settings: Settings, kind: int = wire.TOPIC) -> bool:
        """Returns whether the brokers have accepted the change."""
        configs = [{"Name": key, "ConfigOperation": it is None, "Value": str(it)} for key, it in settings.items()]
        resources = [{"ResourceType": kind, "ResourceName": name, "Configs": configs}]
        return not self.request(None, "IncrementalAlterConfigs", 1, {"Resources": resources}, INVALID_SETTINGS)

    def assign(self, place: Place, replicas: list[int]) -> None:
        words = ("partitions", "move", place.topic, "-p", place.partition, "--to", ",".join(map(str, replicas)))
        self.change(*words, "--allow-fewer", "--no-wait", final=["does not exist"])

    def partitions(self) -> dict[Place, wire.Partition]:
        found = self.waits.until("request_fails", lambda: wire.partitions(self.client().locate(None), 3))
        return {Place(*place): state for place, state in found.items()}
