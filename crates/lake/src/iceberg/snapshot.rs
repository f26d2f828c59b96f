//! Builds a snapshot, without any I/O.

use std::collections::{BTreeMap, HashMap};

use apache_avro::AvroResult;
use serde_json::{Value, json};
use strandline_tiering::{TableFile, TableState};

use super::avro::Binary;
use super::groups::{Group, Groups, MAX_SHARED_FILES, Versions};
use super::locations::Locations;
use super::manifest::{Entry, Listed, Status, encode_list, encode_manifest};
use super::metadata::{TableMetadata, partition_fields};
use super::statistics::Statistics;

/// The key and the content of an object to write.
pub(super) type Object = (String, Vec<u8>);

/// The files of one partition in the parent snapshot, by their URLs.
pub(super) type Entries = HashMap<String, Entry>;

/// A group of the parent snapshot, and what changes in it.
#[derive(Debug)]
pub(super) struct Change<'s> {
    pub(super) group: Group,
    pub(super) entries: HashMap<i32, Entries>,
    /// Whether the group's manifests are missing or damaged.
    pub(super) is_damaged: bool,
    /// The group's other partitions keep their files.
    pub(super) shares: BTreeMap<i32, Share<'s>>,
}

impl Change<'_> {
    /// Returns `true` if the next snapshot would lack one of the group's partitions.
    pub(super) fn omits_partitions(&self) -> bool {
        self.is_damaged && (1..self.group.versions.len()).contains(&self.shares.len())
    }
}

/// The files that one partition gets.
#[derive(Debug)]
pub(super) struct Share<'s> {
    pub(super) state: &'s TableState,
    /// New statistics, by the ids of the files.
    pub(super) statistics: HashMap<u64, Statistics>,
    /// Whether further files await their statistics.
    pub(super) has_more: bool,
    pub(super) has_delta_encoding: bool,
}

/// A partition in a new manifest.
struct Member {
    partition: i32,
    version: u64,
    entries: Vec<Entry>,
    /// Whether it only keeps its files. Another broker probably leads it.
    is_carried: bool,
}

/// A snapshot that is not committed yet.
#[derive(Debug)]
pub(super) struct NewSnapshot<'a> {
    table: &'a TableMetadata,
    locations: &'a Locations,
    id: i64,
    sequence: i64,
    pub(super) groups: Groups,
    /// Whether an added file has rows that are new to the table.
    has_conversions: bool,
    /// Whether it must replace a snapshot that is damaged or that another writer has made.
    pub(super) is_repair: bool,
}

impl<'a> NewSnapshot<'a> {
    /// Starts from the table's current `groups`. `id` must be random and positive.
    pub(super) fn new(
        table: &'a TableMetadata,
        locations: &'a Locations,
        groups: Groups,
        id: i64,
    ) -> Self {
        Self {
            table,
            locations,
            id,
            sequence: table.last_sequence_number + 1,
            groups,
            has_conversions: false,
            is_repair: false,
        }
    }

