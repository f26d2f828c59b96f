//! Iceberg's manifests, which list data files, and its manifest lists.
//!
//! Both format versions use the same layout. Readers of version 2 ignore the row ids.

use std::io;

use serde_json::{Value, json};

use super::avro::{Reader, Writer, field, optional, read_file, record};

/// Field ids of the columns with bounds: the partition, the offset and the timestamp.
const BOUNDED: [i64; 3] = [1, 2, 3];

/// What a snapshot has done to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    Existing = 0,
    Added = 1,
    Deleted = 2,
}

/// A data file in a manifest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(super) status: Status,
    /// The snapshot that added the file, or that deleted it.
    pub(super) snapshot_id: i64,
    /// The sequence number of the snapshot that added the file.
    pub(super) sequence: i64,
    pub(crate) url: String,
    pub(super) day: i32,
    pub(super) rows: i64,
    pub(super) bytes: i64,
    /// The encoded lower and upper bounds of the [`BOUNDED`] columns.
    pub(super) bounds: [[Vec<u8>; 3]; 2],
    /// `None` if the file inherits it from the manifest.
    pub(super) first_row_id: Option<i64>,
}

/// A manifest in a manifest list.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Listed {
    pub(crate) url: String,
    pub(super) bytes: i64,
    pub(super) spec_id: i32,
    pub(super) sequence: i64,
    pub(super) min_sequence: i64,
    pub(super) snapshot_id: i64,
    /// The added, existing and deleted files.
    pub(super) files: [i64; 3],
    /// The rows of these files.
    pub(super) rows: [i64; 3],
    pub(super) first_row_id: Option<i64>,
}

impl Listed {
    pub(super) fn live_rows(&self) -> i64 {
        self.rows[0] + self.rows[1]
    }
}

pub(super) fn encode_manifest(entries: &[Entry], header: &[(&str, String)]) -> io::Result<Vec<u8>> {
    let mut w = Writer::default();
    for entry in entries {
        let sequence = Some(entry.sequence);
        w.long(entry.status as i64)
            .optional(Some(entry.snapshot_id));
        w.optional(sequence).optional(sequence);
        w.long(0).bytes(&entry.url).bytes("PARQUET");
        w.optional(Some(entry.day.into()));
        w.long(entry.rows).long(entry.bytes);
        for bounds in &entry.bounds {
            w.long(1).long(BOUNDED.len() as i64);
            for (id, bound) in BOUNDED.iter().zip(bounds) {
                w.long(*id).bytes(bound);
            }
            w.long(0);
        }
        w.optional(entry.first_row_id);
    }
    w.into_file(&manifest_schema(), entries.len(), header)
}

/// Returns the files that are not deleted, with their inherited row ids.
pub(crate) fn decode_manifest(file: &[u8], listed: &Listed) -> Option<Vec<Entry>> {
    let mut entries = read_file(file, decode_entry)?;
    entries.retain(|entry| entry.status != Status::Deleted);
    let mut next_row_id = listed.first_row_id;
    for entry in entries.iter_mut().filter(|e| e.first_row_id.is_none()) {
        entry.first_row_id = next_row_id;
        next_row_id = next_row_id.map(|id| id.saturating_add(entry.rows));
    }
    Some(entries)
}

fn decode_entry(r: &mut Reader<'_>) -> Option<Entry> {
    let bounds = |r: &mut Reader<'_>| {
        r.expect_long(1)?.expect_long(BOUNDED.len() as i64)?;
        let mut bound = |at: usize| Some(r.expect_long(BOUNDED[at])?.bytes()?.to_vec());
        let bounds = [bound(0)?, bound(1)?, bound(2)?];
        r.expect_long(0).map(|_| bounds)
    };
    let statuses = [Status::Existing, Status::Added, Status::Deleted];
    Some(Entry {
        status: *statuses.get(r.long::<usize>()?)?,
        snapshot_id: r.optional()??,
        sequence: r.optional().and(r.optional())??,
        url: r.expect_long(0)?.text()?,
        day: r.bytes().and(r.optional())??.try_into().ok()?,
        rows: r.long()?,
        bytes: r.long()?,
        bounds: [bounds(r)?, bounds(r)?],
        first_row_id: r.optional()?,
    })
}

