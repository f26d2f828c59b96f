"""The features that a history uses, and the topics and settings that follow from them."""

import random
from dataclasses import dataclass

HOUR, DAY = 3600, 86_400
EVENTS, STATE, ERASED, LOCAL, PACKED, ROWS, BRIEF = "events", "state", "erased", "local", "packed", "rows", "brief"
CHANGES, WIDE, WIDE_STATE = "changes", "wide", "wide-state"
POWER, LARGE = "power_cuts", "many_partitions"
INDEX, INDEX_SETTING = "index", "strandline.index"
# The second version of the Avro schema has this field too.
INDEXED_FIELD = "added"
ALL_FIELDS = ("key", "header:number", f"value:{INDEXED_FIELD}")
WIDE_PARTITIONS = {WIDE: 200, WIDE_STATE: 40}
IMPORTED = ("imported-events", "imported-state")
DEAD_LETTERS = "dlq.jobs"
MIN_LAG, MIN_LAG_DAYS = "log.cleaner.min.compaction.lag.ms", 4
DEFAULT_TIERING = "strandline.remote.storage.enable"
COMPACT = {"cleanup.policy": "compact"}
CHANGE_EVENTS = {"strandline.table.value": "json", "strandline.table.columns": "after struct<text string>"}
TOPICS: dict[str, dict[str, dict[str, object]]] = {
    "compaction": {STATE: {**COMPACT}},
    "erasure": {ERASED: {**COMPACT, "min.compaction.lag.ms": 0, "max.compaction.lag.ms": 1000 * DAY}},
    "local_compaction": {LOCAL: {**COMPACT, "remote.storage.enable": "false", "segment.ms": 1000 * DAY}},
    "recompression": {PACKED: {"strandline.cold.compression": "zstd"}},
    "table": {ROWS: {"strandline.table.format": "parquet"}},
    "compacted_table": {CHANGES: {**COMPACT, **CHANGE_EVENTS, "strandline.table.format": "parquet"}},
    "import": {IMPORTED[0]: {"strandline.cold.compression": "zstd"}, IMPORTED[1]: {**COMPACT}},
}
# These partitions get so few records that they would not reach the default ratio.
WIDE_TOPICS: dict[str, dict[str, object]] = {WIDE: {}, WIDE_STATE: {**COMPACT, "min.cleanable.dirty.ratio": 0.01}}
CLIENTS = ("transactions", "groups", "queues", "librdkafka", "quiet_topics")
# These change the topic of the feature "table", so they need it.
TABLE_SERVICES = ("iceberg", "registry")
OPTIONAL = (*TOPICS, "compaction_lag", *CLIENTS, "acls", "replay", "small_disks", "short_segments", *TABLE_SERVICES, POWER, INDEX)
LAYOUTS = ("one_broker", "one_replica", "three_replicas")
FEATURES = (*LAYOUTS, *OPTIONAL, LARGE)


@dataclass(frozen=True)
class Mix:
    features: tuple[str, ...]
    retention_days: int

    @classmethod
    def draw(cls, chance: random.Random) -> Mix:
        layout = chance.choices(LAYOUTS, (2, 1, 5))
        drawn = [each for each in OPTIONAL if chance.random() < 0.55]
        features = (each for each in drawn if each not in TABLE_SERVICES or "table" in drawn)
        return cls((*layout, *features), chance.choice((10, 14, 180)))

    def enlarged(self) -> Mix:
        """Returns the mix with hundreds of partitions, on three machines that can lose their power and have room for them."""
        kept = (each for each in self.features if each not in (*LAYOUTS, "small_disks", POWER, LARGE))
        return Mix(("three_replicas", *kept, POWER, LARGE), self.retention_days)

    def has(self, feature: str) -> bool:
        if feature == "table" and any(map(self.has, TABLE_SERVICES)):
            return True
        return feature in self.features or (feature == "cluster" and self.brokers > 1)

    @property
    def brokers(self) -> int:
        return 1 if "one_broker" in self.features else 3

    @property
    def replicas(self) -> int:
        return 3 if self.has("three_replicas") else 1

    @property
    def queue_topic(self) -> str:
        return PACKED if self.has("recompression") else EVENTS

    def is_quiet(self, topic: str, day: float) -> bool:
        """Returns whether the topic gets no records on this day."""
        return self.has("quiet_topics") and topic != EVENTS and day % 9 > 2.5

    def broker_settings(self) -> dict[str, object]:
        """Returns the lines of the brokers' files that decide what is kept."""
        lag = {MIN_LAG: 1000 * DAY * MIN_LAG_DAYS} if self.has("compaction_lag") else {}
        return {"log.retention.hours": 24 * self.retention_days, **lag}

    def topics(self) -> dict[str, dict[str, object]]:
        # The records of BRIEF expire even in a short history.
        plain: dict[str, dict[str, object]] = {EVENTS: {}, BRIEF: {"retention.ms": 2000 * DAY}}
        topics = plain | {name: {**it} for feature in filter(self.has, TOPICS) for name, it in TOPICS[feature].items()}
        topics |= {name: {**it} for name, it in WIDE_TOPICS.items() if self.has(LARGE)}
        for name in topics.keys() & {ROWS, CHANGES} if self.has("iceberg") else ():
            topics[name]["strandline.table.iceberg.enable"] = "true"
        for name in topics.keys() & {EVENTS, PACKED, ROWS} if self.has("short_segments") else ():
            topics[name]["segment.ms"] = 1000
        for settings in topics.values() if self.has(INDEX) else ():
            settings[INDEX_SETTING] = ",".join(ALL_FIELDS)
        if self.has("registry"):
            topics[ROWS]["strandline.table.value"] = "registry"
        return topics

    def partitions(self, topic: str) -> int:
        """Several leaders commit to one Iceberg table."""
        return 2 if topic == EVENTS or (topic == ROWS and self.has("iceberg")) else WIDE_PARTITIONS.get(topic, 1)
