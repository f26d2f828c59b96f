//! Reads back what a file knows about its records, for when the log or the registry no longer does.

use std::sync::Arc;

use bytes::Bytes;
use parquet::errors::ParquetError;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::reader::RowIter;
use parquet::record::{Field, ListAccessor, Row, RowAccessor};
use parquet::schema::types::Type;
use strandline_env::yield_processor;
use strandline_records::Record;
use strandline_schemas::Part;
use strandline_types::Offset;

use crate::schema::Role;
use crate::schema::physical::schema_of;

/// A row with a key.
#[derive(Debug)]
pub(crate) struct KeyedRow {
    /// It has no value.
    pub(crate) record: Record,
    /// See [`Role::AfterFields`].
    pub(crate) after_fields: Option<Vec<String>>,
}

/// Returns the last row with a key. It prefers one that lists its fields.
pub(crate) fn last_keyed(content: Bytes) -> Result<Option<KeyedRow>, ParquetError> {
    let file = SerializedFileReader::new(content)?;
    let fixed = ["offset", "timestamp", "key", "headers"];
    let columns = projection(&file, &fixed, &[Role::AfterFields])?;
    let is_complete = |row: &Row| row.len() == fixed.len() || has_cells(row, fixed.len());
    let mut best = None;
    for at in (0..file.num_row_groups()).rev() {
        let (group, mut last) = (file.get_row_group(at)?, None);
        for row in RowIter::from_row_group(Some(columns.clone()), &*group)? {
            let row = row?;
            if row.get_bytes(2).is_ok() && Some(is_complete(&row)) >= last.as_ref().map(is_complete)
            {
                last = Some(row);
            }
        }
        if last.as_ref().is_some_and(is_complete) {
            best = last;
            break;
        }
        best = best.or(last);
        yield_processor();
    }
    best.as_ref().map(keyed_row).transpose()
}

/// Returns `true` if the columns hold anything of this part at one of the sorted `offsets`.
pub(crate) fn has_decoded(
    content: Bytes,
    part: Part,
    offsets: &[Offset],
) -> Result<bool, ParquetError> {
    let file = SerializedFileReader::new(content)?;
    let roles: &[_] = match part {
        Part::Key => &[Role::Key],
        Part::Value => &[Role::Field, Role::Value],
    };
    let columns = projection(&file, &["offset"], roles)?;
    for at in 0..file.num_row_groups() {
        let group = file.get_row_group(at)?;
        for row in RowIter::from_row_group(Some(columns.clone()), &*group)? {
            let row = row?;
            if offsets.binary_search(&row.get_long(0)?).is_ok() && has_cells(&row, 1) {
                return Ok(true);
            }
        }
        yield_processor();
    }
    Ok(false)
}

fn projection(
    file: &impl FileReader,
    fixed: &[&str],
    roles: &[Role],
) -> Result<Type, ParquetError> {
    let metadata = file.metadata().file_metadata();
    let (root, mut columns) = (metadata.schema(), schema_of(metadata)?.columns);
    columns.retain(|it| roles.contains(&it.role));
    let is_wanted = |it: &&Arc<Type>| {
        fixed.contains(&it.name()) || columns.iter().any(|column| column.name == it.name())
    };
    Type::group_type_builder(root.name())
        .with_fields(
            root.get_fields()
                .iter()
                .filter(is_wanted)
                .cloned()
                .collect(),
        )
        .build()
}

fn has_cells(row: &Row, start: usize) -> bool {
    row.get_column_iter()
        .skip(start)
        .any(|it| *it.1 != Field::Null)
}

fn keyed_row(row: &Row) -> Result<KeyedRow, ParquetError> {
    let bytes = |row: &Row, at| Some(Bytes::copy_from_slice(row.get_bytes(at).ok()?.data()));
    let (pairs, mut headers) = (row.get_list(3)?, Vec::new());
    for at in 0..pairs.len() {
        let pair = pairs.get_group(at)?;
        headers.push((pair.get_string(0)?.clone().into(), bytes(pair, 1)));
    }
    Ok(KeyedRow {
        record: Record {
            offset: row.get_long(0)?,
            timestamp: row.get_timestamp_micros(1)? / 1000,
            key: bytes(row, 2),
            value: None,
            headers,
        },
        after_fields: match row.get_column_iter().nth(4) {
            Some((_, Field::Str(text))) => serde_json::from_str(text).ok(),
            _ => None,
        },
    })
}
