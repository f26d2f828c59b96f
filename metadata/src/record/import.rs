//! The records of an import from another cluster.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strandline_types::{Acl, AclOperation, Offset, ResourceType, SourceAccess, TopicId};

/// What the cluster copies, and from where.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportRecord {
    /// The source's bootstrap servers, separated by commas.
    pub servers: String,
    /// The source's cluster id.
    pub cluster_id: String,
    /// Each regular expression for topic names, with that for its exceptions.
    pub patterns: BTreeMap<String, String>,
    /// The matching topics that were promoted or cancelled. They are not created again.
    pub ended: BTreeSet<String>,
    /// Whether a new topic gets its ACLs.
    pub copies_acls: bool,
    /// Whether the groups' offsets are copied.
    pub copies_groups: bool,
    /// The limit for the whole cluster, or 0.
    pub bytes_per_second: u64,
    /// `None` after a rebuild from a cut without encryption.
    pub access: Option<SourceAccess>,
}

/// The ACLs that imports have seen. It outlives them, so that a later one undoes no change made here.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopiedAcls {
    /// The last source.
    pub cluster_id: String,
    /// It has created these, and removes them when the source does.
    pub copied: BTreeSet<Acl>,
    /// It neither creates nor removes these.
    pub left_alone: BTreeSet<Acl>,
}

impl CopiedAcls {
    /// Returns `true` if the import has seen this ACL.
    pub fn has(&self, acl: &Acl) -> bool {
        self.copied.contains(acl) || self.left_alone.contains(acl)
    }

    /// Returns `true` if no import copies this ACL, so that the source's administrators and brokers
    /// get no rights on this cluster.
    pub fn is_administrative(acl: &Acl) -> bool {
        match acl.pattern.kind {
            ResourceType::Topic | ResourceType::Group | ResourceType::TransactionalId => false,
            ResourceType::Cluster => acl.entry.operation != AclOperation::IdempotentWrite,
            ResourceType::DelegationToken | ResourceType::User => true,
        }
    }
}

/// Marks a topic as a copy, which refuses producers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicImport {
    /// The source's cluster id.
    pub cluster_id: String,
    /// The topic's id at the source. It is zero before Kafka 2.8.
    pub source_id: TopicId,
    /// When the copy was created.
    pub since_ms: i64,
    /// The source's log start offsets at that time, or at the last skip. A later partition starts at 0.
    pub starts: Vec<Offset>,
    /// The source's settings when they were last compared.
    pub settings: BTreeMap<String, String>,
    /// The partitions that cannot continue, with the reasons.
    pub stops: BTreeMap<i32, String>,
    /// Whether copying was cancelled.
    pub is_cancelled: bool,
    /// Whether each of its gaps has evidence, and it keeps the producers of earlier imports apart (I-2).
    /// Only the copies that an old release has begun lack this.
    #[serde(default)]
    pub is_exact: bool,
    /// How many offsets of each partition the source has deleted before they were copied.
    #[serde(default)]
    pub skipped: BTreeMap<i32, i64>,
    /// The partitions that may have missed a tombstone, each with the end of the records to compare (I-4).
    #[serde(default)]
    pub doubted: BTreeMap<i32, Offset>,
}

impl TopicImport {
    pub(crate) fn has_new_fields(&self) -> bool {
        self.version() > 0
    }

    /// Returns the oldest version of the encoding that can represent it.
    pub(crate) fn version(&self) -> u64 {
        match self.doubted.is_empty() {
            true => (self.is_exact || !self.skipped.is_empty()).into(),
            false => 2,
        }
    }

    /// Returns the first offset that the copy of a partition must have.
    pub fn start(&self, index: i32) -> Offset {
        self.starts.get(index as usize).copied().unwrap_or(0)
    }
}
