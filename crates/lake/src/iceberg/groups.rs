//! Says which partitions share a manifest, and which of them one commit changes. It does no I/O.
//!
//! The name of a partition's own manifest has the version of its state. For shared manifests, the header of the list has them.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::avro::header_of;
use super::locations::state_of;
use super::manifest::{Listed, decode_list};

const SHARED_KEY: &str = "strandline.partitions";
/// Partitions share a manifest up to this many files, because a change of one rewrites them all.
pub(super) const MAX_SHARED_FILES: usize = 4096;
/// A long commit would always lose against those of other brokers, so one has only about this many files.
const MAX_COMMIT_FILES: usize = 4 * MAX_SHARED_FILES;

/// The version of each partition's state.
pub(super) type Versions = BTreeMap<i32, u64>;

/// Some partitions, and the manifests with all their files: one, and a second one for files of mixed days.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Group {
    pub(super) versions: Versions,
    /// Empty if the snapshot lacks the group's only partition.
    pub(super) listed: Vec<Listed>,
}

/// The content of a manifest list.
#[derive(Debug, Clone, Default)]
pub(super) struct Groups(pub(super) Vec<Group>);

impl Groups {
    /// Returns `None` if the list is damaged, or from another writer.
    pub(super) fn decode(file: &[u8]) -> Option<Self> {
        let mut shared: HashMap<String, Versions> =
            serde_json::from_slice(header_of(file, SHARED_KEY).as_deref().unwrap_or(b"{}")).ok()?;
        let mut groups = BTreeMap::<Versions, Vec<Listed>>::new();
        for listed in decode_list(file)? {
            let versions = shared
                .remove(name_of(&listed))
                .or_else(|| Some([state_of(&listed.url)?].into()))?;
            groups.entry(versions).or_default().push(listed);
        }
        Some(Self(
            groups
                .into_iter()
                .map(|(versions, listed)| Group { versions, listed })
                .collect(),
        ))
    }

    /// Returns the entry of the list's header, if any manifest is shared.
    pub(super) fn header(&self) -> Option<(&'static str, String)> {
        let shared = self.0.iter().filter(|group| group.versions.len() > 1);
        let shared = BTreeMap::from_iter(shared.flat_map(|group| {
            group
                .listed
                .iter()
                .map(|manifest| (name_of(manifest), &group.versions))
        }));
        (!shared.is_empty()).then_some((SHARED_KEY, serde_json::to_string(&shared).ok()?))
    }

    pub(super) fn versions(&self) -> Versions {
        self.0
            .iter()
            .flat_map(|group| group.versions.clone())
            .collect()
    }

    pub(super) fn listed(&self) -> impl Iterator<Item = &Listed> {
        self.0.iter().flat_map(|group| &group.listed)
    }

    /// Returns the groups of these partitions.
    pub(super) fn of(&self, partitions: &BTreeSet<i32>) -> Vec<Group> {
        let known = self.versions();
        let old = self.0.iter().filter(|group| {
            group
                .versions
                .keys()
                .any(|partition| partitions.contains(partition))
        });
        let new = partitions
            .iter()
            .filter(|partition| !known.contains_key(partition));
        let new = new.map(|partition| Group {
            versions: [(*partition, 0)].into(),
            listed: Vec::new(),
        });
        let mut all = Vec::from_iter(old.cloned().chain(new));
        all.sort_by(|a, b| a.versions.cmp(&b.versions));
        all
    }

    /// Returns the groups for the next commit. `due` has the number of files of each partition that needs one.
    pub(super) fn next_commit(&self, due: &BTreeMap<i32, usize>) -> Vec<Group> {
        let mut groups = self.of(&due.keys().copied().collect());
        let mut files = 0;
        groups.retain(|group| {
            let has_room = files < MAX_COMMIT_FILES;
            let listed: i64 = group
                .listed
                .iter()
                .flat_map(|manifest| manifest.files)
                .sum();
            files += group
                .versions
                .keys()
                .filter_map(|partition| due.get(partition))
                .sum::<usize>()
                .max(listed.try_into().unwrap_or(0));
            has_room
        });
        groups
    }
}

fn name_of(listed: &Listed) -> &str {
    listed.url.rsplit('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sample_of_format_3_has_a_shared_manifest() {
        let groups = Groups::decode(include_bytes!("../../tests/samples/3/list.avro")).unwrap();
        assert_eq!(
            (groups.listed().count(), groups.versions()),
            (1, [(0, 2), (1, 2)].into())
        );
    }
}
