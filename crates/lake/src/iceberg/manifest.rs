//! Iceberg's manifests, which list data files, and its manifest lists.
//!
//! Both format versions use the same layout. Readers of version 2 ignore the row ids.
//! Those of table format 1 have neither column statistics nor partition summaries.

use apache_avro::AvroResult;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strandline_tiering::TableFile;

use super::avro::{Binary, field, optional, read_file, record, write_file};
use super::statistics::Statistics;

/// Whether a partition field has nulls and NaNs, and its bounds.
pub(super) type Summary = (bool, Option<bool>, Option<Binary>, Option<Binary>);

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
    pub(super) statistics: Statistics,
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
    pub(super) partitions: Option<Vec<Summary>>,
    pub(super) first_row_id: Option<i64>,
}

impl Listed {
    pub(super) fn live_rows(&self) -> i64 {
        self.rows[0] + self.rows[1]
    }
}

#[derive(Deserialize)]
#[serde(rename = "r2")]
struct StoredFile {
    file_path: String,
    partition: StoredPartition,
    record_count: i64,
    file_size_in_bytes: i64,
    lower_bounds: Option<Vec<(i32, Binary)>>,
    upper_bounds: Option<Vec<(i32, Binary)>>,
    first_row_id: Option<i64>,
    column_sizes: Option<Vec<(i32, i64)>>,
    value_counts: Option<Vec<(i32, i64)>>,
    null_value_counts: Option<Vec<(i32, i64)>>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "r102")]
struct StoredPartition {
    timestamp_day: Option<i32>,
}

/// The partition of a file with mixed days.
#[derive(Serialize)]
#[serde(rename = "r102")]
struct Unpartitioned {}

#[derive(Serialize)]
#[serde(untagged)]
enum WrittenPartition {
    Mixed(Unpartitioned),
    Day(StoredPartition),
}

#[derive(Deserialize)]
#[serde(rename = "manifest_file")]
struct StoredManifest {
    manifest_path: String,
    manifest_length: i64,
    partition_spec_id: i32,
    sequence_number: i64,
    min_sequence_number: i64,
    added_snapshot_id: i64,
    added_files_count: i32,
    existing_files_count: i32,
    deleted_files_count: i32,
    added_rows_count: i64,
    existing_rows_count: i64,
    deleted_rows_count: i64,
    first_row_id: Option<i64>,
    partitions: Option<Vec<Summary>>,
}

/// Either all entries have mixed days, or none.
pub(super) fn encode_manifest(entries: &[Entry], header: &[(&str, String)]) -> AvroResult<Vec<u8>> {
    let is_mixed = entries
        .first()
        .is_some_and(|entry| entry.day == TableFile::MIXED_DAYS);
    let records = entries.iter().map(|entry| {
        let Statistics {
            sizes,
            values,
            nulls,
            lower,
            upper,
        } = &entry.statistics;
        let day = if is_mixed {
            WrittenPartition::Mixed(Unpartitioned {})
        } else {
            WrittenPartition::Day(StoredPartition {
                timestamp_day: Some(entry.day),
            })
        };
        let url = &entry.url;
        let lower = Some(lower);
        let upper = Some(upper);
        let row = entry.first_row_id;
        let file = (
            0,
            url,
            "PARQUET",
            day,
            entry.rows,
            entry.bytes,
            lower,
            upper,
            row,
            Some(sizes),
            Some(values),
            Some(nulls),
            Some(&nulls[..0]),
        );
        (
            entry.status as i32,
            Some(entry.snapshot_id),
            Some(entry.sequence),
            Some(entry.sequence),
            file,
        )
    });
    write_file(&manifest_schema(is_mixed), records, header)
}

/// A manifest entry's Avro fields: status, snapshot id, data and file sequence numbers, and file.
type StoredEntry = (i32, Option<i64>, Option<i64>, Option<i64>, StoredFile);

/// Returns the files that are not deleted, with their inherited row ids.
pub(crate) fn decode_manifest(file: &[u8], listed: &Listed) -> Option<Vec<Entry>> {
    let mut entries = read_file::<StoredEntry>(file)?
        .into_iter()
        .map(|(status, snapshot_id, _, sequence, file)| {
            decode_entry(status, snapshot_id, sequence, file)
        })
        .collect::<Option<Vec<_>>>()?;
    entries.retain(|entry| entry.status != Status::Deleted);
    let mut next_row_id = listed.first_row_id;
    for entry in entries.iter_mut().filter(|e| e.first_row_id.is_none()) {
        entry.first_row_id = next_row_id;
        next_row_id = next_row_id.map(|id| id.saturating_add(entry.rows));
    }
    Some(entries)
}

