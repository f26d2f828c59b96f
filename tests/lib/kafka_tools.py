"""Runs Kafka's unmodified command-line tools."""

import re
import subprocess

from broker import ROOT
from checks import Failed

SCRIPT = str(ROOT / "tests/kafka/kafka.sh")


def tool(name, *arguments, input=None, timeout=90, may_fail=False):
    """Runs a tool by class name and returns its stdout and stderr. Raises with that output on failure."""
    done = subprocess.run([SCRIPT, name, *map(str, arguments)], input=input, capture_output=True, text=True, timeout=timeout,
                          stdin=None if input is not None else subprocess.DEVNULL)
    output = done.stdout + done.stderr
    if done.returncode and not may_fail:
        raise Failed(f"{name} {' '.join(map(str, arguments))}: exit {done.returncode}\n{output[-2500:]}")
    return output


# DumpLogSegments exits with 0 even if it finds problems, so search its output for them. One message is harmless: the tool prints "-1 is
# followed by N" for every segment with a base offset N above 0, including Kafka's own segments.
WRONG = re.compile(r"isvalid: false|Mismatches|is followed by|mismatch|out of order|invalid bytes|[Cc]orrupt|Exception|not equal|"
                   r"larger than|smaller than|Unexpected|Could not|Error", re.MULTILINE)


GAP = re.compile(r"-?\d+ is followed by \d+")


# The tool (as of Kafka 4.4) prints this for segments that Kafka itself has compacted, when a time index entry differs from the largest
# remaining timestamp. It must not appear for Strandline's segments.
CLEANED_BY_KAFKA = re.compile(r"Found timestamp mismatch in :.*\.timeindex")


def dump(files, *options, gaps=False, kafkas=False):
    """Runs DumpLogSegments and returns its output lines. Raises if it reports a problem.

    `gaps` allows missing offsets, as after compaction. `kafkas` also allows CLEANED_BY_KAFKA, for files that Kafka wrote.
    """
    if not files:
        return []
    lines = tool("DumpLogSegments", *options, "--files", ",".join(str(each) for each in files), timeout=180).splitlines()
    # Skip record lines, which contain test data. The tool reports problems on batch lines or separate lines.
    artifacts = {f"-1 is followed by {int(path.stem)}" for path in files if path.suffix == ".log"}
    wrong = [line for line in lines if not line.startswith("| offset") and WRONG.search(line) and line.strip() not in artifacts
             and not (gaps and GAP.fullmatch(line.strip())) and not (gaps and kafkas and CLEANED_BY_KAFKA.match(line.strip()))]
    if wrong:
        raise Failed(f"DumpLogSegments {' '.join(options)} found problems in {len(files)} files:\n" + "\n".join(wrong[:15]))
    return lines


def dump_log_dir(log_dir, live=False, gaps=False, kafkas=False):
    """Runs all applicable checks on every partition's files. Returns {partition directory: record count}."""
    folders = [each for each in sorted(log_dir.iterdir()) if re.search(r"-\d+$", each.name) and each.name != "__cluster_metadata-0"]
    found = {}
    logs = [path for folder in folders for path in sorted(folder.glob("*.log"))]
    current = None
    for line in dump(logs, "--deep-iteration", "--print-data-log", gaps=gaps):
        if line.startswith("Dumping "):
            current = line[len("Dumping "):].split("/")[-2]
            found.setdefault(current, 0)
        elif line.startswith("| offset"):
            found[current] += 1
    for kind in ("index", "timeindex"):
        # Skip the indexes that the tool cannot check. It throws on the index of an empty log, and prints nothing for an empty index. While
        # the broker runs, an active segment's index may end in preallocated zeros.
        active = {max(folder.glob("*.log"), default=None) for folder in folders} if live else ()
        indexes = [path.with_suffix(f".{kind}") for path in logs if path not in active and path.stat().st_size]
        indexes = [path for path in indexes if path.stat().st_size]
        said = "\n".join(dump(indexes, "--index-sanity-check"))
        for path in indexes:
            if f"{path} passed sanity check" not in said:
                raise Failed(f"{path} did not pass the sanity check:\n{said[-500:]}")
        dump(indexes, "--verify-index-only", gaps=gaps, kafkas=kafkas)
    dump([path for folder in folders for path in sorted(folder.glob("*.txnindex"))])
    snapshots = [path for folder in folders for path in sorted(folder.glob("*.snapshot"))]
    if not snapshots and not live:
        raise Failed(f"no producer snapshot in {log_dir}")
    dump(snapshots)
    offsets = [path for path in logs if path.parent.name.startswith("__consumer_offsets-") and path.stat().st_size]
    dump(offsets, "--offsets-decoder", gaps=gaps)
    for folder in folders:
        check_small_files(folder)
    return found


def check_small_files(folder):
    """Checks that leader-epoch-checkpoint and partition.metadata have Kafka's formats."""
    epochs = folder / "leader-epoch-checkpoint"
    # An empty follower may have no checkpoint file, because it learns the leader epoch from its first record.
    is_unused = not epochs.exists() and not any(path.stat().st_size for path in folder.glob("*.log"))
    lines = ["0", "0"] if is_unused else epochs.read_text().splitlines()
    if lines[0] != "0" or int(lines[1]) != len(lines) - 2 or any(not re.fullmatch(r"\d+ \d+", line) for line in lines[2:]):
        raise Failed(f"{folder.name}/leader-epoch-checkpoint: {lines}")
    text = (folder / "partition.metadata").read_text()
    if not re.fullmatch(r"version: 0\ntopic_id: [\w-]{22}\n?", text):
        raise Failed(f"{folder.name}/partition.metadata: {text!r}")
