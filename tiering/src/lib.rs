#![doc = include_str!("../README.md")]
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod accepted_loss;
mod bucket_id;
mod chain_copy;
mod cluster_copy;
mod compaction;
mod copy;
mod copy_mark;
mod cost;
mod error;
mod expire;
mod inspect;
mod invariants;
mod key;
mod last_run;
mod leadership;
mod manifest;
mod metrics;
mod partition;
mod prices;
mod producers;
mod read;
mod runs;
mod segment_object;
mod shared;
mod source;
mod survey;
mod table;
mod table_folder;
#[cfg(feature = "testing")]
pub mod testing;
mod tier;
mod upload;
mod violation;
mod wire;

pub use accepted_loss::AcceptedLoss;
pub use bucket_id::BucketIdentity;
pub use chain_copy::{ChainCopy, ChainFacts};
pub use cluster_copy::{OwnObjects, borrowers_of, cluster_ids};
pub use compaction::options::{CompactionOptions, CompactionReport};
pub use compaction::plan::{CompactionPlan, CompactionPolicy};
pub use copy::{CopyError, CopyProgress, copy_bucket};
pub use copy_mark::CopyMark;
pub use cost::Fees;
pub use error::TieringError;
pub use expire::{ExpireRequest, ExpireWithUpload, Expired};
pub use inspect::{
    CutTopic, CutTopics, Finding, FindingKind, Findings, InspectError, StoredPartition,
    StoredRange, StoredTopic, VerifyProgress, VerifyReport, describe_topic, partition_prefixes,
    verify_bucket,
};
pub use key::names::SegmentName;
pub use key::{PartitionKeys, RECOVERY_PREFIX};
pub use last_run::LastRun;
pub use leadership::Leadership;
pub use manifest::chain::RecordsVersion;
pub use manifest::removal::Removal;
pub use manifest::runs::RunFields;
pub use manifest::{
    Encoding, Manifest, ManifestView, PendingDelete, SealedPointer, SegmentEntry, Superseded,
};
pub use metrics::{TieringMetrics, TopicLabel};
pub use partition::id::RemotePartitionId;

pub use partition::{
    ChainObject, Compactor, Deleter, FirstReads, MergeLimits, Merger, PartitionChain, PreparedRead,
    ProducerStore, RangeDownload, RemoteLogReader, RemotePartition, RemoteRuns, RemoteTable,
    Repairer, Replacer, Retention, RunInfo, Scrubber, Staged, StorageClassMover, SweepListing,
    Sweeper, TableMover, Uploader, Waiting,
};
pub use prices::{ParsePricesError, PriceOrigin, Prices};
pub use read::chunk_cache::trim_disk_cache;
pub use read::cold_fetch::{ColdConnection, ColdFetch};
pub use read::collector::RemoteRead;
pub use read::cutoff::Cutoff;
pub use read::expected::ExpectedRead;
pub use runs::builder::RunBuilder;
pub use runs::candidates::Candidates;
pub use runs::plan::RunLimits;
pub use runs::terms::TermGroups;
pub use segment_object::{AbortedTransaction, BLOCK_BYTES, EpochStart};
pub use strandline_log::TimestampedOffset;
pub use survey::{Survey, SurveyedPartition};
pub use table::{RetiredFile, TableFile, TableKeys, TableState};
pub use table_folder::FormerTopic;
pub use tier::{RemoteTier, RemoteTierOptions};
pub use upload::Uploaded;
pub use upload::joined::JoinedRange;
pub use upload::source::{Origin, Recompressed, SegmentSource};
pub use violation::Violation;