fn decode_entry(
    status: i32,
    snapshot_id: Option<i64>,
    sequence: Option<i64>,
    file: StoredFile,
) -> Option<Entry> {
    let [sizes, values, nulls] = [file.column_sizes, file.value_counts, file.null_value_counts]
        .map(Option::unwrap_or_default);
    Some(Entry {
        status: *[Status::Existing, Status::Added, Status::Deleted]
            .get(usize::try_from(status).ok()?)?,
        snapshot_id: snapshot_id?,
        sequence: sequence?,
        url: file.file_path,
        day: file
            .partition
            .timestamp_day
            .unwrap_or(TableFile::MIXED_DAYS),
        rows: file.record_count,
        bytes: file.file_size_in_bytes,
        statistics: Statistics {
            sizes,
            values,
            nulls,
            lower: file.lower_bounds?,
            upper: file.upper_bounds?,
        },
        first_row_id: file.first_row_id,
    })
}

fn manifest_schema(is_mixed: bool) -> Value {
    let map = |key: i32, value: i32, kind: &str| {
        let pair = [field(key, "key", "int"), field(value, "value", kind)];
        let items = record(&format!("k{key}_v{value}"), &pair);
        json!({"type": "array", "logicalType": "map", "items": items})
    };
    let date = json!({"type": "int", "logicalType": "date"});
    let partition = record(
        "r102",
        (!is_mixed)
            .then(|| optional(1000, "timestamp_day", date))
            .as_slice(),
    );
    let file = [
        field(134, "content", "int"),
        field(100, "file_path", "string"),
        field(101, "file_format", "string"),
        field(102, "partition", partition),
        field(103, "record_count", "long"),
        field(104, "file_size_in_bytes", "long"),
        optional(125, "lower_bounds", map(126, 127, "bytes")),
        optional(128, "upper_bounds", map(129, 130, "bytes")),
        optional(142, "first_row_id", "long"),
        optional(108, "column_sizes", map(117, 118, "long")),
        optional(109, "value_counts", map(119, 120, "long")),
        optional(110, "null_value_counts", map(121, 122, "long")),
        optional(137, "nan_value_counts", map(138, 139, "long")),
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

pub(super) fn encode_list(list: &[Listed], header: &[(&str, String)]) -> AvroResult<Vec<u8>> {
    let records = list.iter().map(|manifest| {
        let url = &manifest.url;
        let [a, b, c] = manifest.files.map(|count| count as i32);
        let [d, e, f] = manifest.rows;
        let Listed {
            bytes,
            spec_id: spec,
            sequence: at,
            min_sequence: min,
            snapshot_id: id,
            first_row_id: row,
            ..
        } = *manifest;
        (
            url,
            bytes,
            spec,
            0,
            at,
            min,
            id,
            a,
            b,
            c,
            d,
            e,
            f,
            row,
            &manifest.partitions,
        )
    });
    write_file(&list_schema(), records, header)
}

fn list_schema() -> Value {
    let summary = [
        field(509, "contains_null", "boolean"),
        optional(518, "contains_nan", "boolean"),
        optional(510, "lower_bound", "bytes"),
        optional(511, "upper_bound", "bytes"),
    ];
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
        optional(
            507,
            "partitions",
            json!({"type": "array", "element-id": 508, "items": record("r508", &summary)}),
        ),
    ];
    record("manifest_file", &fields)
}

pub(crate) fn decode_list(file: &[u8]) -> Option<Vec<Listed>> {
    let listed = |stored: StoredManifest| Listed {
        url: stored.manifest_path,
        bytes: stored.manifest_length,
        spec_id: stored.partition_spec_id,
        sequence: stored.sequence_number,
        min_sequence: stored.min_sequence_number,
        snapshot_id: stored.added_snapshot_id,
        files: [
            stored.added_files_count,
            stored.existing_files_count,
            stored.deleted_files_count,
        ]
        .map(i64::from),
        rows: [
            stored.added_rows_count,
            stored.existing_rows_count,
            stored.deleted_rows_count,
        ],
        partitions: stored.partitions,
        first_row_id: stored.first_row_id,
    };
    Some(read_file(file)?.into_iter().map(listed).collect())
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
            partitions: Some(vec![(false, None, Some(Binary(vec![1])), None)]),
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
            statistics: Statistics {
                sizes: vec![(1, 2)],
                ..Statistics::of_state(1, &TableFile::default())
            },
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
