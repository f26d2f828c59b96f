//! The settings and the result of a round of compaction.

use std::path::PathBuf;

/// How a round runs.
#[derive(Debug, Clone)]
pub struct CompactionOptions {
    /// How long a tombstone or a marker stays after everything that it cancels is gone, in ms.
    pub delete_retention_ms: i64,
    /// The time that a second clock has confirmed (H-2). Tombstones and markers expire by it.
    pub confirmed_ms: i64,
    /// Maximum size of the batches in a new object.
    pub object_bytes: usize,
    /// The most objects that are uploaded at once. The round has two more in memory.
    pub parallel_uploads: usize,
    /// Memory for the ranges that the round requests before it needs them, in bytes.
    pub prefetch_bytes: u64,
    /// Maximum time by which joining segments may delay the expiry of a record, in ms.
    pub span_ms: i64,
    /// A segment whose records were older at its commit is joined to no other one (H-16).
    pub max_joined_age_ms: i64,
    /// Memory for keys, in bytes.
    pub memory_bytes: usize,
    /// The directory for temporary files.
    pub scratch_dir: PathBuf,
    /// Maximum size of the keys in these files. With more keys, the round reads the segments more often.
    pub scratch_bytes: u64,
    /// A batch that is larger after decompression stays as it is, and so do all later tombstones.
    pub max_decompressed_bytes: usize,
    /// Limit of the bytes that the round reads and writes.
    pub max_bytes_per_second: f64,
}

/// What a round has done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CompactionReport {
    /// Bytes read from segment objects.
    pub read_bytes: u64,
    /// Size of the new segment objects.
    pub written_bytes: u64,
    /// Their number.
    pub written_objects: u64,
    /// Size of the segment objects that they replace.
    pub replaced_bytes: u64,
    /// Size of the keys that did not fit into memory.
    pub spilled_bytes: u64,
    /// Number of batches whose records cannot be decoded.
    pub opaque_batches: u64,
}
