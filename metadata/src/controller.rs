//! The controller's logic: pure functions that turn an image and a request into records and a
//! reply.
//!
//! These functions use no clock, randomness or I/O. The caller passes in random values. The crate
//! documentation shows the path of a request.

pub(crate) mod acls;
pub(crate) mod balancing;
mod broker_epoch;
pub(crate) mod cluster;
pub(crate) mod configs;
pub(crate) mod copied_acls;
pub(crate) mod cuts;
pub(crate) mod drains;
pub(crate) mod features;
pub(crate) mod health;
pub(crate) mod import;
pub(crate) mod lost_brokers;
pub(crate) mod partitions;
pub(crate) mod placement;
pub(crate) mod producer_ids;
pub(crate) mod quotas;
pub(crate) mod reassignments;
pub(crate) mod rewinds;
pub(crate) mod scram;
pub(crate) mod throttles;
pub(crate) mod topics;
pub(crate) mod undo;

use crate::error::RequestError;
use crate::image::{ConfigMap, ConfigsImage};
use crate::record::{ConfigResource, Record, UndoWindow};

/// Maximum number of records that one user request may produce (D-11).
pub const MAX_RECORDS_PER_USER_OP: usize = 10_000;

/// The records to commit, and the reply to send after the commit.
pub(crate) type Decision<T> = Result<(Vec<Record>, T), RequestError>;

/// The topic settings that affect the ISR and leader election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaRules {
    /// `min.insync.replicas`.
    pub min_in_sync: usize,
    /// `unclean.leader.election.enable`: a replica that lacks committed records may become leader
    /// if no other replica can.
    pub allows_unclean_election: bool,
}

/// Validates the names, types, values and combinations of configs. This crate only stores configs.
pub trait ConfigValidator: Send + Sync + std::fmt::Debug {
    /// Validates the complete new set of overrides for a resource (D-4, D-43, D-44). Returns the
    /// overrides to store.
    ///
    /// The validator may accept an entry but omit it from the result, for example a value that a
    /// tool read and wrote back unchanged (D-42). `configs` holds the current configs. The
    /// validator uses them to look up values inherited from dynamic broker configs.
    fn validate(
        &self,
        resource: &ConfigResource,
        overrides: &ConfigMap,
        configs: &ConfigsImage,
    ) -> Result<ConfigMap, RequestError>;

    /// Returns the default value of a list config, or `None` if the config is not a list. APPEND
    /// and SUBTRACT start from this value if there is no override (D-41).
    fn list_default(&self, resource: &ConfigResource, name: &str) -> Option<String>;

    /// Returns the replica rules for topics that do not override them.
    fn replica_rules(&self) -> ReplicaRules;

    /// Returns the time in ms since the Unix epoch, or 0.
    fn now_ms(&self) -> i64 {
        0
    }

    /// Returns the undo window of a change that is made now, or `None` if changes are final.
    fn undo_window(&self) -> Option<UndoWindow> {
        None
    }

    /// Returns `true` if records are safe from expiry by time for a while after they arrive (H-16).
    fn has_arrival_grace(&self) -> bool {
        false
    }
}