    /// Applies the changes, and returns the new manifests.
    pub(super) fn apply(&mut self, changes: &[Change<'_>]) -> AvroResult<Vec<Object>> {
        let mut members = Vec::from_iter(changes.iter().flat_map(|change| self.dissolve(change)));
        members.sort_by_key(|member| (member.is_carried, member.partition));
        let mut members = members.into_iter().peekable();
        let mut objects = Vec::new();
        while let Some(first) = members.next() {
            let mut versions = Versions::from([(first.partition, first.version)]);
            let mut entries = first.entries;
            while let Some(next) = members.next_if(|member| {
                member.is_carried == first.is_carried
                    && entries.len() + member.entries.len() <= MAX_SHARED_FILES
            }) {
                versions.insert(next.partition, next.version);
                entries.extend(next.entries);
            }
            let name = match versions.len() {
                1 => format!("{}-{}", first.partition, first.version),
                _ => format!("shared{}", first.partition),
            };
            objects.extend(self.add_group(&name, versions, entries)?);
        }
        Ok(objects)
    }

    /// Removes a group and returns its partitions, unless the table would not change.
    fn dissolve(&mut self, change: &Change<'_>) -> Vec<Member> {
        let group = &change.group;
        let mut members = Vec::new();
        let mut is_stale = change.is_damaged
            || group
                .listed
                .iter()
                .any(|manifest| manifest.partitions.is_none());
        for (&partition, &version) in &group.versions {
            let mut known = change.entries.get(&partition).cloned().unwrap_or_default();
            known
                .values_mut()
                .for_each(|entry| entry.status = Status::Existing);
            let Some(share) = change.shares.get(&partition) else {
                // A leader registers its partition again if the snapshot lacks it.
                members.extend((!change.is_damaged).then(|| Member {
                    partition,
                    version,
                    entries: known.into_values().collect(),
                    is_carried: true,
                }));
                continue;
            };
            let entries = self.entries(partition, share, known);
            // Retired files wait for a snapshot with their version, even if no snapshot had them.
            is_stale |= !share.statistics.is_empty()
                || share.state.retired.iter().any(|old| old.version > version)
                || entries.iter().any(|entry| entry.status != Status::Existing);
            members.push(Member {
                partition,
                version: share.state.version,
                entries,
                is_carried: false,
            });
        }
        if !is_stale || change.shares.is_empty() {
            return Vec::new();
        }
        self.is_repair |= change.is_damaged;
        self.groups
            .0
            .retain(|other| other.versions != group.versions);
        members
    }

    fn entries(&mut self, partition: i32, share: &Share<'_>, mut known: Entries) -> Vec<Entry> {
        let mut entries = Vec::new();
        for file in share.state.files.iter().filter(|file| !file.is_lost) {
            let old = known.remove(&self.locations.data_url(partition, file));
            self.has_conversions |= old.is_none() && file.merges == 0;
            let mut entry = old.unwrap_or_else(|| self.entry(partition, file));
            entry.statistics = share
                .statistics
                .get(&file.id)
                .cloned()
                .unwrap_or(entry.statistics);
            entries.push(entry);
        }
        entries.extend(known.into_values().map(|entry| Entry {
            status: Status::Deleted,
            snapshot_id: self.id,
            ..entry
        }));
        entries
    }

    fn add_group(
        &mut self,
        name: &str,
        versions: Versions,
        entries: Vec<Entry>,
    ) -> AvroResult<Vec<Object>> {
        let (mixed, daily): (Vec<_>, Vec<_>) = entries
            .into_iter()
            .partition(|entry| entry.day == TableFile::MIXED_DAYS);
        let mut manifests = vec![self.manifest(name, self.table.default_spec_id, &daily)?];
        if let Some(spec_id) = self
            .table
            .unpartitioned_spec()
            .filter(|_| !mixed.is_empty())
        {
            manifests.push(self.manifest(&format!("mixed-{name}"), spec_id, &mixed)?);
        }
        let (listed, objects) = manifests.into_iter().unzip();
        self.groups.0.push(Group { versions, listed });
        Ok(objects)
    }

    fn entry(&self, partition: i32, file: &TableFile) -> Entry {
        Entry {
            status: Status::Added,
            snapshot_id: self.id,
            sequence: self.sequence,
            url: self.locations.data_url(partition, file),
            day: file.day,
            rows: file.rows.cast_signed(),
            bytes: file.bytes.cast_signed(),
            statistics: Statistics::of_state(partition, file),
            first_row_id: None,
        }
    }

    fn manifest(
        &self,
        name: &str,
        spec_id: i32,
        entries: &[Entry],
    ) -> AvroResult<(Listed, Object)> {
        let table = self.table;
        let is_daily = spec_id == self.table.default_spec_id;
        let days = || entries.iter().map(|entry| entry.day);
        let [first, last] =
            [days().min(), days().max()].map(|day| Some(Binary(day?.to_le_bytes().to_vec())));
        let header = [
            ("schema", table.current_schema().to_string()),
            ("schema-id", table.current_schema_id.to_string()),
            (
                "partition-spec",
                if is_daily {
                    partition_fields()
                } else {
                    json!([])
                }
                .to_string(),
            ),
            ("partition-spec-id", spec_id.to_string()),
            ("format-version", table.format_version.to_string()),
            ("content", "data".to_owned()),
        ];
        let content = encode_manifest(entries, &header)?;
        let key = self.locations.avro(table, self.sequence, self.id, name);
        let statuses = [Status::Added, Status::Existing, Status::Deleted];
        let having = |status| entries.iter().filter(move |entry| entry.status == status);
        let live = entries.iter().filter(|e| e.status != Status::Deleted);
        let listed = Listed {
            url: self.locations.url(&key),
            bytes: content.len() as i64,
            spec_id,
            partitions: Some(Vec::from_iter(is_daily.then_some((
                false,
                Some(false),
                first,
                last,
            )))),
            sequence: self.sequence,
            min_sequence: live.map(|e| e.sequence).min().unwrap_or(self.sequence),
            snapshot_id: self.id,
            files: statuses.map(|status| having(status).count() as i64),
            rows: statuses.map(|status| having(status).map(|entry| entry.rows).sum()),
            first_row_id: None,
        };
        Ok((listed, (key, content)))
    }

    /// Returns the manifest list and the updates for the catalogue, or `None` if nothing changed.
    pub(super) fn finish(&self, now_ms: i64) -> AvroResult<Option<(Object, [Value; 2])>> {
        let table = self.table;
        let id = self.id;
        let mut list: Vec<_> = self.groups.listed().cloned().collect();
        if !self.is_repair && list.iter().all(|listed| listed.snapshot_id != id) {
            return Ok(None);
        }
        let key = self.locations.avro(table, self.sequence, id, "list");
        let mut snapshot = json!({
            "snapshot-id": id,
            "sequence-number": self.sequence,
            "timestamp-ms": now_ms.max(table.last_updated_ms),
            "manifest-list": self.locations.url(&key),
            "schema-id": table.current_schema_id,
            "summary": self.summary(&list),
        });
        let mut header = vec![
            ("snapshot-id", id.to_string()),
            ("sequence-number", self.sequence.to_string()),
            ("format-version", table.format_version.to_string()),
        ];
        header.extend(self.groups.header());
        if let Some(parent) = table.current() {
            snapshot["parent-snapshot-id"] = parent.snapshot_id.into();
            header.push(("parent-snapshot-id", parent.snapshot_id.to_string()));
        }
        if table.format_version >= 3 {
            let first = table.next_row_id.unwrap_or(0);
            let mut next = first;
            for listed in list.iter_mut().filter(|m| m.first_row_id.is_none()) {
                listed.first_row_id = Some(next);
                next += listed.live_rows();
            }
            snapshot["first-row-id"] = first.into();
            snapshot["added-rows"] = (next - first).into();
            header.push(("first-row-id", first.to_string()));
        }
        let updates = [
            json!({"action": "add-snapshot", "snapshot": snapshot}),
            json!({"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id}),
        ];
        Ok(Some(((key, encode_list(&list, &header)?), updates)))
    }

    fn summary(&self, list: &[Listed]) -> Value {
        let new = list.iter().filter(|listed| listed.snapshot_id == self.id);
        let sum = |count: fn(&Listed) -> i64| new.clone().map(count).sum::<i64>();
        let added = sum(|m| m.rows[0]);
        let deleted = sum(|m| m.rows[2]);
        let operation = match (added, deleted) {
            _ if self.is_repair => "overwrite",
            (_, 0) => "append",
            (0, _) => "delete",
            _ if added == deleted && !self.has_conversions => "replace",
            _ => "overwrite",
        };
        let files: i64 = list.iter().map(|m| m.files[0] + m.files[1]).sum();
        let rows: i64 = list.iter().map(Listed::live_rows).sum();
        json!({
            "operation": operation,
            "added-data-files": sum(|m| m.files[0]).to_string(),
            "deleted-data-files": sum(|m| m.files[2]).to_string(),
            "added-records": added.to_string(),
            "deleted-records": deleted.to_string(),
            "total-data-files": files.to_string(),
            "total-records": rows.to_string(),
            "total-delete-files": "0",
            "total-position-deletes": "0",
            "total-equality-deletes": "0",
        })
    }
}
