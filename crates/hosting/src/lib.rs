//! The partitions that a broker hosts: their logs, roles and tiered data.
//!
//! A [`Partition`] joins a local log with its role, which `strandline_partition` defines. The
//! [`ReplicaManager`] applies metadata changes to the partitions. Everything else uses them:
//!
//! - Requests use an [`Appender`] and [`reads`].
//! - [`replication`] and [`isr`] copy records between brokers, and [`tiering`] moves them to the bucket.
//! - [`work`] schedules each partition's background jobs.
//! - [`restore_task`] fills lost logs from the bucket, and [`repair`] repairs damaged files and objects.
//! - [`index`] builds the search indexes, and finds a search's candidates.
//! - [`disks`] places the logs, and [`health`] reports bad disks and a lost bucket.
//!
//! The cuts, the tables and the undo window have their own crates, which see a [`Host`] and a [`LedPartition`].
//! Callers map this crate's errors to Kafka error codes.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod appender;
mod compaction;
pub mod completeness;
mod controller;
pub mod disks;
pub mod health;
mod host;
pub mod index;
pub mod isr;
pub mod jobs;
pub mod kept_logs;
mod late_topics;
mod led_partition;
pub mod log_moves;
mod log_repair;
mod partition;
mod peers;
mod producer_ids;
pub mod reads;
pub mod repair;
mod replica_manager;
pub mod replication;
mod restore;
mod restore_state;
mod second_clock;
mod suspicion;
pub mod tier_state;
pub mod tiering;
pub mod time_checks;
pub mod work;

pub use appender::Appender;
pub use compaction::cleaner_metrics::CleanerMetrics;
pub use compaction::in_bucket::intervals_of_lag;
pub use compaction::log_cleaner::CleanerThreads;
pub use controller::Controller;
pub use disks::foreign_directories::{ForeignDirectory, check_directories};
pub use disks::log_dirs::{LogDirs, LogDirsError};
pub use disks::log_settings::{log_config, topic_config};
pub use disks::requested_moves::{RequestedMove, RequestedMoves};
pub use disks::tails::{is_saved, kept_config, saved_config};
pub use host::Host;
pub use late_topics::late_topics;
pub use led_partition::{CommitHold, LedPartition, StoreSpace};
pub use log_repair::startup::repair_unloaded;
pub use partition::broker_context::ConvertAhead;
pub use partition::chain::Chain;
pub use partition::{CommitError, Partition, PartitionError};
pub use producer_ids::ProducerIds;
pub use reads::aborted::{Aborted, LocalAborts};
pub use reads::backlog::{Backlog, BacklogQuery, Backlogs};
pub use reads::lookup::OffsetLookup;
pub use reads::reader::{LocalRead, ReadPlan, ReadRequest, Reader, Visible};
pub use replica_manager::{Applied, ReplicaManager, Stopped};
pub use replication::follower::{Followed, Follower, FollowerPosition, LeaderOffsets};
pub use replication::leader::Leader;
pub use replication::throttles::{Side, Throttles};
pub use restore::chain_log::{TieredEnd, remote_start, start_after_chain};
pub use restore::open_transactions::open_transactions;
pub use restore::producers::need_of_producers;
pub use restore::rewind::registry_warning;
pub use restore::task as restore_task;
pub use restore_state::coordinators;
pub use restore_state::error::RestoreError;
pub use restore_state::waiting::Obstacle;
pub use suspicion::suspect_offsets;
