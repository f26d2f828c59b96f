//! Splits JSON objects into typed cells, and collects the fields that have no column yet.
//!
//! All input is untrusted. The parser does not recurse, and its memory does not grow with the
//! number of fields.

use std::borrow::Cow;
use std::collections::HashMap;
use std::fmt;

use bytes::Bytes;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::schema::{Column, Kind, MAX_COLUMNS};

/// A field with a longer name gets no column.
const MAX_NAME_BYTES: usize = 128;
/// A double holds all integers up to this size exactly.
const MAX_EXACT: u64 = 1 << 53;

/// The content of one column in one row.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Cell {
    Boolean(bool),
    Long(i64),
    Double(f64),
    Text(Bytes),
}

/// Parses the values of one schema.
#[derive(Debug)]
pub(crate) struct Splitter<'s> {
    columns: &'s [Column],
    positions: HashMap<&'s str, usize>,
    /// The cells of the last value, by column.
    pub(crate) cells: Vec<Option<Cell>>,
    is_present: Vec<bool>,
    /// The fields of all values so far that need a column, in the order of their appearance.
    pub(crate) new_fields: Vec<(String, Kind)>,
}

impl<'s> Splitter<'s> {
    pub(crate) fn new(columns: &'s [Column]) -> Self {
        let fields = columns.iter().map(|column| column.field.as_str());
        Self {
            columns,
            positions: fields.zip(0..).collect(),
            cells: vec![None; columns.len()],
            is_present: vec![false; columns.len()],
            new_fields: Vec::new(),
        }
    }

    /// Fills the cells from `value`. Returns `false` if they do not hold all of its content.
    pub(crate) fn split(&mut self, value: &Bytes) -> bool {
        self.cells.fill(None);
        self.is_present.fill(false);
        let (mut fits, mut next, mut unknown) = (true, 0, Vec::new());
        let is_object = for_each_field(value, |name, text| {
            // Producers usually keep the order of their fields.
            let is_next = self.columns.get(next).is_some_and(|c| c.field == name);
            let position = is_next.then_some(next);
            let Some(at) = position.or_else(|| self.positions.get(&*name).copied()) else {
                fits &= text == "null";
                if text != "null" && name.len() <= MAX_NAME_BYTES && unknown.len() <= MAX_COLUMNS {
                    unknown.push((name, kind_of(text)));
                }
                return;
            };
            next = at + 1;
            self.cells[at] = cell(self.columns[at].kind, text, value);
            let is_duplicate = std::mem::replace(&mut self.is_present[at], true);
            fits &= !is_duplicate && (self.cells[at].is_some() || text == "null");
        });
        if !is_object {
            self.cells.fill(None);
            return false;
        }
        if !unknown.is_empty() {
            self.note(unknown);
        }
        fits
    }

