"""The brokers' automatic repairs, and the actions that explain them. A repair without its cause is a fault."""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from life.oracle.facts import Finding

# Each of these patterns matches the start of what an action has noted with `turn.did`.
POWER_CUT = "power_cut"
DISK_DAMAGE = "flip_in_file|flip_in_header"
OBJECT_DAMAGE = "missing_object|flip_in_object|returning_manifests"
RUN_DAMAGE = "missing_run|flip_in_run"
OLD_METADATA = "forget_|recover_metadata"
REBUILD = r"rebuild|lost_commit|flip_in_\w+:only_copy"
UNDELETE = "delete_and_undelete|undelete_copy|forget_undelete"
NEW_DISK = (
    "emptied_disk|gone_node|returning_disk|all_logs_|two_logs_emptied|recover_metadata|without_cold_tier:emptied|"
    rf"flip_in_\w+:refused|power_cut_ends_node|{REBUILD}"
)
ALL_COPIES = rf"\w+:only_copy|\w+:only_log|all_logs_|two_logs_emptied|unclean_election|{OLD_METADATA}|{REBUILD}|{UNDELETE}"
KILL = f"crash|unclean_election|returning_manifests|{POWER_CUT}|{DISK_DAMAGE}|{NEW_DISK}"
STOP = (
    "freeze|rolling_restart|long_absence|drain|differing_file|switch_default_tiering|without_cold_tier|remove_needed_voter|"
    f"registry_reset|omit_authorizer|two_replicas|expired_bucket_id|{RUN_DAMAGE}|{OLD_METADATA}|{KILL}"
)
NO_STORE = "store_outage|flaky_store|lost_commit"
NEW_LEADER = f"{STOP}|{NO_STORE}|{OBJECT_DAMAGE}|burst"
NOTHING = "$^"


class Repair(NamedTuple):
    name: str
    causes: str
    texts: tuple[str, ...]
    """Parts of its log messages."""


def repair(name: str, causes: str, *texts: str) -> Repair:
    return Repair(name, causes, texts)


