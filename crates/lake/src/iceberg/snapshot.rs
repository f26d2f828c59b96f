//! Builds a snapshot, without any I/O. It has one Iceberg manifest for each Kafka partition.

use std::collections::{BTreeMap, HashSet};
use std::io;

use serde_json::{Value, json};
use strandline_tiering::{TableFile, TableState};

use super::locations::Locations;
use super::manifest::{Entry, Listed, Status, encode_list, encode_manifest};
use super::metadata::{TableMetadata, partition_fields};

/// The manifest of each partition, and the version of the state that it shows.
pub(super) type Manifests = BTreeMap<i32, (u64, Listed)>;

/// The key and the content of an object to write.
pub(super) type Object = (String, Vec<u8>);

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
}

impl<'a> NewSnapshot<'a> {
    /// Starts from the table's current `manifests`. `id` must be random and positive.
    pub(super) fn new(
        table: &'a TableMetadata,
        locations: &'a Locations,
        manifests: Manifests,
        id: i64,
    ) -> Self {
        Self {
            table,
            locations,
            id,
            sequence: table.last_sequence_number + 1,
            manifests,
            has_conversions: false,
        }
    }

    /// Replaces the `old` files of a partition with those of `state`. Returns the new manifest and
    /// the added files, or `None` if the table would not change.
    pub(super) fn replace<'s>(
        &mut self,
        partition: i32,
        state: &'s TableState,
        mut entries: Vec<Entry>,
    ) -> io::Result<Option<(Object, Vec<&'s TableFile>)>> {
        let url = |file| self.locations.data_url(partition, file);
        let wanted: HashSet<_> = state.files.iter().map(url).collect();
        let known: HashSet<_> = entries.iter().map(|entry| entry.url.clone()).collect();
        // Retired files wait for a snapshot with their version, even if no snapshot had them.
        let version = self.manifests.get(&partition).map_or(0, |(at, _)| *at);
        if wanted == known && state.retired.iter().all(|old| old.version <= version) {
            return Ok(None);
        }
        for entry in &mut entries {
            entry.status = Status::Existing;
            if !wanted.contains(&entry.url) {
                (entry.status, entry.snapshot_id) = (Status::Deleted, self.id);
            }
        }
        let added = state.files.iter().filter(|f| !known.contains(&url(f)));
        let added: Vec<_> = added.collect();
        entries.extend(added.iter().map(|file| self.entry(partition, file)));
        self.has_conversions |= added.iter().any(|file| file.merges == 0);
        let manifest = self.add_manifest(partition, state.version, &entries)?;
        Ok(Some((manifest, added)))
    }

    /// Gives a partition the manifest that it has in `parent` again, or none.
    pub(super) fn restore(&mut self, partition: i32, parent: &Manifests) {
        match parent.get(&partition) {
            Some(manifest) => self.manifests.insert(partition, manifest.clone()),
            None => self.manifests.remove(&partition),
        };
    }

    fn entry(&self, partition: i32, file: &TableFile) -> Entry {
        let bounds = |offset: i64, timestamp_ms: i64| {
            let (index, micros) = (partition.to_le_bytes(), timestamp_ms.saturating_mul(1000));
            [&index[..], &offset.to_le_bytes(), &micros.to_le_bytes()].map(<[u8]>::to_vec)
        };
        Entry {
            status: Status::Added,
            snapshot_id: self.id,
            sequence: self.sequence,
            url: self.locations.data_url(partition, file),
            day: file.day,
            rows: file.rows.cast_signed(),
            bytes: file.bytes.cast_signed(),
            bounds: [
                bounds(file.first_offset, file.min_timestamp),
                bounds(file.last_offset, file.max_timestamp),
            ],
            first_row_id: None,
        }
    }

    fn add_manifest(&mut self, index: i32, version: u64, entries: &[Entry]) -> io::Result<Object> {
        let table = self.table;
        let header = [
            ("schema", table.current_schema().to_string()),
            ("schema-id", table.current_schema_id.to_string()),
            ("partition-spec", partition_fields().to_string()),
            ("partition-spec-id", table.default_spec_id.to_string()),
            ("format-version", table.format_version.to_string()),
            ("content", "data".to_owned()),
        ];
        let content = encode_manifest(entries, &header)?;
        let name = format!("{index}-{version}");
        let key = self.locations.avro(table, self.sequence, self.id, &name);
        let statuses = [Status::Added, Status::Existing, Status::Deleted];
        let having = |status| entries.iter().filter(move |entry| entry.status == status);
        let live = entries.iter().filter(|e| e.status != Status::Deleted);
        let listed = Listed {
            url: self.locations.url(&key),
            bytes: content.len() as i64,
            spec_id: table.default_spec_id,
            sequence: self.sequence,
            min_sequence: live.map(|e| e.sequence).min().unwrap_or(self.sequence),
            snapshot_id: self.id,
            files: statuses.map(|status| having(status).count() as i64),
            rows: statuses.map(|status| having(status).map(|entry| entry.rows).sum()),
            first_row_id: None,
        };
        self.manifests.insert(index, (version, listed));
        Ok((key, content))
    }

    /// Returns the manifest list and the updates for the catalogue, or `None` if nothing changed.
    pub(super) fn finish(self, now_ms: i64) -> io::Result<Option<(Object, [Value; 2])>> {
        let (table, id) = (self.table, self.id);
        let mut list: Vec<_> = self.manifests.values().map(|(_, m)| m.clone()).collect();
        if list.iter().all(|listed| listed.snapshot_id != id) {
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
        Ok(Some(((key, encode_list(&list, &header)?), updates)))
    }

    fn summary(&self, list: &[Listed]) -> Value {
        let new = list.iter().filter(|listed| listed.snapshot_id == self.id);
        let sum = |count: fn(&Listed) -> i64| new.clone().map(count).sum::<i64>();
        let (added, deleted) = (sum(|m| m.rows[0]), sum(|m| m.rows[2]));
        let operation = match (added, deleted) {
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
