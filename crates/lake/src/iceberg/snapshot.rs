//! Builds a snapshot, without any I/O. It has one Iceberg manifest for each Kafka partition,
//! and a second one if the partition has files of mixed days.

use std::collections::{BTreeMap, HashMap};

use apache_avro::AvroResult;
use serde_json::{Value, json};
use strandline_tiering::{TableFile, TableState};

use super::avro::Binary;
use super::locations::Locations;
use super::manifest::{Entry, Listed, Status, encode_list, encode_manifest};
use super::metadata::{TableMetadata, partition_fields};
use super::statistics::Statistics;

/// The manifests of each partition, and the version of the state that they show.
pub(super) type Manifests = BTreeMap<i32, (u64, Vec<Listed>)>;

/// The key and the content of an object to write.
pub(super) type Object = (String, Vec<u8>);

/// What a snapshot needs to know about one partition.
#[derive(Debug)]
pub(super) struct Share<'s> {
    pub(super) partition: i32,
    pub(super) state: &'s TableState,
    /// The files in the parent snapshot, by their URLs.
    pub(super) entries: HashMap<String, Entry>,
    /// New statistics, by the ids of the files.
    pub(super) statistics: HashMap<u64, Statistics>,
    /// Whether the parent's manifests are missing or damaged.
    pub(super) is_damaged: bool,
}

/// A snapshot that is not committed yet.
#[derive(Debug)]
pub(super) struct NewSnapshot<'a> {
    table: &'a TableMetadata,
    locations: &'a Locations,
    id: i64,
    sequence: i64,
    manifests: Manifests,
    /// Whether an added file has rows that are new to the table.
    has_conversions: bool,
    /// Whether it must replace a snapshot that is damaged or that another writer has made.
    pub(super) is_repair: bool,
    has_format_2: bool,
}

impl<'a> NewSnapshot<'a> {
    /// Starts from the table's current `manifests`. `id` must be random and positive.
    pub(super) fn new(
        table: &'a TableMetadata,
        locations: &'a Locations,
        manifests: Manifests,
        id: i64,
        has_format_2: bool,
    ) -> Self {
        Self {
            table,
            locations,
            id,
            sequence: table.last_sequence_number + 1,
            manifests,
            has_conversions: false,
            is_repair: false,
            has_format_2,
        }
    }

    /// Gives a partition the files of its state. Returns the new manifests, or none if the table would not change.
    pub(super) fn replace(&mut self, mut share: Share<'_>) -> AvroResult<Vec<Object>> {
        let (partition, state, mut entries) = (share.partition, share.state, Vec::new());
        let (version, listed) = self.manifests.get(&partition).cloned().unwrap_or_default();
        // Retired files wait for a snapshot with their version, even if no snapshot had them.
        let is_stale = share.is_damaged
            || !share.statistics.is_empty()
            || state.retired.iter().any(|old| old.version > version)
            || self.has_format_2 && listed.iter().any(|it| it.partitions.is_none());
        for file in state.files.iter().filter(|it| !it.is_lost) {
            let known = share
                .entries
                .remove(&self.locations.data_url(partition, file));
            self.has_conversions |= known.is_none() && file.merges == 0;
            let mut entry = known.map_or_else(
                || self.entry(partition, file),
                |it| Entry {
                    status: Status::Existing,
                    ..it
                },
            );
            entry.statistics = share
                .statistics
                .remove(&file.id)
                .unwrap_or(entry.statistics);
            entries.push(entry);
        }
        entries.extend(share.entries.into_values().map(|it| Entry {
            status: Status::Deleted,
            snapshot_id: self.id,
            ..it
        }));
        if !is_stale && entries.iter().all(|it| it.status == Status::Existing) {
            return Ok(Vec::new());
        }
        self.is_repair |= share.is_damaged;
        let (mixed, daily): (Vec<_>, Vec<_>) = entries
            .into_iter()
            .partition(|it| it.day == TableFile::MIXED_DAYS);
        let name = format!("{partition}-{}", state.version);
        let mut manifests = vec![self.manifest(&name, self.table.default_spec_id, &daily)?];
        if let Some(spec_id) = self
            .table
            .unpartitioned_spec()
            .filter(|_| !mixed.is_empty())
        {
            manifests.push(self.manifest(&format!("mixed-{name}"), spec_id, &mixed)?);
        }
        let (listed, objects) = manifests.into_iter().unzip();
        self.manifests.insert(partition, (state.version, listed));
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
        let (table, is_daily) = (self.table, spec_id == self.table.default_spec_id);
        let days = || entries.iter().map(|it| it.day);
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
        let content = encode_manifest(entries, &header, self.has_format_2)?;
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
    pub(super) fn finish(self, now_ms: i64) -> AvroResult<Option<(Object, [Value; 2])>> {
        let (table, id) = (self.table, self.id);
        let mut list: Vec<_> = self
            .manifests
            .values()
            .flat_map(|(_, m)| m.clone())
            .collect();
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
        Ok(Some((
            (key, encode_list(&list, &header, self.has_format_2)?),
            updates,
        )))
    }

    fn summary(&self, list: &[Listed]) -> Value {
        let new = list.iter().filter(|listed| listed.snapshot_id == self.id);
        let sum = |count: fn(&Listed) -> i64| new.clone().map(count).sum::<i64>();
        let (added, deleted) = (sum(|m| m.rows[0]), sum(|m| m.rows[2]));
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
