"""Runs the benchmark rounds.

Each round first measures the floor, which is the cost of moving bytes without a broker. It then warms up each broker in turn and runs the
selected scenarios.
"""

import contextlib
import shutil
import subprocess
import time

from broker import TOOLS
from checks import Failed

from . import accounting, clients, floor, profile, subjects


class Bench:
    """State shared by the scenarios: sizes, a directory on the device under test, and the results."""

    def __init__(self, folder, sizes, rounds, kinds, keep_pages=False, profiles=None, prime_mib=0, late_ms=0):
        self.folder, self.sizes, self.rounds, self.kinds = folder, sizes, rounds, kinds
        self.keep_pages, self.profiles, self.prime_mib = keep_pages, profiles, prime_mib
        self.late_ms = late_ms
        self.results, self.failures = [], []
        self.topics = self.finished_rounds = 0
        # The uploads of Strandline's last https-mixed, until Kafka's run repeats them.
        self.upload_schedule = []

    # Helpers for scenarios

    def fresh_topic(self, name):
        self.topics += 1
        return f"{name}-{self.topics}"

    @contextlib.contextmanager
    def measured(self, broker, name=None, helpers=(), others=(), is_primed=True):
        """Measures the resource use of a broker and the `others` of its cluster. Also profiles them if --perf is set and `name` is given."""
        if self.prime_mib and is_primed:
            prime(self.prime_mib)
        wanted = self.profiles and name and broker.kind == "strandline"
        other_pids = [each.process.pid for each in others]
        with profile.Sampling(self.profiles, name, [broker.process.pid, *other_pids]) if wanted else contextlib.nullcontext():
            with accounting.measured(broker.process.pid, helpers, other_pids) as span:
                yield span

    def warm(self, broker):
        """Warms up the produce and fetch paths. A cold JVM needs three to four times as much CPU."""
        clients.create_hot(broker, "warm", 6)
        clients.produce(broker, "warm", self.sizes.warm, partitions=6)
        clients.consume(broker, "warm", self.sizes.warm, partitions=6)
        clients.delete(broker, "warm")

    # Running the rounds

    def run(self, scenarios, after_round):
        for number in range(self.rounds):
            if any(each.shares_broker for each in scenarios):
                self._floor(number)
            for kind in self.kinds:
                mine = [each for each in scenarios if kind in each.subjects]
                self._shared(number, kind, warm_broker, [each for each in mine if each.shares_broker])
                for setup in dict.fromkeys(each.shared_setup for each in mine if each.shared_setup):
                    self._shared(number, kind, setup, [each for each in mine if each.shared_setup is setup])
                for each in mine:
                    if not each.shares_broker and not each.shared_setup:
                        self._one(number, kind, each, kind)
            self.finished_rounds += 1
            after_round()

    def _floor(self, number):
        say(f"round {number + 1}: floor")
        for mode, metrics in floor.run(self.folder, self.sizes.floor).items():
            self.results.append({"round": number, "subject": "floor", "scenario": mode, "metrics": metrics})

    def _shared(self, number, kind, setup, scenarios):
        """Runs the scenarios that share a setup. Repeats the setup after a scenario has failed."""
        waiting = list(scenarios)
        try:
            while waiting:
                started = time.monotonic()
                with setup(self, kind) as target:
                    say(f"round {number + 1}: {kind} {setup.__name__} is ready [{time.monotonic() - started:.1f} s]")
                    while waiting and self._one(number, kind, waiting.pop(0), target):
                        pass
        except (Exception, SystemExit) as error:
            self._failed(number, kind, setup.__name__, error, None)

    def _one(self, number, kind, scenario, target):
        started = time.monotonic()
        try:
            metrics = scenario.run(self, target)
            check_no_panic(target)
        except (Exception, SystemExit) as error:  # record the failure and continue with the other scenarios
            self._failed(number, kind, scenario.name, error, target)
            return False
        self.results.append({"round": number, "subject": kind, "scenario": scenario.name, "metrics": metrics})
        say(f"round {number + 1}: {kind} {scenario.name}: {short(metrics)} [{time.monotonic() - started:.1f} s]")
        return True

    def _failed(self, number, kind, name, error, target):
        text = f"{type(error).__name__}: {error}"
        say(f"round {number + 1}: {kind} {name} FAILED: {text}")
        if hasattr(target, "log_tail"):
            say(target.log_tail(12))
        self.failures.append({"round": number, "subject": kind, "scenario": name, "error": text})


@contextlib.contextmanager
def warm_broker(bench, kind):
    broker = subjects.make(kind, bench.folder)
    try:
        broker.start()
        bench.warm(broker)
        yield broker
    except Exception:
        say(broker.log_tail(12))
        raise
    finally:
        subjects.discard(broker)


def prime(mib):
    """Touches free memory, so that a VM's host maps the pages before the measurement starts (see load/prime.c)."""
    done = subprocess.run([str(TOOLS / "bin/bench-prime"), str(mib)], capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL)
    if done.returncode:
        raise Failed(f"prime: {done.stderr.strip()}")


def check_no_panic(target):
    if hasattr(target, "log_tail") and "panicked at" in target.log_path.read_text(errors="replace"):
        raise Failed(f"the broker's log contains a panic:\n{target.log_tail()}")


def short(metrics):
    shown = {"cores": "{:.4f} cores", "delivered_p99_ms": "p99 to the consumer {:.1f} ms",
             "mb_per_s": "{:.0f} MB/s", "cpu_s_per_gb": "{:.3f} CPU s/GB", "of_loop": "{:.2f} of the plain loop", "ready_s": "ready {:.3f} s",
             "first_ack_s": "first record {:.3f} s", "idle_mib": "{:.1f} MiB", "p99_ms": "p99 {:.2f} ms", "kib_per_partition": "{:.2f} KiB per partition", "peak_mib": "peak {:.0f} MiB",
             "no_store_p99_ms": "p99 without the store {:.2f} ms", "lz4_cpu_s_per_gb": "lz4 {:.3f} CPU s/GB", "zstd_cpu_s_per_gb": "zstd {:.3f} CPU s/GB"}
    return ", ".join(form.format(metrics[name]) for name, form in shown.items() if name in metrics)


def say(text):
    print(text, flush=True)


@contextlib.contextmanager
def working_folder(parent):
    """Creates an empty directory on the device under test, and removes it afterwards."""
    parent.mkdir(parents=True, exist_ok=True)
    place = parent / "bench-data"
    shutil.rmtree(place, ignore_errors=True)
    place.mkdir()
    try:
        yield place
    finally:
        shutil.rmtree(place, ignore_errors=True)
