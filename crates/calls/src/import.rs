//! The requests of `strandline import`, and the report that `--json` prints.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strandline_types::{Acl, Offset, ProducerId, SourceAccess};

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
    /// Whether to ignore all problems, except [`Report::void_denials`].
    pub is_forced: bool,
    /// The principals whose [`Report::void_denials`] do not count.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waived: Vec<String>,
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
    pub bytes: Option<u64>,
    /// The source's ACLs that this cluster lacks, or will lack after a plan. `None` if they are unknown.
    pub left_acls: Option<Vec<LeftAcl>>,
    /// The source's denials that match nothing here, and have no replacement. They prevent a promotion.
    #[serde(default)]
    pub void_denials: Vec<Acl>,
    /// What else a plan has found at the source that is not copied, or does not work here.
    pub left_behind: Vec<Finding>,
    /// What may be missing from these two lists.
    pub not_checked: Vec<Finding>,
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

/// An ACL that only the source has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftAcl {
    /// The ACL.
    pub acl: Acl,
    /// Why this cluster lacks it.
    pub reason: LeftReason,
    /// The shell command that adds it, if there is one. Only the command line knows the connection,
    /// so brokers send `None`.
    pub command: Option<String>,
}

/// Why an ACL is not copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeftReason {
    /// It is a right on the cluster, on a user or on a token.
    Administrative,
    /// It covers no topic that is being imported.
    OtherTopics,
    /// The import has no `--acls`.
    NotRequested,
    /// It denies Write to all users, as the cut-over does.
    Fence,
    /// An administrator has deleted it here, or the import could not create it.
    #[serde(other)]
    Missing,
}

/// A fact about something that the source has, or may have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The kind of thing.
    pub subject: Subject,
    /// The user, group, topic or token, or the owner of a quota. `None` stands for the whole kind.
    pub name: Option<String>,
    /// A setting or a quota as `key=value`, a user's mechanism, or a group's topic.
    pub detail: Option<String>,
    /// What happens to it, or why it is unknown.
    pub reason: String,
}

impl Finding {
    /// Returns a finding about a whole kind.
    pub fn about_all(subject: Subject, reason: impl Into<String>) -> Self {
        Self {
            subject,
            name: None,
            detail: None,
            reason: reason.into(),
        }
    }

    /// Returns a finding about one thing.
    pub fn about(subject: Subject, name: &str, reason: impl Into<String>) -> Self {
        Self {
            name: Some(name.to_owned()),
            ..Self::about_all(subject, reason)
        }
    }

    /// Narrows it to one part.
    #[must_use]
    pub fn with_detail(self, detail: String) -> Self {
        Self {
            detail: Some(detail),
            ..self
        }
    }
}

/// The kinds of things that a plan checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    /// ACLs.
    Acls,
    /// SCRAM users, and other logins.
    Users,
    /// Client quotas.
    Quotas,
    /// Delegation tokens.
    DelegationTokens,
    /// Groups of all types.
    Groups,
    /// The settings of single groups.
    GroupSettings,
    /// Topics.
    Topics,
    /// The settings of the imported topics.
    TopicSettings,
    /// Several of these, or a kind that a later release checks.
    #[serde(other)]
    Other,
}