fn manifest_schema() -> Value {
    let map = |key: i32, value: i32| {
        let pair = [field(key, "key", "int"), field(value, "value", "bytes")];
        let items = record(&format!("k{key}_v{value}"), &pair);
        json!({"type": "array", "logicalType": "map", "items": items})
    };
    let date = json!({"type": "int", "logicalType": "date"});
    let partition = record("r102", &[optional(1000, "timestamp_day", date)]);
    let file = [
        field(134, "content", "int"),
        field(100, "file_path", "string"),
        field(101, "file_format", "string"),
        field(102, "partition", partition),
        field(103, "record_count", "long"),
        field(104, "file_size_in_bytes", "long"),
        optional(125, "lower_bounds", map(126, 127)),
        optional(128, "upper_bounds", map(129, 130)),
        optional(142, "first_row_id", "long"),
    ];
    let entry = [
        field(0, "status", "int"),
        optional(1, "snapshot_id", "long"),
        optional(3, "sequence_number", "long"),
        optional(4, "file_sequence_number", "long"),
        field(2, "data_file", record("r2", &file)),
    ];
    record("manifest_entry", &entry)
}

pub(super) fn encode_list(list: &[Listed], header: &[(&str, String)]) -> io::Result<Vec<u8>> {
    let mut w = Writer::default();
    for listed in list {
        w.bytes(&listed.url).long(listed.bytes);
        w.long(listed.spec_id).long(0).long(listed.sequence);
        w.long(listed.min_sequence).long(listed.snapshot_id);
        for count in listed.files.iter().chain(&listed.rows) {
            w.long(*count);
        }
        w.optional(listed.first_row_id);
    }
    let fields = [
        field(500, "manifest_path", "string"),
        field(501, "manifest_length", "long"),
        field(502, "partition_spec_id", "int"),
        field(517, "content", "int"),
        field(515, "sequence_number", "long"),
        field(516, "min_sequence_number", "long"),
        field(503, "added_snapshot_id", "long"),
        field(504, "added_files_count", "int"),
        field(505, "existing_files_count", "int"),
        field(506, "deleted_files_count", "int"),
        field(512, "added_rows_count", "long"),
        field(513, "existing_rows_count", "long"),
        field(514, "deleted_rows_count", "long"),
        optional(520, "first_row_id", "long"),
    ];
    w.into_file(&record("manifest_file", &fields), list.len(), header)
}

pub(crate) fn decode_list(file: &[u8]) -> Option<Vec<Listed>> {
    read_file(file, |r| {
        Some(Listed {
            url: r.text()?,
            bytes: r.long()?,
            spec_id: r.long()?,
            sequence: r.expect_long(0)?.long()?,
            min_sequence: r.long()?,
            snapshot_id: r.long()?,
            files: [r.long()?, r.long()?, r.long()?],
            rows: [r.long()?, r.long()?, r.long()?],
            first_row_id: r.optional()?,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn live_files_inherit_row_ids_and_truncated_files_are_rejected() {
        let listed = Listed {
            url: "m".into(),
            bytes: 1,
            spec_id: 0,
            sequence: 3,
            min_sequence: 2,
            snapshot_id: 4,
            files: [5, 6, 7],
            rows: [8, 9, 10],
            first_row_id: Some(100),
        };
        let list = vec![listed.clone()];
        assert_eq!(decode_list(&encode_list(&list, &[]).unwrap()), Some(list));
        let entry = |status, first_row_id| Entry {
            status,
            snapshot_id: 1,
            sequence: 2,
            url: "f".into(),
            day: -1,
            rows: 10,
            bytes: 3,
            bounds: [[vec![1], vec![2], vec![]], [vec![3], vec![4], vec![5]]],
            first_row_id,
        };
        use Status::{Added, Deleted, Existing};
        let written = [
            (Added, None),
            (Deleted, None),
            (Existing, Some(7)),
            (Added, None),
        ];
        let written = written.map(|(status, id)| entry(status, id));
        let file = encode_manifest(&written, &[("a", "b".into())]).unwrap();
        let read = [(Added, 100), (Existing, 7), (Added, 110)];
        let read = read.map(|(status, id)| entry(status, Some(id)));
        assert_eq!(decode_manifest(&file, &listed).unwrap(), read);
        assert_eq!(decode_manifest(&file[..file.len() - 1], &listed), None);
    }
}
