//! The requests of `strandline import`, and the report that `--json` prints.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strandline_metadata::SourceAccess;
use strandline_types::{Offset, ProducerId};

/// A subcommand.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command {
    /// Reports what `Start` would do.
    Plan(Start),
    /// Starts or changes the import, unless its plan has problems.
    Start(Start),
    /// Compares the copies with the source.
    Status,
    /// Makes copies writable if they are complete.
    Promote(Promote),
    /// Stops copying the topics that match, or ends the import.
    Cancel(Option<String>),
    /// Lets stopped partitions start again.
    Restart(Restart),
}

/// Stopped partitions of one topic.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Restart {
    /// The topic's name.
    pub topic: String,
    /// Their indexes.
    pub partitions: Vec<i32>,
}

/// What to copy. An option that is `None` or `false` keeps the value of a running import.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Start {
    /// The source's bootstrap servers, separated by commas.
    pub servers: String,
    /// The TLS settings and the login.
    pub access: Option<SourceAccess>,
    /// A regular expression for whole topic names.
    pub topics: String,
    /// The exceptions.
    pub exclude: Option<String>,
    /// Whether to copy ACLs.
    pub copies_acls: bool,
    /// Whether to copy the groups' offsets.
    pub copies_groups: Option<bool>,
    /// The limit for the whole cluster, or 0.
    pub bytes_per_second: Option<u64>,
}

/// One attempt at a promotion.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Promote {
    /// A regular expression. `None` promotes all topics, and ends the import.
    pub topics: Option<String>,
    /// The earlier [`Report::ends`], which must still hold. `None` only checks.
    pub ends: Option<BTreeMap<String, Option<Offset>>>,
    /// Whether the source's groups may have members.
    pub allows_consumers: bool,
    /// Whether to ignore all problems.
    pub is_forced: bool,
}

/// The result of any subcommand.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Report {
    /// The source's bootstrap servers. `None` if no import is running.
    pub source: Option<String>,
    /// Whether a start, a promotion or a cancellation took place.
    pub is_applied: bool,
    /// Sorted by name.
    pub topics: Vec<TopicReport>,
    /// The partitions that wait or have stopped.
    pub partitions: Vec<BlockedPartition>,
    /// What needs the operator.
    pub problems: Vec<String>,
    /// What the operator should know.
    pub notes: Vec<String>,
    /// The number of groups with offsets in these topics.
    pub groups: usize,
    /// The ACLs of a plan or a start.
    pub acls: Vec<String>,
    /// The transactions that a forced promotion has aborted.
    pub aborted: Vec<Aborted>,
    /// The number of offsets that are not copied yet, if it is known.
    pub remaining: Option<i64>,
    /// The recent speed.
    pub bytes_per_second: u64,
    /// `None` unless the remainder shrinks, or a plan can predict it.
    pub seconds_left: Option<u64>,
    /// A plan's estimate of the bytes of its new topics.
    #[serde(default)]
    pub bytes: Option<u64>,
}

impl Report {
    /// Returns a value for each topic that changes when a producer writes at the source.
    pub fn ends(&self) -> BTreeMap<String, Option<Offset>> {
        self.topics
            .iter()
            .map(|row| (row.topic.clone(), row.source_end))
            .collect()
    }

    /// Returns `true` if a topic has this state.
    pub fn has(&self, state: State) -> bool {
        self.topics.iter().any(|topic| topic.state == state)
    }
}

/// One topic.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TopicReport {
    /// Its name.
    pub topic: String,
    /// The worst state of its partitions.
    pub state: State,
    /// The number of partitions.
    pub partitions: usize,
    /// The number of offsets that are not copied yet, if it is known.
    pub remaining: Option<i64>,
    /// The sum of its end offsets at the source.
    pub source_end: Option<Offset>,
    /// The source's settings that the import copies.
    pub settings: BTreeMap<String, String>,
    /// A plan's estimate of its bytes.
    #[serde(default)]
    pub bytes: Option<u64>,
}

/// The state of a topic or a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// It has reached the source's end.
    Following,
    /// It has not.
    Copying,
    /// It continues by itself when a fault ends.
    Waiting,
    /// It cannot continue without a gap or a difference.
    Stopped,
    /// It does not exist here yet.
    New,
    /// It is read-only, and gets no more records.
    Cancelled,
    /// It is writable.
    Promoted,
}

/// A partition that waits or has stopped.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BlockedPartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// Which of the two.
    pub state: State,
    /// Why.
    pub reason: String,
}

/// A transaction's part in one partition.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Aborted {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The producer's id at the source.
    pub producer_id: ProducerId,
    /// The offset of its first record.
    pub first_offset: Offset,
}
