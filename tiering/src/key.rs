//! Builds and parses all object keys of the cold tier.
//!
//! A partition's prefix is `<4 hex digits>/<cluster id>/<topic id>/<partition>/`. The hex digits
//! spread partitions over the store's key space. The prefix contains:
//!
//! - segment objects: `<base offset>-<leader epoch>-<uuid>`
//! - manifests: `manifest/<number>`
//! - sealed lists: `sealed/<base>-<last>-<min time>-<max time>-<uuid>`
//! - layers of the producers' state: `producers/<uuid>`
//! - runs of the index: `runs/<leader epoch>-<uuid>`
//! - table files before their publication: `staged/<leader epoch>-<id>`
//! - `contested`, an empty object, if two clusters have written to the chain
//!
//! Names of segments and lists are never reused. At each start and stop, a broker overwrites
//! `<4 hex digits>/<cluster id>/broker-<id>/last-run`.

pub(crate) mod names;

use strandline_bucket::ObjectChain;
use strandline_types::{BrokerId, TopicId, is_cluster_id};
use uuid::Uuid;

use crate::error::TieringError;
use crate::key::names::SegmentName;
use crate::manifest::SegmentEntry;

/// The first part of the keys of tables.
pub(crate) const TABLES: &str = "tables";

/// Followed by the id of a copy of a cluster, the first part of the keys of its tables.
pub(crate) const TABLES_OF: &str = "tables-of-";

/// The first part of the keys of tables that have left their folder. The cluster id follows it.
pub(crate) const MOVED_TABLES: &str = "moved-tables";

/// The first part of the keys of the cuts. The cluster id follows it.
pub const RECOVERY_PREFIX: &str = "recovery";

/// The keys of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionKeys {
    prefix: String,
}

/// Returns the key of the object that identifies a cluster's bucket.
pub(crate) fn bucket_id(cluster_id: &str) -> String {
    let hash = crc32c::crc32c(cluster_id.as_bytes());
    format!("{:04x}/{cluster_id}/bucket-id", hash >> 16)
}

/// Returns the key of the object that marks a cluster as a copy.
pub(crate) fn copy_mark(cluster_id: &str) -> String {
    format!("{RECOVERY_PREFIX}/{cluster_id}/copy")
}

/// Returns the key of an operator's consent to the loss of records that the bucket lacks.
pub(crate) fn accepted_loss(cluster_id: &str) -> String {
    format!("{RECOVERY_PREFIX}/{cluster_id}/accept-loss")
}

/// Returns the key of the object that records a broker's latest start and clean stop.
pub(crate) fn last_run(cluster_id: &str, node_id: BrokerId) -> String {
    let hash = crc32c::crc32c(&node_id.0.to_be_bytes());
    format!(
        "{:04x}/{cluster_id}/broker-{}/last-run",
        hash >> 16,
        node_id.0
    )
}

/// The kind of an object. A bucket copy handles the kinds in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ObjectKind {
    /// A segment object, a sealed list, a run or an object of a table. Manifests reference these.
    Data,
    /// A manifest, or a cut.
    Manifest,
    /// The record of a broker's last run.
    LastRun,
    /// The id of the bucket for a cluster.
    BucketId,
}

/// Returns an object's cluster id and kind, or `None` if it does not belong to the cold tier.
pub(crate) fn parse(key: &str) -> Option<(&str, ObjectKind)> {
    let parts: Vec<&str> = key.split('/').collect();
    if let [TABLES, _, topic_id, cluster_id, _, ..] = parts.as_slice() {
        let is_ours = topic_id.parse::<TopicId>().is_ok();
        return is_ours.then_some((cluster_id, ObjectKind::Data));
    }
    if let [MOVED_TABLES, cluster_id, _, ..] = parts.as_slice() {
        return Some((cluster_id, ObjectKind::Data));
    }
    if let [root, _, ..] = parts.as_slice()
        && let Some(cluster_id) = root.strip_prefix(TABLES_OF)
    {
        return Some((cluster_id, ObjectKind::Data));
    }
    if let [RECOVERY_PREFIX, cluster_id, folder, ..] = parts.as_slice() {
        let kind = match *folder {
            "cuts" => ObjectKind::Manifest,
            _ => ObjectKind::Data,
        };
        return Some((cluster_id, kind));
    }
    let [hash, cluster_id, rest @ ..] = parts.as_slice() else {
        return None;
    };
    if !is_hash(hash) {
        return None;
    }
    let kind = match rest {
        ["bucket-id"] => ObjectKind::BucketId,
        [_, "last-run"] => ObjectKind::LastRun,
        [_, _, "manifest", _] => ObjectKind::Manifest,
        [_, _, _, ..] => ObjectKind::Data,
        _ => return None,
    };
    Some((cluster_id, kind))
}

/// Returns the topic id in a key or prefix, if it has one.
pub(crate) fn topic_id(key: &str) -> Option<TopicId> {
    key.split('/').nth(2)?.parse().ok()
}

/// Returns `true` if `name` can be the first part of a key.
pub(crate) fn is_hash(name: &str) -> bool {
    name.len() == 4 && name.bytes().all(|b| b.is_ascii_hexdigit())
}

