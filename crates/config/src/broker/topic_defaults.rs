//! The table of broker settings that only provide defaults for topic settings.
//!
//! Rules: D-34.

use crate::def::{Setting, boolean, fraction, int, list, long, one_of, optional};
use crate::topic::TOPIC_SETTINGS;
use crate::value::CompressionType;
use crate::value::ConfigType::{Int, Long};

const MAX: &str = "9223372036854775807";

/// One row per setting, sorted by name.
pub(crate) const TOPIC_DEFAULTS: &[Setting] = &[
    int("compression.gzip.level", "-1")
        .check("INT, 1 to 9, or -1", crate::topic::is_gzip_level)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Compression level when the broker compresses with gzip. -1 means the codec's default."),
    int("compression.lz4.level", "9")
        .between(1, 17)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Accepted for compatibility, but has no effect. The broker's lz4 compressor has only one level."),
    one_of("compression.type", "producer", CompressionType::NAMES)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Compression codec for stored batches. `producer` keeps the codec that the producer used."),
    int("compression.zstd.level", "3")
        .between(-131_072, 22)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Compression level when the broker compresses with zstd."),
    long("log.cleaner.delete.retention.ms", "86400000")
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("How long a compacted topic keeps tombstones, in ms."),
    long("log.cleaner.max.compaction.lag.ms", MAX)
        .at_least(1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Maximum time before a record becomes eligible for compaction, in ms."),
    fraction("log.cleaner.min.cleanable.ratio", "0.5", 0.0, 1.0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Fraction of a log that must be dirty (not yet compacted) before the cleaner compacts it."),
    long("log.cleaner.min.compaction.lag.ms", "0")
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Minimum time before a record can be compacted, in ms."),
    list("log.cleanup.policy", "delete")
        .list_of(&["compact", "delete"])
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Default of `cleanup.policy`. To make `compact` the default, also set `remote.log.storage.system.enable=false`."),
    long("log.flush.interval.messages", MAX)
        .at_least(1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Number of records after which a log is flushed to disk."),
    optional("log.flush.interval.ms", Long)
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Time after which a log is flushed to disk, in ms."),
    int("log.index.interval.bytes", "4096")
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Number of log bytes between two index entries."),
    int("log.index.size.max.bytes", "10485760")
        .at_least(4)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Maximum size of a segment's index, in bytes. The segment is rolled when its index is full."),
    long("log.local.retention.bytes", "-2")
        .at_least(-2)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Number of bytes retained per partition on local disk. The broker deletes the local copy of a segment only after uploading it. -2 means the same as `log.retention.bytes`."),
    long("log.local.retention.ms", "-2")
        .at_least(-2)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Age at which tiered segments are deleted from local disk, in ms. -2 means the same as `log.retention.ms`. If it is not set, topics with the cheap defaults use one hour."),
    long("log.message.timestamp.after.max.ms", "3600000")
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("How far in the future a record's timestamp can be, in ms."),
    long("log.message.timestamp.before.max.ms", MAX)
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("How far in the past a record's timestamp can be, in ms."),
    one_of(
        "log.message.timestamp.type",
        "CreateTime",
        &["CreateTime", "LogAppendTime"],
    )
    .dynamic()
    .default_of(TOPIC_SETTINGS)
    .doc("Whether record timestamps are set by the producer (`CreateTime`) or by the broker (`LogAppendTime`)."),
    boolean("log.preallocate", "false")
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Accepted for compatibility, but has no effect. Disk space is always preallocated for fast-growing logs."),
    long("log.remote.copy.lag.bytes", "-1")
        .at_least(-1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Ends the delay of `remote.copy.lag.ms` when the partition has this many bytes of newer records. -1 means the local retention, which also caps the value."),
    long("log.remote.copy.lag.ms", "0")
        .at_least(-1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Delays the upload of a segment until its newest record has this age, in ms. -1 means the local retention, which also caps the value. `strandline.tier.max.delay.ms` and a full disk end the delay earlier."),
    long("log.retention.bytes", "-1")
        .at_least(-1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Number of bytes retained per partition across both tiers. -1 means no limit."),
    int("log.retention.hours", "168")
        .at_least(-1)
        .default_of(TOPIC_SETTINGS)
        .doc("How long segments are retained across both tiers, in hours. -1 means no limit."),
    optional("log.retention.minutes", Int)
        .at_least(-1)
        .default_of(TOPIC_SETTINGS)
        .doc("How long segments are retained across both tiers, in minutes. Overrides `log.retention.hours`."),
    optional("log.retention.ms", Long)
        .at_least(-1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("How long segments are retained across both tiers, in ms. Overrides `log.retention.minutes`."),
    int("log.roll.hours", "168")
        .at_least(1)
        .default_of(TOPIC_SETTINGS)
        .doc("Age at which a segment is rolled, in hours."),
    int("log.roll.jitter.hours", "0")
        .at_least(0)
        .default_of(TOPIC_SETTINGS)
        .doc("Maximum random jitter subtracted from the age at which a segment is rolled, in hours."),
    optional("log.roll.jitter.ms", Long)
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Maximum random jitter subtracted from the age at which a segment is rolled, in ms. Overrides `log.roll.jitter.hours`."),
    optional("log.roll.ms", Long)
        .at_least(1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Age at which a segment is rolled, in ms. Overrides `log.roll.hours`."),
    int("log.segment.bytes", "1073741824")
        .at_least(1_048_576)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Size at which a segment is rolled, in bytes."),
    long("log.segment.delete.delay.ms", "60000")
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("How long the file of a deleted segment stays on disk, in ms."),
    int("max.decompressed.message.bytes", "2147483639")
        .between(1, 2_147_483_639)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Maximum size of a batch after decompression, in bytes."),
    int("message.max.bytes", "1048588")
        .at_least(0)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Maximum size of a batch as sent by the producer, in bytes."),
    int("min.insync.replicas", "2")
        .unlike_kafka("1")
        .at_least(1)
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Minimum number of in-sync replicas required for writes with acks=all. The value is capped at the topic's replication factor. For example, a topic with one replica accepts writes even if this is 2."),
    boolean("strandline.tier.cheap.defaults.enable", "true")
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Whether tiered topics have the defaults that keep local disks small and uploads rare. See `docs/reference/capacity.md`."),
    boolean("unclean.leader.election.enable", "false")
        .dynamic()
        .default_of(TOPIC_SETTINGS)
        .doc("Whether an out-of-sync replica can become leader when no other replica is available. Committed records that it does not have are lost."),
];
