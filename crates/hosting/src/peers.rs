//! The questions that a broker asks the others: about its own faults, and for repairs.

use std::fmt;
use std::ops::Range;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strandline_metadata::{HandOver, RequestError};
use strandline_types::{BrokerId, LeaderEpoch, Offset, TopicId};

/// A question to another broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    /// Whether it has a disk that works.
    Disks,
    /// Whether it reaches the bucket. The answer may need a test of the store.
    Store,
    /// The first offset on its disk of a partition that it follows.
    LocalStart(TopicId, i32),
    /// The offset after the tiered records of a partition that it leads.
    TieredEnd {
        /// The topic and the partition's index.
        partition: (TopicId, i32),
        /// The epoch in which it leads.
        leader_epoch: LeaderEpoch,
        /// The epoch and the end of the follower's committed records, which its log must have too.
        committed: Option<(LeaderEpoch, Offset)>,
    },
    /// The start of a partition that it leads.
    LogStart {
        /// The topic and the partition's index.
        partition: (TopicId, i32),
        /// The epoch in which it leads.
        leader_epoch: LeaderEpoch,
        /// The epoch and the end of the follower's committed records, which its log must have too.
        committed: (LeaderEpoch, Offset),
    },
    /// Whether it can call this broker.
    CallBack(BrokerId),
    /// That call.
    Ping,
    /// Whether it can help this follower's disks.
    Relieve(BrokerId, SpaceRequest),
    /// Asks the cut coordinator for an early cut.
    TakeCut,
    /// Its intact batches with some offsets.
    Batches {
        /// The topic and the partition's index.
        partition: (TopicId, i32),
        /// The offsets.
        offsets: Range<Offset>,
    },
    /// Tells a replica that an object may be damaged, and asks from which offset it can replace objects.
    Damaged {
        /// The topic and the partition's index.
        partition: (TopicId, i32),
        /// The object.
        key: String,
    },
    /// Tells a follower that an object of its partition is intact, so that it may delete those records.
    Intact((TopicId, i32), String),
    /// Tells a leader which objects of its partitions a listing has found.
    Listed(Vec<((TopicId, i32), Vec<u32>)>),
    /// The versions of chains that it leads.
    Chains(Vec<(TopicId, i32)>),
}

/// What a follower's disks need from a leader.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpaceRequest {
    /// Partitions, and the offsets below which their records must be uploaded.
    pub uploads: Vec<((TopicId, i32), Offset)>,
    /// The rate at which the leader may accept records for the follower.
    pub bytes_per_s: Option<u64>,
    /// The partitions whose producers must wait, because uploads cannot free them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<(TopicId, i32)>,
    /// Those of them whose open transactions must wait too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stops: Vec<(TopicId, i32)>,
}

/// The answer to a [`Question`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// See [`Question::Disks`].
    Disks {
        /// Whether a log directory is neither full nor slow to respond.
        can_write: bool,
    },
    /// See [`Question::Store`].
    Store {
        /// Whether the store has just passed a test.
        has_bucket: bool,
        /// Whether its disks are below their watermark.
        has_room: bool,
    },
    /// See [`Question::LocalStart`] and [`Question::Damaged`]. `None` if it has no such log.
    LocalStart(Option<Offset>),
    /// See [`Question::TieredEnd`].
    TieredEnd(Option<Offset>),
    /// See [`Question::LogStart`].
    LogStart(Option<Offset>),
    /// See [`Question::CallBack`], [`Question::Ping`] and [`Question::TakeCut`]. `false` also answers
    /// [`Question::Batches`] if the log cannot be read now.
    Reached(bool),
    /// See [`Question::Relieve`]: the partitions that it cannot upload.
    Blocked(Vec<(TopicId, i32)>),
    /// See [`Question::Batches`]. `None` if it lacks some.
    Batches(Option<Vec<u8>>),
    /// See [`Question::Chains`]: the version, the cleaned end, the end and the size of each.
    Chains(Vec<Option<(u32, Offset, Offset, u64)>>),
}

/// A broker has not answered in time, or has refused the question.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NoAnswer;

/// The other nodes of the cluster.
pub trait PeerBrokers: Send + Sync + fmt::Debug {
    /// Asks one broker.
    fn ask(&self, broker: BrokerId, question: Question) -> BoxFuture<'_, Result<Answer, NoAnswer>>;

    /// Returns `true` if the broker has sent no request for longer than a follower would.
    fn is_silent(&self, broker: BrokerId) -> bool;

    /// Asks the controller to move a leadership. Returns `false` if the successor cannot take it.
    fn hand_over(&self, request: HandOver) -> BoxFuture<'_, Result<bool, RequestError>>;
}