/// Returns `true` if a name relative to a partition's prefix is the name of a sealed list.
pub(crate) fn is_sealed_list(relative: &str) -> bool {
    let uuid = relative
        .strip_prefix("sealed/")
        .and_then(|name| name.splitn(5, '-').nth(4));
    uuid.is_some_and(|uuid| uuid.parse::<Uuid>().is_ok())
}

impl PartitionKeys {
    /// Creates the keys of a partition. Fails if the cluster id is empty, starts with `.`, or has
    /// characters other than letters, digits, `_`, `-` and `.`.
    pub fn new(cluster_id: &str, topic_id: TopicId, partition: i32) -> Result<Self, TieringError> {
        if !is_cluster_id(cluster_id) {
            return Err(TieringError::Name(cluster_id.to_owned()));
        }
        let hash = crc32c::crc32c(topic_id.0.as_bytes());
        let hash = crc32c::crc32c_append(hash, &partition.to_be_bytes());
        let prefix = format!("{:04x}/{cluster_id}/{topic_id}/{partition}", hash >> 16);
        Ok(Self { prefix })
    }

    /// Returns the common prefix of the partition's keys, without a trailing slash.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Returns the full key for a name relative to the prefix.
    pub fn absolute(&self, relative: &str) -> String {
        format!("{}/{relative}", self.prefix)
    }

    /// Returns the name of `key` relative to the prefix, or `None` for a key outside the prefix.
    pub(crate) fn relative<'a>(&self, key: &'a str) -> Option<&'a str> {
        key.strip_prefix(&self.prefix)?.strip_prefix('/')
    }

    /// Returns the key of the object that reports a second cluster under this prefix.
    pub(crate) fn contested(&self) -> String {
        self.absolute("contested")
    }

    /// Returns the prefix of the manifests.
    pub fn manifests(&self) -> String {
        self.absolute("manifest")
    }

    pub(crate) fn chain(&self) -> ObjectChain {
        ObjectChain::at(self.manifests())
    }

    /// Returns the key of manifest `number`.
    pub fn manifest(&self, number: u64) -> String {
        self.chain().key(number)
    }

    /// Parses the number from a manifest key of this partition.
    pub fn parse_manifest(&self, key: &str) -> Option<u64> {
        self.chain().number_of(key)
    }

    /// Returns the key of a segment object.
    pub fn segment(&self, name: &SegmentName) -> String {
        self.absolute(&name.relative())
    }

    /// Returns the key at which to read a segment. It can belong to another cluster.
    pub fn object(&self, entry: &SegmentEntry) -> String {
        let key = self.segment(&entry.name());
        let Some(lender) = entry.lender() else {
            return key;
        };
        let parts = key.split('/').enumerate();
        let parts = parts.map(|(at, part)| if at == 1 { lender } else { part });
        parts.collect::<Vec<_>>().join("/")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn k10_keys_have_different_prefixes_and_round_trip() {
        let topic = TopicId(Uuid::from_u128(7));
        let a = PartitionKeys::new("clusterA", topic, 0).unwrap();
        let b = PartitionKeys::new("clusterA", topic, 1).unwrap();
        assert_ne!(a.prefix()[..4], b.prefix()[..4]);
        assert_eq!(a.parse_manifest(&a.manifest(12)), Some(12));
        assert_eq!(a.parse_manifest(&b.manifest(12)), None);
        assert_eq!(a.parse_manifest(&a.absolute("manifest/12")), None);
        let name = SegmentName {
            base_offset: 5,
            leader_epoch: 3,
            uuid: Uuid::from_u128(9),
        };
        assert_eq!(SegmentName::parse(&name.relative()), Some(name));
        assert_eq!(SegmentName::parse("manifest/00000000000000000001"), None);
        for wrong in ["", "a/b", "..", "ü"] {
            assert!(PartitionKeys::new(wrong, topic, 0).is_err());
        }
    }

    #[test]
    fn parse_returns_the_kind_of_object() {
        let keys = PartitionKeys::new("c", TopicId(Uuid::from_u128(7)), 0).unwrap();
        let kind = |key: &str| parse(key).map(|(cluster_id, kind)| (cluster_id.to_owned(), kind));
        let of_c = |kind| Some(("c".to_owned(), kind));
        assert_eq!(kind(&keys.manifest(3)), of_c(ObjectKind::Manifest));
        assert_eq!(kind(&keys.absolute("5-0-x")), of_c(ObjectKind::Data));
        assert_eq!(kind(&keys.absolute("sealed/1")), of_c(ObjectKind::Data));
        assert_eq!(kind(&last_run("c", BrokerId(1))), of_c(ObjectKind::LastRun));
        assert_eq!(kind(&bucket_id("c")), of_c(ObjectKind::BucketId));
        for foreign in ["probe/x", "photo.jpg", "abcd/c", "abcd/c/x"] {
            assert_eq!(kind(foreign), None, "{foreign}");
        }
    }

    // The lexicographic order of keys matches their numeric order.
    #[test]
    fn manifest_keys_sort_by_number() {
        let keys = PartitionKeys::new("c", TopicId(Uuid::from_u128(7)), 0).unwrap();
        assert!(keys.manifest(9) < keys.manifest(10));
        assert!(keys.manifest(9) < keys.manifest(u64::MAX));
    }
}
