"""Aggregates individual runs into medians, ratios and verdicts."""

import statistics

from .goals import GOALS
from .metrics import METRICS

MAX_PLAUSIBLE_CPU_S_PER_GB = 20
NOISY_SHARE = 0.10


def spread(results, subject, scenario, metric):
    """Returns {median, min, max} over the rounds, or None."""
    values = [each["metrics"][metric] for each in results
              if (each["subject"], each["scenario"]) == (subject, scenario) and metric in each["metrics"]]
    return {"median": statistics.median(values), "min": min(values), "max": max(values)} if values else None


def judge(goal, results, ours):
    """Returns (measured value or ratio, verdict) for a goal."""
    if goal.against == "value":
        value = ours["median"]
    else:
        other, _, mode = goal.against.partition(":")
        if other == "scenario":
            other = "strandline"
        theirs = spread(results, other, mode or goal.scenario, goal.their_metric or goal.metric)
        if theirs is None or theirs["median"] == 0:
            return None, f"no {mode or other} in this run"
        value = ours["median"] / theirs["median"]
    return value, "met" if goal.met(value) else "missed"


def summarize(results):
    """Returns one row per scenario and metric, in run order and METRICS order."""
    rows = []
    scenarios = dict.fromkeys(each["scenario"] for each in results if each["subject"] != "floor")
    for scenario in scenarios:
        for metric in METRICS:
            ours = spread(results, "strandline", scenario, metric)
            theirs = spread(results, "kafka", scenario, metric)
            if ours is None and theirs is None:
                continue
            goals = []
            for goal in GOALS:
                if ours and (goal.scenario, goal.metric) == (scenario, metric):
                    value, verdict = judge(goal, results, ours)
                    goals.append({"goal": goal.text(), "value": value, "verdict": verdict})
            ratio = ours["median"] / theirs["median"] if ours and theirs and theirs["median"] else None
            rows.append({"scenario": scenario, "metric": metric, "strandline": ours, "kafka": theirs, "ratio": ratio, "goals": goals})
    return rows


def floor_rows(results):
    modes = dict.fromkeys(each["scenario"] for each in results if each["subject"] == "floor")
    return [(mode, spread(results, "floor", mode, "cpu_s_per_gb"), spread(results, "floor", mode, "mb_per_s")) for mode in modes]


def implausible(results, is_smoke):
    """Returns Strandline runs whose CPU per GB is high enough to indicate a bug.

    A smoke run lasts a fraction of a second, so one stall of the host can multiply its value. Only the median of these runs counts.
    Kafka is not checked, because its cold JVM would reach the limit in a smoke run.
    """
    runs = [(each["scenario"], each["metrics"]["cpu_s_per_gb"]) for each in results
            if each["subject"] == "strandline" and "cpu_s_per_gb" in each["metrics"]]
    if is_smoke and runs:
        runs = [("median", statistics.median(value for _, value in runs))]
    return [f"strandline {name}: {value:.1f} CPU s/GB" for name, value in runs if value > MAX_PLAUSIBLE_CPU_S_PER_GB]


def noise(results):
    """Returns the highest CPU share of unrelated processes during any measurement."""
    return max((each["metrics"].get("foreign_share", 0.0) for each in results), default=0.0)
