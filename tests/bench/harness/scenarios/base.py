"""The Scenario type and the metrics common to throughput scenarios."""

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Scenario:
    name: str
    what: str
    run: Callable                                # (bench, broker) -> metrics, or (bench, kind) -> metrics when it starts brokers itself
    shares_broker: bool = True                   # if true, runs on a warmed-up broker shared with other scenarios of the round
    subjects: tuple = ("strandline", "kafka")
    by_default: bool = True                      # if false, runs only with --all or when selected by name
    shared_setup: Callable | None = None         # (bench, kind) -> a context; scenarios with the same one share its value as their second argument


def hot_metrics(span, found, records_bytes=None):
    """Returns the metrics common to all throughput measurements."""
    gb = found["bytes"] / 1e9
    return {
        "mb_per_s": found["bytes"] / 1e6 / found["seconds"],
        "cpu_s_per_gb": span.cpu_s / gb,
        "cpu_s_per_mrec": span.cpu_s / (found["messages"] / 1e6),
        # The kernel counts system time in ticks, which are too coarse for short measurements.
        **({"system_share": min(1.0, span.system_s / span.cpu_s)} if span.cpu_s > 0.2 else {}),
        "peak_mib": span.peak_bytes / 2**20,
        "client_cpu_s_per_gb": found["client_cpu_s"] / gb,
        "foreign_share": span.foreign_share(found["client_cpu_s"]),
    }