# The first entry that matches a line applies.
REPAIRS = (
    repair("fenced broker", STOP, "fenced a broker"),
    repair("new controller", STOP, "the controller's process is gone"),
    repair("torn write", KILL, "truncated the log after its last valid batch", "truncated an incomplete write"),
    repair("interrupted creation", KILL, "whose creation was interrupted"),
    repair("truncated follower", NEW_LEADER, "removed records that the leader does not have"),
    repair("restarted follower", f"{STOP}|{ALL_COPIES}", "recreating the follower's log", "cannot make the log match"),
    repair("doubted disk", f"{POWER_CUT}|{NEW_DISK}|{DISK_DAMAGE}|{OLD_METADATA}", "the log directory may lack records"),
    repair(
        "short log",
        f"{POWER_CUT}|{DISK_DAMAGE}",
        "the log ends below its",
        "found an offset gap",
        "an unreadable checkpoint is ignored",
        "removing a corrupt producer snapshot",
        "invalid segment summary",
        "a damaged log is set aside",
    ),
    repair(
        "repaired file",
        DISK_DAMAGE,
        "damaged on this disk",
        "repaired a damaged",
        "repairing a damaged",
        "the offset index does not match",
    ),
    repair("replaced run", f"{RUN_DAMAGE}|{OBJECT_DAMAGE}", "a run of the index is damaged"),
    repair(
        "repaired object",
        OBJECT_DAMAGE,
        "damaged or missing in the bucket",
        "the cold tier is damaged",
        "has the records of a damaged object",
        "the newest manifest was missing or outdated",
        "a stored state of the producers is unreadable",
        "a cut is damaged",
        "the newest cut lacks objects",
        "the table's schema was missing or damaged",
    ),
    repair(
        "repaired table",
        f"{OBJECT_DAMAGE}|{ALL_COPIES}|rewrite_table|registry_|lose_snapshot",
        "repaired files of the table",
        "removing a file that no manifest lists",
        "replaced an Iceberg snapshot",
        "removing the table's rows",
    ),
    repair("election of the longest log", ALL_COPIES, "electing the replica with the longest log"),
    repair("abandoned replicas", "gone_node|power_cut_ends_node", "give up their replicas"),
    repair(
        "restore from the bucket",
        f"{ALL_COPIES}|returning_manifests",
        "the bucket is ahead of the disk",
        "the local copy is gone",
        "continuing the log from the cut",
    ),
    repair("fenced producer", ALL_COPIES, "fenced a producer"),
    repair(
        "rewind",
        ALL_COPIES,
        "continues from an earlier end",
        "ending a transaction that its coordinator has lost",
        "a share group was ahead of the log",
    ),
    repair("list of torn transactions", ALL_COPIES, "transactions are possibly torn"),
    repair("records set aside", ALL_COPIES, "are set aside", "that log is set aside"),
    # An undelete assigns the replicas again, without a broker that is down.
    repair("unknown log set aside", f"{OLD_METADATA}|{REBUILD}|{UNDELETE}", "the log is set aside"),
    # The warning comes again at each start, until an operator deletes the directories.
    repair("stray directories", f"{ALL_COPIES}|{DISK_DAMAGE}|{POWER_CUT}", "that end in -stray"),
    repair("removed empty strays", f"{ALL_COPIES}|{DISK_DAMAGE}|{POWER_CUT}", "removing stray directories"),
    repair("rewritten bucket id", "expired_bucket_id|missing_object:other", "the bucket's id was missing"),
    repair("stale bucket", OBJECT_DAMAGE, "lacks the cluster's newest cut", "continuing on a stale bucket"),
    repair("kept cut", f"{ALL_COPIES}|{OBJECT_DAMAGE}", "so that cut is kept"),
    repair("raised epochs", f"{OLD_METADATA}|{REBUILD}", "the metadata is older than the"),
    repair("replaced metadata", f"{OLD_METADATA}|{REBUILD}", "moves its log aside", "was recovered on another node"),
    repair("lost producers", f"{OBJECT_DAMAGE}|{DISK_DAMAGE}", "the state of the producers is lost"),
    repair("hand-over", f"{NO_STORE}|burst", "this broker is unhealthy"),
    repair("early purge", "burst", "before the end of their undo window", "before a cut has its last records"),
    repair(
        "gap",
        rf"flip_in_\w+:only_copy|{OBJECT_DAMAGE}",
        "recording a gap",
        "leave a gap",
        "the tiered records end before the local log starts",
        "continuing without records of the cut",
    ),
    repair("dropped records", NOTHING, "dropped records before their upload", "records that this broker has dropped"),
    repair("fenced uploads", NOTHING, "another cluster uses the same bucket"),
    repair("automatic rebuild", NOTHING, "rebuilding the cluster from the bucket"),
)
# A warning with these words may be a repair that the list lacks.
UNLISTED = Repair("unlisted repair", f"{ALL_COPIES}|{NEW_DISK}|{POWER_CUT}|{DISK_DAMAGE}|{OBJECT_DAMAGE}", ())
SUSPECT = re.compile(
    r"\b(?<!not )(?<!will be )(repaired|rebuilt|restored|aside|truncated|rewound|torn|fenced|damaged|corrupt|gap)\b"
)
# Damage explains only the repairs of its own topic.
WITHIN_TOPIC = {"repaired file"}
# These may follow from an earlier episode too.
LASTING = {"stray directories", "replaced run"}
LINE = re.compile(r"(\S+)\.\d+Z +(INFO|WARN|ERROR) \S+ (.*?)(?= \w+=|$)(.*)")
TOPIC = re.compile(r" (?:partition=(\S+)-\d+|topic=(\S+))(?= |$)")
MAX_REPEATS_PER_S = 50


class Cause(NamedTuple):
    """Something that an action has done, to one topic or to all."""

    name: str
    topic: str | None


def classify(line: str) -> Repair | None:
    # A summary follows lines that were already judged, and may arrive in a later episode.
    if not (parts := LINE.match(line)) or parts[3].startswith("omitted more lines like"):
        return None
    listed = next((it for it in REPAIRS if any(text in parts[3] for text in it.texts)), None)
    return listed or (UNLISTED if parts[2] != "INFO" and SUSPECT.search(parts[3]) else None)


def judge(
    node: str, lines: Iterable[str], causes: Sequence[Cause], earlier: Sequence[Cause], fired: Counter[str]
) -> list[Finding]:
    """`earlier` has the causes of the earlier episodes. Also counts the repairs in `fired`."""
    findings: dict[str, Finding] = {}
    for line in lines:
        if found := classify(line):
            fired[found.name] += 1
            named = TOPIC.search(line) if found.name in WITHIN_TOPIC else None
            topic = named and (named[1] or named[2])
            possible = (*causes, *earlier) if found.name in LASTING else causes
            if not any(re.match(found.causes, it.name) and (not topic or it.topic in (None, topic)) for it in possible):
                findings.setdefault(found.name, Finding("causeless_repair", None, f"{found.name} on {node}: {line:.500}"))
    return list(findings.values())


def judge_floods(node: str, lines: Iterable[str]) -> list[Finding]:
    """A warning may come once for each partition, but not again and again for the same one."""
    counts: Counter[tuple[str, str, str]] = Counter()
    for parts in filter(None, map(LINE.match, lines)):
        if parts[2] != "INFO":
            counts[parts[1], parts[3], "".join(re.findall(r" (?:topic|partition|path|folder)=\S+", parts[4]))] += 1
    return [
        Finding("log_flood", None, f"{node} has logged this {count} times at {second}: {message}{subject}")
        for (second, message, subject), count in counts.most_common(1)
        if count > MAX_REPEATS_PER_S
    ]
