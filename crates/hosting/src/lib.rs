//! The partitions that a broker hosts: their logs, leadership and tiered data.
//!
//! A [`Partition`] combines a local log with its tiered records in the bucket (object storage). It
//! also tracks the pending Produce and Fetch requests. The [`ReplicaManager`] applies metadata
//! changes to the partitions. Background tasks handle uploads ([`tier_scheduler`]), compaction
//! ([`CleanerThreads`]) and recovery from the bucket ([`restore`]). Callers map this crate's errors
//! to Kafka error codes.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod append_room;
pub mod bucket_survey;
mod cleaner_metrics;
mod client_load;
mod controller;
pub mod disk_watermark;
mod host;
pub mod isr;
mod lineage;
mod log_cleaner;
mod log_dirs;
pub mod log_moves;
mod log_settings;
mod neighbours;
mod pace;
mod partition;
mod periodic;
mod producer_ids;
mod replica_manager;
mod requested_moves;
pub mod restore;
mod restored_log;
mod table_scheduler;
mod throttles;
pub mod tier_scheduler;
pub mod vouching;

pub use cleaner_metrics::CleanerMetrics;
pub use controller::Controller;
pub use host::Host;
pub use log_cleaner::CleanerThreads;
pub use log_dirs::{LogDirs, LogDirsError};
pub use log_settings::log_config;
pub use partition::aborted::{Aborted, LocalAborts};
pub use partition::export::{Captured, CommitHold, ExportError};
pub use partition::first_unread::FirstUnread;
pub use partition::following::{Followed, FollowerPosition, LeaderOffsets};
pub use partition::read::{ReadPlan, ReadRequest, Visible};
pub use partition::remote_state::RemoteState;
pub use partition::tiering::lookup::OffsetLookup;
pub use partition::tiering::setbacks::Setbacks;
pub use partition::watch::Watch;
pub use partition::{CommitError, Partition, PartitionError};
pub use producer_ids::ProducerIds;
pub use replica_manager::{Applied, ReplicaManager, Stopped};
pub use requested_moves::{RequestedMove, RequestedMoves};
pub use restored_log::{RestoreError, start_after_chain};
pub use table_scheduler::TableScheduler;
pub use throttles::{Side, Throttles};
