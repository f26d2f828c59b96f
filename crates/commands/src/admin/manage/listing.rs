//! A command's result, as JSON and as text for people.

use serde_json::Value;
use strandline_text::printable;

use crate::admin::error::AdminError;
use crate::admin::options::ConnectOptions;
use crate::admin::session::output;
use crate::exit::Output;
use crate::table::align;

pub(crate) struct Listing {
    json: Value,
    paragraphs: Vec<String>,
    pub(crate) has_problems: bool,
}

impl Listing {
    pub(crate) fn new(json: Value) -> Self {
        Self {
            json,
            paragraphs: Vec::new(),
            has_problems: false,
        }
    }

    /// Returns a list of objects that is shown as one table.
    pub(crate) fn of_rows(rows: Vec<Value>, columns: &[&str]) -> Self {
        let paragraphs = vec![table(&rows, columns)];
        Self {
            paragraphs,
            ..Self::new(rows.into())
        }
    }

    pub(crate) fn line(mut self, line: &str) -> Self {
        self.paragraphs.push(printable::text(line.as_bytes()));
        self
    }

    /// Adds several lines as one paragraph.
    pub(crate) fn lines(mut self, lines: &[String]) -> Self {
        let lines = lines.iter().map(|line| printable::text(line.as_bytes()));
        self.paragraphs.push(Vec::from_iter(lines).join("\n"));
        self
    }

    /// Shows the objects in a field of the JSON, if there are any.
    pub(crate) fn table(mut self, field: &str, columns: &[&str]) -> Self {
        let rows = self.json[field].as_array().filter(|rows| !rows.is_empty());
        self.paragraphs
            .extend(rows.map(|rows| table(rows, columns)));
        self
    }

    /// Shows a table that is not part of the JSON, if it has rows.
    pub(crate) fn rows(mut self, rows: &[Value], columns: &[&str]) -> Self {
        self.paragraphs
            .extend((!rows.is_empty()).then(|| table(rows, columns)));
        self
    }

    /// Says whether a change was made. The JSON must be an object.
    pub(crate) fn outcome(mut self, is_dry_run: bool, done: &str) -> Self {
        self.json["dry_run"] = is_dry_run.into();
        match is_dry_run {
            true => self.line(&format!("dry run: would have {done}")),
            false => self.line(done),
        }
    }

    pub(crate) fn output(self, options: &ConnectOptions) -> Result<Output, AdminError> {
        output(
            options,
            &self.json,
            self.paragraphs.join("\n\n"),
            self.has_problems,
        )
    }
}

/// Sorts objects by the text of these fields.
pub(crate) fn sorted(mut rows: Vec<Value>, fields: &[&str]) -> Vec<Value> {
    rows.sort_by_cached_key(|row| Vec::from_iter(fields.iter().map(|field| cell(&row[field]))));
    rows
}

fn table(rows: &[Value], columns: &[&str]) -> String {
    let mut lines = vec![Vec::from_iter(
        columns.iter().map(|column| column.replace('_', " ")),
    )];
    lines.extend(
        rows.iter()
            .map(|row| columns.iter().map(|column| cell(&row[column])).collect()),
    );
    align(&lines)
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => printable::text(text.as_bytes()),
        Value::Array(all) => Vec::from_iter(all.iter().map(cell)).join(","),
        other => other.to_string(),
    }
}
