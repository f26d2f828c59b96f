//! Lets tests and the fuzzer use the parsers of JSON values and of Iceberg's files.

use bytes::Bytes;

use crate::iceberg::manifest::{Listed, decode_list, decode_manifest};
use crate::json::{Cell, Splitter};
use crate::schema::{Kind, Schema};

/// Returns the URLs of the manifests in a manifest list, or `None` if it is invalid.
pub fn manifests_in(list: &[u8]) -> Option<Vec<String>> {
    Some(decode_list(list)?.into_iter().map(|m| m.url).collect())
}

/// Returns the URLs of the live data files in a manifest, or `None` if it is invalid.
pub fn files_in(manifest: &[u8]) -> Option<Vec<String>> {
    let entries = decode_manifest(manifest, &Listed::default())?;
    Some(entries.into_iter().map(|entry| entry.url).collect())
}

/// Splits each line of `data` into cells, as a conversion does. Panics if the table would drop a
/// value whose cells lack one of its fields, or differ from it.
pub fn split_json_lines(data: &[u8]) {
    let mut schema = Schema::default();
    for line in data.split(|byte| *byte == b'\n') {
        let value = Bytes::copy_from_slice(line);
        let mut first = Splitter::new(&schema.columns);
        first.split(&value);
        schema = schema.with(&first.new_fields).unwrap_or(schema);
        let mut splitter = Splitter::new(&schema.columns);
        // This parser rejects some valid values, such as very deep ones.
        let parsed = serde_json::from_slice::<serde_json::Map<_, _>>(line);
        let (true, Ok(mut fields)) = (splitter.split(&value), parsed) else {
            continue;
        };
        for (column, cell) in schema.columns.iter().zip(&splitter.cells) {
            let field = fields.remove(&column.field).unwrap_or_default();
            let is_same = match (cell, column.kind) {
                (None, _) => field.is_null(),
                (Some(Cell::Boolean(cell)), _) => field == *cell,
                // The parser reads -0 as a float.
                (Some(Cell::Long(cell)), _) => field == *cell || *cell == 0 && field == 0.0,
                // The parser does not round floats exactly.
                (Some(Cell::Double(cell)), _) => field
                    .as_f64()
                    .is_some_and(|number| (number - cell).abs() <= cell.abs() * 1e-9 + 1e-300),
                (Some(Cell::Text(cell)), Kind::String) => {
                    field.as_str().is_some_and(|text| cell == text)
                }
                (Some(Cell::Text(cell)), _) => {
                    serde_json::from_slice(cell).ok().as_ref() == Some(&field)
                }
            };
            assert!(is_same, "{field} became {cell:?}");
        }
        assert!(fields.values().all(|f| f.is_null()), "{fields:?} are lost");
    }
}
