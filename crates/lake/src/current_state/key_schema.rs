//! Tells the schemas of keys apart in SQL. For compaction, the same key with another schema is another key.

use strandline_records::Record;
use strandline_schemas::json::for_each_field;
use strandline_schemas::{Frame, Part};

use super::syntax::Dialect;

/// `{"schema":` up to `,"payload":` in hex. Connect's JSON repeats the key's schema there, which changes with its type.
pub(super) const CARRIED: &str = "^7B22736368656D61223A7B.*?7D2C227061796C6F6164223A";
const REGISTERED: &str = "^00.{8}";
const INTEGER: &str = "(2D)?(3[0-9])+";
const BLANKS: &str = "(20|0[9AD])*";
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
        let [key, headers] = ["key", "headers"].map(|name| dialect.name(name));
        let bytes = newest.key.as_deref()?;
        let prefix = |pattern: &str| format!("regexp_extract(hex({key}), '{pattern}', 0)");
        let header = HEADERS.into_iter().find_map(|name| {
            Some((
                name,
                newest
                    .headers
                    .iter()
                    .rfind(|header| header.0 == name)?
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
                .filter(|text| text.starts_with(r#"{"schema":{"#))?;
            let end = r#"},"payload":"#;
            (prefix(CARRIED), &bytes[..text.find(end)? + end.len()])
        };
        Some(Self {
            is_former: format!("{of_row} <> '{}'", hex(schema)),
            of_row,
        })
    }
}

/// For JSON without a schema, returns the condition that a key has other fields or types than the `newest`.
pub(super) fn has_other_form(newest: &Record, dialect: Dialect) -> Option<String> {
    let text = str::from_utf8(newest.key.as_deref()?).ok()?;
    let function = dialect.either("regexp_matches", "regexp_like");
    let matches =
        |pattern: &str| format!("{function}(hex({}), '^{pattern}$')", dialect.name("key"));
    if text.parse::<i128>().is_ok() {
        return Some(matches(&format!("22{INTEGER}22")));
    }
    if serde_json::from_str::<String>(text).is_ok() {
        return Some(matches(INTEGER));
    }
    let mut fields = Vec::new();
    for_each_field(text, |name, value| {
        let value = match value.as_bytes().first() {
            // Java needs a stack frame for each repetition that it may take back.
            Some(b'"') => format!("22(5C..|[^25].|2[^2]|5[^C]){}22", dialect.either("*", "*+")),
            Some(b'-' | b'0'..=b'9') if value.contains(['.', 'e', 'E']) => {
                format!("{INTEGER}(2E|[46]5)(3[0-9]|[46]5|2[BD])+")
            }
            Some(b'-' | b'0'..=b'9') => INTEGER.to_owned(),
            _ => ".*".to_owned(),
        };
        let name = serde_json::Value::from(name).to_string();
        let [name, null] = [name.as_bytes(), b"null"].map(hex);
        fields.push(format!(
            "{BLANKS}{name}{BLANKS}3A{BLANKS}({value}|{null}){BLANKS}"
        ));
    })
    .ok()?;
    Some(format!(
        "NOT {}",
        matches(&format!("7B{}7D", fields.join("2C")))
    ))
}

fn hex(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02X}"))).concat()
}
