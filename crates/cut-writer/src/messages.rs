//! The cut coordinator's requests to the brokers.

use std::fmt;
use std::time::Duration;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strandline_calls::Refusal;
use strandline_cut::{Resume, StoredObject, Update};
use strandline_types::{BrokerId, LeaderEpoch, Offset, TopicId};

use crate::participant::tail::TailEnd;

strandline_calls::calls! {
    /// Executes a step.
    pub CutStep(Request) -> Reply, "export_step";
}

/// The coordinator's connections to the other brokers.
pub trait Peers: Send + Sync + fmt::Debug {
    /// Executes a step on another broker.
    fn send(
        &self,
        broker: BrokerId,
        request: Request,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Reply, Refusal>>;
}

/// One step of an attempt to take a cut.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Request {
    /// Identifies the attempt.
    pub(crate) attempt: u64,
    pub(crate) step: Step,
    /// How long the step `Hold` may last, if a broker is known to be slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) hold_ms: Option<u64>,
    /// Set if a live broker takes no part. Transactions and groups then keep the state of the last cut.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_partial: bool,
}

/// The steps, in their order. A step begins when all brokers have finished the previous one.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Step {
    /// Replaces any earlier attempt.
    Begin,
    /// Stops the commits of `__transaction_state`, and captures it.
    Hold,
    /// Captures `__consumer_offsets`.
    Offsets,
    /// Captures all other partitions.
    Records,
    /// Lets the commits continue. Fails if the hold has expired.
    Release,
    /// Reports the ends of the kept logs of these deleted partitions, once the metadata at `offset` applies.
    Tails {
        offset: i64,
        partitions: Vec<(TopicId, i32)>,
    },
    /// Uploads the new records of these partitions, and all remaining ones of `tails`.
    Write {
        cut: u64,
        logs: Vec<(TopicId, i32, Resume)>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        tails: Vec<(TopicId, i32, Resume)>,
    },
    /// Removes the kept logs of these deleted topics, because a committed cut has all their records. Each
    /// comes with the time of its deletion, and the ends of its partitions in the cut.
    Covered(Vec<(TopicId, i64, Vec<Offset>)>),
    /// Ends the attempt. It has a recovery point if it succeeded.
    End { recovery_point_ms: Option<i64> },
}

/// A broker's response. The error says why the step failed.
pub type Response = Result<Reply, String>;

/// The result of a step.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Reply {
    /// After `Release`: the sum of [`leadership`] over the captured partitions.
    pub(crate) leaderships: u64,
    /// After `Release`: a hash of the captured offsets.
    pub(crate) state: u64,
    /// After `Write`: the saved partitions.
    pub(crate) updates: Vec<(TopicId, i32, Update)>,
    /// After `Write`: the new objects.
    pub(crate) objects: Vec<StoredObject>,
    /// After `Tails`: the end of each log, or `None` if the broker has none. A log that
    /// cannot be read is left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tails: Vec<(TopicId, i32, Option<TailEnd>)>,
    /// After `Release`: whether the broker has kept logs.
    pub(crate) has_tails: bool,
}

/// Hashes a partition and its leader epoch. All versions must compute the same value.
pub(crate) fn leadership(topic_id: TopicId, index: i32, epoch: LeaderEpoch) -> u64 {
    let (high, low) = topic_id.0.as_u64_pair();
    mix(high, [low.cast_signed(), index.into(), epoch.into()])
}

/// Adds numbers to a hash.
pub(crate) fn mix<const N: usize>(hash: u64, numbers: [i64; N]) -> u64 {
    numbers.into_iter().fold(hash, |hash, number| {
        let product = (hash ^ number.cast_unsigned()).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (product ^ (product >> 29)).wrapping_add(1)
    })
}
