"""Runs the test suites of other projects' clients against Strandline and Apache Kafka, and compares the results test by test.

It fails if a test fails or the results differ, unless differences.py explains why. Run it by hand; see tests/README.md.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

from differences import EXPLAINED  # noqa: E402
from packages import FAILED, HOME, PASSED, SKIPPED  # noqa: E402
from suites import SUITES  # noqa: E402

BROKERS = ("strandline", "kafka")
ABSENT = "absent"


def folder_of(suite, broker):
    return HOME / "results" / suite / broker


def results_of(suite, broker):
    path = folder_of(suite, broker) / "results.json"
    return json.loads(path.read_text()) if path.exists() else {}


def run(suite, broker, only):
    """Runs a suite and stores its results. With `only`, the other tests keep their earlier results."""
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    folder = folder_of(suite, broker)
    if not only:
        shutil.rmtree(folder, ignore_errors=True)
    shutil.rmtree(folder / "cluster", ignore_errors=True)
    (folder / "cluster").mkdir(parents=True)
    results = {test: result for test, result in results_of(suite, broker).items() if not re.search(only, test.split("/")[0])}
    with SUITES[suite].cluster(broker, folder / "cluster") as (cluster, env):
        for package in SUITES[suite].packages:
            results |= package.run(only, folder, env)
        healthy = all(node.running and "panicked at" not in node.log_path.read_text(errors="replace") for node in cluster.brokers.values())
    for node in cluster.brokers.values():
        shutil.rmtree(node.dir)
    (folder / "results.json").write_text(json.dumps(results, indent=0))
    if not healthy:
        raise SystemExit(f"a broker has stopped or panicked: see {folder}/cluster")


def compare(suite):
    """Prints the counts and the differences. Returns whether both brokers have results and everything is explained."""
    ours, kafkas = (results_of(suite, broker) for broker in BROKERS)
    for broker, results in zip(BROKERS, (ours, kafkas)):
        counts = Counter(results.values())
        print(f"{suite} with {broker}: " + ", ".join(f"{counts[result]} {result}" for result in (PASSED, FAILED, SKIPPED)))
    if not ours or not kafkas:
        return False
    used, unexplained = Counter(), 0
    for test in sorted(ours | kafkas):
        own, other = ours.get(test, ABSENT), kafkas.get(test, ABSENT)
        if own == other != FAILED:
            continue
        entry = next((each for each in EXPLAINED[suite]
                      if re.fullmatch(each.tests, test) and own in each.strandline.split("|") and other in each.kafka.split("|")), None)
        if entry:
            used[entry] += 1
        else:
            unexplained += 1
            print(f"FAIL {test}: {own} with Strandline, {other} with Kafka")
    for entry in EXPLAINED[suite]:
        print(f"{used[entry]:4} {entry.tests}: {entry.reason}")
    print(f"{suite}: {unexplained} unexplained; the logs are in {HOME / 'results' / suite}")
    return not unexplained


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--suite", action="append", choices=SUITES, help="default: all")
    parser.add_argument("--broker", choices=(*BROKERS, "none"), help="run only this broker, and use the stored results for the rest")
    parser.add_argument("--only", default="", help="repeat only the tests whose names contain this text; separate several with |")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    suites = options.suite or list(SUITES)
    if options.isolated:
        return run(suites[0], options.broker, options.only)
    HOME.mkdir(parents=True, exist_ok=True)
    succeeded = True
    for suite in suites:
        for broker in (each for each in BROKERS if options.broker in (None, each)):
            print(f"running {suite} with {broker}", flush=True)
            SUITES[suite].fetch()
            # A network namespace makes the fixed ports available.
            command = ["unshare", "--map-root-user", "--net", sys.executable, __file__, "--isolated", "--suite", suite, "--broker", broker]
            succeeded &= subprocess.run([*command, "--only", options.only]).returncode == 0
        succeeded &= compare(suite)
    sys.exit(0 if succeeded else 1)


if __name__ == "__main__":
    main()
