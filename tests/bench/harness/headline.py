"""Formats the README's table, and the ratios of the speed goals over HTTPS."""

import json
from typing import Any

from . import history, summary
from .goals import HTTPS_COMPRESSED, HTTPS_LATENCY, HTTPS_PRODUCE, HTTPS_REPLAY

Results = list[dict[str, Any]]
Figures = dict[str, float]

SCENARIOS = ["https-", "untiered-"]
# Shorter than in other runs, because each round measures the latency four times.
LATENCY_S = 9
COST = "{mb_per_s:.0f}, {cpu_s_per_gb:.2f}"
UPLOAD = "… until all is in the bucket: MB/s, uploaded ÷ produced bytes", "{to_bucket_mb_per_s:.0f}, {uploaded_per_byte:.2f}"
ADD_KAFKA = "For the ratio, add `--against kafka`."
SINGLE = "https-produce", "untiered-single"
LATENCY = "{p99_ms:.0f}, {load_mb_per_s:.0f}"


def table(results: Results) -> list[str]:
    def cells(tiered: str, untiered: str = "") -> list[Figures]:
        return [medians(results, *each) for each in (("strandline", tiered), ("strandline", untiered), ("kafka", untiered))]

    def compressed(codec: str) -> list[Figures]:
        ours, kafka = (medians(results, each, HTTPS_COMPRESSED[codec].scenario, f"{codec}_") for each in ("strandline", "kafka"))
        return [ours, {}, kafka]

    single, catch_up = cells(*SINGLE), "{catch_up_mb_per_s:.0f}, {catch_up_cpu_s_per_gb:.2f}"
    replicated = cells("https-replicated", "untiered-replicated")
    mixed, (no_store, same_store) = cells(HTTPS_LATENCY.scenario, SINGLE[1]), kafka_latencies(results)
    # The label, the format of a cell, and the figures of each column.
    rows = (
        ("produce to one broker: acknowledged MB/s, broker CPU s/GB with any upload", COST, single),
        (*UPLOAD, cells("https-produce")),
        ("produce to three replicas: acknowledged MB/s, CPU s/GB with any upload", COST, replicated),
        (*UPLOAD, cells("https-replicated")),
        *(
            (f"produce JSON lines in {each}: MB/s, CPU s/GB before the upload", COST, compressed(each))
            for each in HTTPS_COMPRESSED
        ),
        ("catch up from one broker's page cache: MB/s, CPU s/GB", catch_up, single),
        ("replay from the bucket: MB/s, CPU s/GB", COST, cells("https-replay")),
        ("p99 produce latency beside a load: ms, the load's MB/s", LATENCY, [*mixed[:2], no_store]),
        ("… with Strandline's uploads to the store in both runs", LATENCY, [mixed[0], {}, same_store] if same_store else []),
        ("startup time in seconds, idle memory in MiB", "{first_ready_s:.2f}, {idle_mib:.0f}", single),
    )
    lines = ["| workload | Strandline | Strandline, local topics | Kafka, local topics |", "|---|---|---|---|"]
    for label, form, columns in rows:
        if any(columns):
            lines.append(f"| {label} | " + " | ".join(form.format(**each) if each else "–" for each in columns) + " |")
    return lines


def kafka_latencies(results: Results) -> tuple[Figures, Figures]:
    """Returns Kafka's figures without and with a load on the store. A recorded run may have the first in `untiered-single`."""
    same_store, single = medians(results, "kafka", HTTPS_LATENCY.scenario), medians(results, "kafka", SINGLE[1])
    no_store = medians(results, "kafka", HTTPS_LATENCY.scenario, "no_store_")
    return no_store or (single if "p99_ms" in single else {}), same_store


def goals(results: Results) -> list[str]:
    """Returns the lines of each goal whose scenario has run."""
    lines = []
    if ours := medians(results, "strandline", HTTPS_PRODUCE.scenario):
        cpu, kafka, source = ours["cpu_s_per_gb"], medians(results, "kafka", SINGLE[1]), "this run"
        if not kafka and (recorded := history.FOLDER / "runs/headline.json").exists():
            kafka, source = medians(json.loads(recorded.read_text())["runs"], "kafka", SINGLE[1]), "the recorded run"
        line = f"- Produce with its upload: {cpu:.3f} CPU s/GB, and {ours['uploaded_per_byte']:.3f} uploaded bytes per byte."
        if theirs := kafka.get("cpu_s_per_gb"):
            line += f" Kafka with local topics in {source}: {theirs:.3f}. {verdict(cpu / theirs, HTTPS_PRODUCE.limit)}"
        else:
            line += f" For the ratio, add `{SINGLE[1]} --against kafka`."
        lines.append(line)
    if ours := medians(results, "strandline", HTTPS_REPLAY.scenario):
        costs = f"{ours['cpu_s_per_gb']:.3f} CPU s/GB. Plain GETs: {ours['gets_cpu_s_per_gb']:.3f}"
        lines.append(f"- Replay: {costs}. {verdict(ours['cpu_of_gets'], HTTPS_REPLAY.limit)}")
    return lines + compression_goals(results) + latency_goals(results)


def compression_goals(results: Results) -> list[str]:
    lines = []
    for codec, goal in HTTPS_COMPRESSED.items():
        ours, theirs = (medians(results, each, goal.scenario).get(goal.metric) for each in ("strandline", "kafka"))
        if ours:
            ratio = f"Kafka: {theirs:.3f}. {verdict(ours / theirs, goal.limit)}" if theirs else ADD_KAFKA
            lines.append(f"- Produce in {codec}, before the upload: {ours:.3f} CPU s/GB. {ratio}")
    return lines


def latency_goals(results: Results) -> list[str]:
    if not (ours := medians(results, "strandline", HTTPS_LATENCY.scenario)):
        return []

    def compared(kafka: Figures) -> str:
        return f"{kafka['p99_ms']:.1f} ms. {verdict(ours['p99_ms'] / kafka['p99_ms'], HTTPS_LATENCY.limit)}"

    no_store, same_store = kafka_latencies(results)
    line = f"- p99 beside a load, with {ours['uploaded_mb']:.0f} MB uploaded: {ours['p99_ms']:.1f} ms."
    lines = [line if no_store else f"{line} {ADD_KAFKA}"]
    if no_store:
        lines.append(f"  - Kafka with local topics without a store: {compared(no_store)}")
    if same_store:
        uploader = f"{same_store['uploaded_mb']:.0f} MB done in time, {same_store['uploader_cpu_share']:.1%} of a core to send"
        lines.append(f"  - Kafka with local topics beside the same uploads ({uploader}): {compared(same_store)}")
    return lines


def verdict(ratio: float, limit: float) -> str:
    return f"Ratio {ratio:.2f}, goal ≤ {limit:g}: {'met' if ratio <= limit else 'missed'}."


def medians(results: Results, subject: str, scenario: str, prefix: str = "") -> Figures:
    """Returns the metrics whose names begin with `prefix`, without it."""
    names = {name for each in results if (each["subject"], each["scenario"]) == (subject, scenario) for name in each["metrics"]}
    return {
        name.removeprefix(prefix): summary.spread(results, subject, scenario, name)["median"]
        for name in names
        if name.startswith(prefix)
    }
