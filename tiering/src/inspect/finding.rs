//! The findings of an inspection, and the errors that end it.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};
use strandline_bucket::{BucketError, BucketErrorKind};

use crate::error::TieringError;

/// Further findings of the same kind are only counted, to bound the memory.
const MAX_LISTED_PER_KIND: u64 = 1000;

/// Why an inspection has no result.
#[derive(Debug, thiserror::Error)]
pub enum InspectError {
    /// The bucket cannot be listed, or the store is unreachable.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The bucket has no objects of a cold tier.
    #[error("the bucket contains no Strandline data: check its URL")]
    Empty,
    /// No manifest names this topic.
    #[error("the bucket has no topic '{0}': the name is wrong, or none of its records are tiered")]
    UnknownTopic(String),
}

/// The kind of a finding. `docs/reference/repairs.md` says what to do about each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FindingKind {
    /// An object of the log is not in the bucket.
    Missing,
    /// An object is damaged, truncated, replaced by another object, or breaks an invariant.
    Corrupt,
    /// This program cannot read the object's format.
    NewerVersion,
    /// A request failed.
    Unreadable,
    /// The bucket is an unfinished copy.
    UnfinishedCopy,
    /// Two clusters with the same id have written to one chain.
    Contested,
    /// An object under a partition's prefix has a name that Strandline does not use.
    Foreign,
    /// No manifest references an old object.
    Orphan,
    /// The manifest records that offsets are lost.
    Gap,
    /// A run of the index is missing or corrupt. No record and no result of a search depends on it.
    DamagedRun,
    /// No manifest references an object, but its upload or deletion may be in progress.
    Recent,
    /// A cluster has no bucket id, or shares the bucket with another cluster.
    Cluster,
    /// A marked copy names an object that its original no longer has.
    Borrowed,
    /// An object or prefix is outside all partitions.
    Unrelated,
    /// The store denies or does not support an optional check.
    Unchecked,
}

impl FindingKind {
    /// Returns `false` for notes, which also occur in a consistent bucket.
    pub fn is_problem(self) -> bool {
        !matches!(
            self,
            Self::Gap
                | Self::DamagedRun
                | Self::Recent
                | Self::Cluster
                | Self::Borrowed
                | Self::Unrelated
                | Self::Unchecked
        )
    }

    /// Returns the name in reports.
    pub fn label(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Corrupt => "corrupt",
            Self::NewerVersion => "newer_version",
            Self::Unreadable => "unreadable",
            Self::UnfinishedCopy => "unfinished_copy",
            Self::Contested => "contested",
            Self::Foreign => "foreign",
            Self::Orphan => "orphan",
            Self::Gap => "gap",
            Self::DamagedRun => "damaged_run",
            Self::Recent => "recent",
            Self::Cluster => "cluster",
            Self::Borrowed => "borrowed",
            Self::Unrelated => "unrelated",
            Self::Unchecked => "unchecked",
        }
    }
}

impl Serialize for FindingKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.label())
    }
}

/// A problem or a note.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    /// The kind.
    pub kind: FindingKind,
    /// `<topic>-<index>`, if a readable manifest names the topic.
    pub partition: Option<String>,
    /// The object or prefix.
    pub key: String,
    /// The first and the last affected offset, if they are known.
    pub offsets: Option<(i64, i64)>,
    /// A description for people.
    pub detail: String,
}

impl Finding {
    /// Creates a finding that belongs to no partition.
    pub fn new(kind: FindingKind, key: &str, detail: impl Into<String>) -> Self {
        Self {
            kind,
            partition: None,
            key: key.to_owned(),
            offsets: None,
            detail: detail.into(),
        }
    }

    /// Describes a failed read of `key`, unless the error names another object. Fails if the store
    /// is unreachable, because all further reads would fail too.
    pub(super) fn from_error(key: &str, error: TieringError) -> Result<Self, InspectError> {
        Ok(match error {
            TieringError::Corrupt { key, why } => Self::new(FindingKind::Corrupt, &key, why),
            TieringError::Version {
                key,
                version,
                known,
            } => {
                let detail =
                    format!("its format version is {version}, this program reads 1 to {known}");
                Self::new(FindingKind::NewerVersion, &key, detail)
            }
            TieringError::Bucket(error) if error.kind() == BucketErrorKind::Unreachable => {
                return Err(error.into());
            }
            error if error.is_gone() => {
                Self::new(FindingKind::Missing, key, "it is not in the bucket")
            }
            error => Self::new(FindingKind::Unreadable, key, error.to_string()),
        })
    }

    pub(super) fn at(mut self, base_offset: i64, last_offset: i64) -> Self {
        self.offsets = Some((base_offset, last_offset));
        self
    }
}

/// A bounded collection of findings.
#[derive(Debug, Default, Serialize)]
pub struct Findings {
    /// The number of problems, including those that are not listed.
    pub problems: u64,
    /// The number of findings of each kind, including those that are not listed.
    pub counts: BTreeMap<FindingKind, u64>,
    /// Up to 1000 findings of each kind, sorted with the problems first.
    #[serde(rename = "findings")]
    pub listed: Vec<Finding>,
}

impl Findings {
    /// Adds a finding.
    pub fn add(&mut self, finding: Finding) {
        self.problems += u64::from(finding.kind.is_problem());
        let count = self.counts.entry(finding.kind).or_default();
        *count += 1;
        if *count <= MAX_LISTED_PER_KIND {
            let at = self.listed.partition_point(|other| *other < finding);
            self.listed.insert(at, finding);
        }
    }
}
