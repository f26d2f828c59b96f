//! Reads back what a file knows about its records, for when the log or the registry no longer does.

use std::iter::zip;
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

const ROWS_PER_YIELD: usize = 1024;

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
        let group = file.get_row_group(at)?;
        let mut last = None;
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

/// Returns how many rows of `old` are in `new` with all their values, and how many rows `old` has.
pub(crate) fn repeats(old: Bytes, new: Bytes) -> Result<(u64, u64), ParquetError> {
    let old = SerializedFileReader::new(old)?;
    let new = SerializedFileReader::new(new)?;
    let rows = old.metadata().file_metadata().num_rows().unsigned_abs();
    let (kept, _) = compare(old.get_row_iter(None)?, new.get_row_iter(None)?)?;
    Ok((kept, rows))
}

/// Returns `true` if the columns hold anything of this part at one of the sorted `offsets`.
pub(crate) fn has_decoded(
    content: Bytes,
    part: Part,
    offsets: &[Offset],
) -> Result<bool, ParquetError> {
    let file = SerializedFileReader::new(content)?;
    let columns = projection(&file, &["offset"], roles(part))?;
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

/// Returns `true` if a row of `new` lacks or changes a value that `old` has for these parts of the same record.
pub(crate) fn contradicts(old: Bytes, new: Bytes, parts: &[Part]) -> Result<bool, ParquetError> {
    let roles = Vec::from_iter(parts.iter().flat_map(|part| roles(*part)).copied());
    let rows = |content: Bytes| {
        let file = SerializedFileReader::new(content)?;
        let columns = projection(&file, &["offset"], &roles)?;
        RowIter::from_file_into(Box::new(file)).project(Some(columns))
    };
    Ok(compare(rows(old)?, rows(new)?)?.1)
}

/// Compares the rows with the same offset, up to the first difference. Returns the number of kept rows, and whether there is a difference.
fn compare(mut old: RowIter<'_>, mut new: RowIter<'_>) -> Result<(u64, bool), ParquetError> {
    let offset = |row: &Row| match row.get_column_iter().find(|cell| cell.0 == "offset") {
        Some((_, Field::Long(offset))) => Ok(*offset),
        _ => Err(ParquetError::General("a row has no offset".to_owned())),
    };
    let mut before = old.next().transpose()?;
    let mut after = new.next().transpose()?;
    let mut count = 0_usize;
    let mut kept = 0;
    while let Some(old_row) = &before
        && let Some(new_row) = &after
    {
        let order = offset(old_row)?.cmp(&offset(new_row)?);
        if order.is_eq() && !keeps_row(old_row, new_row) {
            return Ok((kept, true));
        }
        kept += u64::from(order.is_eq());
        if order.is_le() {
            before = old.next().transpose()?;
        } else {
            after = new.next().transpose()?;
        }
        count += 1;
        if count.is_multiple_of(ROWS_PER_YIELD) {
            yield_processor();
        }
    }
    Ok((kept, false))
}

/// Later columns follow the earlier ones, so one pass finds them all.
fn keeps_row(old: &Row, new: &Row) -> bool {
    let mut cells = new.get_column_iter();
    old.get_column_iter()
        .filter(|cell| *cell.1 != Field::Null)
        .all(|(name, old)| {
            cells
                .find(|cell| cell.0 == name)
                .is_some_and(|cell| keeps(old, cell.1))
        })
}

fn keeps(old: &Field, new: &Field) -> bool {
    match (old, new) {
        (Field::Null, _) => true,
        (Field::Group(old), Field::Group(new)) => keeps_row(old, new),
        (Field::ListInternal(old), Field::ListInternal(new)) => {
            old.len() == new.len() && zip(old.elements(), new.elements()).all(|(a, b)| keeps(a, b))
        }
        (Field::MapInternal(old), Field::MapInternal(new)) => {
            old.len() == new.len()
                && zip(old.entries(), new.entries()).all(|(a, b)| a.0 == b.0 && keeps(&a.1, &b.1))
        }
        (Field::Double(old), Field::Double(new)) => old.to_bits() == new.to_bits(),
        _ => old == new,
    }
}

fn roles(part: Part) -> &'static [Role] {
    match part {
        Part::Key => &[Role::Key],
        Part::Value => &[Role::Field, Role::Value],
    }
}

fn projection(
    file: &impl FileReader,
    fixed: &[&str],
    roles: &[Role],
) -> Result<Type, ParquetError> {
    let metadata = file.metadata().file_metadata();
    let root = metadata.schema();
    let mut columns = schema_of(metadata)?.columns;
    columns.retain(|column| roles.contains(&column.role));
    let is_wanted = |field: &&Arc<Type>| {
        fixed.contains(&field.name()) || columns.iter().any(|column| column.name == field.name())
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
        .any(|cell| *cell.1 != Field::Null)
}

fn keyed_row(row: &Row) -> Result<KeyedRow, ParquetError> {
    let bytes = |row: &Row, at| Some(Bytes::copy_from_slice(row.get_bytes(at).ok()?.data()));
    let pairs = row.get_list(3)?;
    let mut headers = Vec::new();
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
