//! Tells the schemas of keys apart in SQL. For compaction, the same key with another schema is another key.

use strandline_records::Record;
use strandline_schemas::{Frame, Part};

use super::syntax::Dialect;

/// `{"schema":` up to `,"payload":` in hex. Connect's JSON repeats the key's schema there, which changes with its type.
pub(super) const CARRIED: &str = "^7B22736368656D61223A7B.*?7D2C227061796C6F6164223A";
const REGISTERED: &str = "^00.{8}";
const HEADERS: [&str; 3] = [
    "__key_schema_id",
    "apicurio.key.globalId",
    "apicurio.key.contentId",
];

/// Expressions for the schema of a key.
pub(super) struct KeySchema {
    /// The row's schema or its id. It is empty if the row has it in another place than the newest key.
    pub(super) of_row: String,
    /// The condition that the newest key has another one.
    pub(super) is_former: String,
}

impl KeySchema {
    /// Returns `None` if the `newest` key neither names nor carries its schema.
    pub(super) fn of(newest: &Record, dialect: Dialect) -> Option<Self> {
        let ([key, headers], bytes) = (
            ["key", "headers"].map(|it| dialect.name(it)),
            newest.key.as_deref()?,
        );
        let prefix = |pattern: &str| format!("regexp_extract(hex({key}), '{pattern}', 0)");
        let header = HEADERS.into_iter().find_map(|name| {
            Some((
                name,
                newest
                    .headers
                    .iter()
                    .rfind(|it| it.0 == name)?
                    .1
                    .as_deref()?,
            ))
        });
        let (of_row, schema) = if let Some((name, id)) = header {
            let value = dialect.either(
                format!("[h.value FOR h IN {headers} IF h.key = '{name}'][-1]"),
                format!("try_element_at(filter({headers}, h -> h.key = '{name}'), -1).value"),
            );
            (format!("coalesce(hex({value}), '')"), id)
        } else if Frame::of(newest, Part::Key).is_some() {
            (prefix(REGISTERED), bytes.get(..5)?)
        } else {
            let text = str::from_utf8(bytes)
                .ok()
                .filter(|it| it.starts_with(r#"{"schema":{"#))?;
            let end = r#"},"payload":"#;
            (prefix(CARRIED), &bytes[..text.find(end)? + end.len()])
        };
        let hex = Vec::from_iter(schema.iter().map(|it| format!("{it:02X}"))).concat();
        Some(Self {
            is_former: format!("{of_row} <> '{hex}'"),
            of_row,
        })
    }
}