    fn note(&mut self, unknown: Vec<(Cow<'_, str>, Kind)>) {
        let before = self.new_fields.len();
        for (name, kind) in unknown {
            match self.new_fields.iter_mut().find(|(known, _)| *known == name) {
                Some((_, known @ Kind::Long)) if kind == Kind::Double => *known = kind,
                Some(_) => {}
                None => self.new_fields.push((name.into_owned(), kind)),
            }
            // One very wide value must not use up the columns.
            if self.columns.len() + self.new_fields.len() > MAX_COLUMNS {
                return self.new_fields.truncate(before);
            }
        }
    }
}

fn kind_of(text: &str) -> Kind {
    match text.as_bytes().first() {
        Some(b't' | b'f') => Kind::Boolean,
        Some(b'"') => Kind::String,
        Some(b'{' | b'[' | b'n') => Kind::Json,
        _ if text.bytes().all(|b| b.is_ascii_digit() || b == b'-') => Kind::Long,
        _ => Kind::Double,
    }
}

/// Returns `None` for null, and if `text` does not fit the column. `text` is a part of `value`.
fn cell(column: Kind, text: &str, value: &Bytes) -> Option<Cell> {
    let part = |text: &str| Cell::Text(value.slice_ref(text.as_bytes()));
    match (column, kind_of(text)) {
        (Kind::Json, _) => (text != "null").then(|| part(text)),
        (Kind::Boolean, Kind::Boolean) => Some(Cell::Boolean(text == "true")),
        (Kind::Long, Kind::Long) => text.parse().ok().map(Cell::Long),
        (Kind::Double, Kind::Long) => {
            let number: i64 = text.parse().ok()?;
            (number.unsigned_abs() <= MAX_EXACT).then_some(Cell::Double(number as f64))
        }
        (Kind::Double, Kind::Double) => {
            let number: f64 = text.parse().ok()?;
            number.is_finite().then_some(Cell::Double(number))
        }
        (Kind::String, Kind::String) if text.contains('\\') => {
            let unescaped: String = serde_json::from_str(text).ok()?;
            Some(Cell::Text(unescaped.into()))
        }
        (Kind::String, Kind::String) => text.get(1..text.len() - 1).map(part),
        _ => None,
    }
}

/// Calls `visit` with the name and the text of each field. Returns `false` unless `value` is
/// exactly one valid object.
fn for_each_field<'v>(value: &'v [u8], visit: impl FnMut(Cow<'v, str>, &'v str)) -> bool {
    let Ok(text) = std::str::from_utf8(value) else {
        return false;
    };
    let mut parser = serde_json::Deserializer::from_str(text);
    parser.deserialize_map(Fields(visit)).is_ok() && parser.end().is_ok()
}

struct Fields<F>(F);

#[derive(Deserialize)]
struct Name<'v>(#[serde(borrow)] Cow<'v, str>);

impl<'v, F: FnMut(Cow<'v, str>, &'v str)> Visitor<'v> for Fields<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'v>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some((Name(name), text)) = map.next_entry::<Name<'v>, &'v RawValue>()? {
            (self.0)(name, text.get());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::Schema;

    fn schema_of(values: &[&str]) -> Schema {
        let mut splitter = Splitter::new(&[]);
        for value in values {
            splitter.split(&Bytes::copy_from_slice(value.as_bytes()));
        }
        let schema = Schema::default().with(&splitter.new_fields);
        schema.unwrap_or_default()
    }

    #[test]
    fn first_values_decide_the_types() {
        let schema = schema_of(&[
            r#"{"a":1,"b":1,"c":null,"d":"x","e":[1],"f":true}"#,
            r#"{"b":0.5,"d":1}"#,
            r#"{"truncated":1,"#,
        ]);
        let kinds: Vec<_> = schema.columns.iter().map(|column| column.kind).collect();
        use Kind::{Boolean, Double, Json, Long, String};
        assert_eq!(kinds, [Long, Double, String, Json, Boolean]);
    }

    #[test]
    fn value_fits_only_if_the_cells_lose_nothing() {
        let schema = schema_of(&[r#"{"n":1,"x":0.5,"s":"","j":{}}"#]);
        let mut splitter = Splitter::new(&schema.columns);
        let mut fits = |value: &str| splitter.split(&Bytes::copy_from_slice(value.as_bytes()));
        let deep = format!(r#"{{"j":{}{}}}"#, "[".repeat(100_000), "]".repeat(100_000));
        for good in [r#" {"x":3, "n":null, "s":"\u00e4", "other":null} "#, &deep] {
            assert!(fits(good), "{good:.40}");
        }
        for bad in [
            r#"{"n":1,"n":2}"#,
            r#"{"n":null,"n":2}"#,
            r#"{"n":1.5}"#,
            r#"{"n":9223372036854775808}"#,
            r#"{"x":9007199254740993}"#,
            r#"{"x":1e999}"#,
            r#"{"s":1}"#,
            r#"{"s":"\ud800"}"#,
            r#"{"n":1}{"n":1}"#,
            "[1]",
            "",
        ] {
            assert!(!fits(bad), "{bad}");
        }
    }

    #[test]
    fn very_wide_value_adds_no_column() {
        let fields: Vec<_> = (0..2000).map(|n| format!(r#""f{n}":1"#)).collect();
        let wide = format!("{{{}}}", fields.join(","));
        assert_eq!(schema_of(&[&wide, r#"{"a":1}"#]).columns.len(), 1);
    }
}
