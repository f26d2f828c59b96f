//! The format strings of `consume`, with the common fields of kcat and rpk.

use std::borrow::Cow;
use std::io::{self, Write};
use std::str::FromStr;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use chrono::{DateTime, SecondsFormat};
use strandline_records::Record;

use crate::printable;

/// Says how to print a record.
#[derive(Debug, Clone)]
pub struct Template(Vec<Part>);

#[derive(Debug, Clone, Copy)]
enum Part {
    Byte(u8),
    Topic,
    Partition,
    Offset,
    Timestamp,
    Time,
    Key(Form),
    Value(Form),
    Headers,
    HeaderCount,
}

#[derive(Debug, Clone, Copy)]
enum Form {
    Plain,
    Length,
    Hex,
    Base64,
}

impl Template {
    /// Returns whether it shows the key, and whether it shows the value.
    pub fn shows(&self) -> [bool; 2] {
        [
            self.0.iter().any(|part| matches!(part, Part::Key(_))),
            self.0.iter().any(|part| matches!(part, Part::Value(_))),
        ]
    }

    /// Prints the value on a line, and with a separator also the key.
    pub fn line(key_separator: Option<&str>) -> Self {
        let mut parts = Vec::from_iter(key_separator.map(|_| Part::Key(Form::Plain)));
        parts.extend(key_separator.unwrap_or_default().bytes().map(Part::Byte));
        parts.extend([Part::Value(Form::Plain), Part::Byte(b'\n')]);
        Self(parts)
    }

    /// Starts each record with its topic and a tab.
    pub fn with_topic(mut self) -> Self {
        self.0.splice(..0, [Part::Topic, Part::Byte(b'\t')]);
        self
    }

    /// Prints a record. For a terminal, it escapes the record's control characters.
    pub fn write(
        &self,
        out: &mut impl Write,
        topic: &str,
        partition: i32,
        record: &Record,
        is_terminal: bool,
    ) -> io::Result<()> {
        let shown = |form: Form, bytes| form.apply(bytes, is_terminal);
        self.0.iter().try_for_each(|part| match *part {
            Part::Byte(byte) => out.write_all(&[byte]),
            Part::Topic => write!(out, "{topic}"),
            Part::Partition => write!(out, "{partition}"),
            Part::Offset => write!(out, "{}", record.offset),
            Part::Timestamp => write!(out, "{}", record.timestamp),
            Part::Time => match DateTime::from_timestamp_millis(record.timestamp)
                .filter(|_| record.timestamp >= 0)
            {
                Some(time) => write!(out, "{}", time.to_rfc3339_opts(SecondsFormat::Millis, true)),
                None => write!(out, "{}", record.timestamp),
            },
            Part::Key(form) => out.write_all(&shown(form, record.key.as_deref())),
            Part::Value(form) => out.write_all(&shown(form, record.value.as_deref())),
            Part::HeaderCount => write!(out, "{}", record.headers.len()),
            Part::Headers => {
                let pairs = record
                    .headers
                    .iter()
                    .map(|(name, value)| [name, value.as_deref().unwrap_or(b"NULL")].join(&b'='));
                out.write_all(
                    &Form::Plain.apply(Some(&Vec::from_iter(pairs).join(&b',')), is_terminal),
                )
            }
        })
    }
}

impl Form {
    fn apply(self, field: Option<&[u8]>, is_terminal: bool) -> Cow<'_, [u8]> {
        let bytes = field.unwrap_or_default();
        let text = match self {
            Self::Plain if !is_terminal => return bytes.into(),
            Self::Plain => printable::text(bytes),
            Self::Length => field.map_or(-1, |bytes| bytes.len() as i64).to_string(),
            Self::Hex => bytes.iter().map(|byte| format!("{byte:02x}")).collect(),
            Self::Base64 => BASE64_STANDARD.encode(bytes),
        };
        text.into_bytes().into()
    }
}

impl FromStr for Template {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut rest = text.as_bytes();
        while let [first, after @ ..] = rest {
            let found = match first {
                b'%' => field(after),
                b'\\' => escape(after),
                _ => Some((Part::Byte(*first), 0)),
            };
            let (part, length) = found.ok_or_else(|| {
                format!(
                    "'{:.12}' does not start with a known field or escape",
                    printable::text(rest)
                )
            })?;
            parts.push(part);
            rest = &after[length..];
        }
        match parts.iter().all(|part| matches!(part, Part::Byte(_))) {
            true => Err("must have a field such as %v; for JSON, use --json".to_owned()),
            false => Ok(Self(parts)),
        }
    }
}

/// Returns the field after a `%`, and its length.
fn field(text: &[u8]) -> Option<(Part, usize)> {
    let length = match text {
        [byte @ (b'%' | b'{' | b'}'), ..] => return Some((Part::Byte(*byte), 1)),
        [_, b'{', ..] => text.iter().position(|byte| *byte == b'}')? + 1,
        _ => 1,
    };
    let part = match text.get(..length)? {
        b"t" => Part::Topic,
        b"p" => Part::Partition,
        b"o" => Part::Offset,
        b"T" | b"d" => Part::Timestamp,
        b"T{iso}" | b"d{iso}" => Part::Time,
        b"k" => Part::Key(Form::Plain),
        b"K" => Part::Key(Form::Length),
        b"k{hex}" => Part::Key(Form::Hex),
        b"k{base64}" => Part::Key(Form::Base64),
        b"v" | b"s" => Part::Value(Form::Plain),
        b"V" | b"S" => Part::Value(Form::Length),
        b"v{hex}" => Part::Value(Form::Hex),
        b"v{base64}" => Part::Value(Form::Base64),
        b"h" => Part::Headers,
        b"H" => Part::HeaderCount,
        _ => return None,
    };
    Some((part, length))
}

/// Returns the byte after a backslash, and the escape's length.
fn escape(text: &[u8]) -> Option<(Part, usize)> {
    let (byte, length) = match text.first()? {
        b'n' => (b'\n', 1),
        b'r' => (b'\r', 1),
        b't' => (b'\t', 1),
        b'\\' => (b'\\', 1),
        b'x' => (
            u8::from_str_radix(str::from_utf8(text.get(1..3)?).ok()?, 16).ok()?,
            3,
        ),
        _ => return None,
    };
    Some((Part::Byte(byte), length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_gets_the_formats_escapes_but_not_the_records() {
        let record = Record {
            offset: 7,
            timestamp: 5,
            key: None,
            value: Some("\n".into()),
            headers: vec![("a".into(), None), ("b".into(), Some("\t".into()))],
        };
        let template: Template = r"é%t/%p/%o %T %d{iso} %k%K %v %S %v{hex} %v{base64} %h %%\x41\n"
            .parse()
            .unwrap();
        let mut out = Vec::new();
        template.write(&mut out, "t", 2, &record, true).unwrap();
        assert_eq!(
            String::from_utf8(out).unwrap(),
            "ét/2/7 5 1970-01-01T00:00:00.005Z -1 \\n 1 0a Cg== a=NULL,b=\\t %A\n"
        );
    }

    #[test]
    fn unknown_fields_are_refused() {
        for text in ["", "json", "%v%", "%é", "%v{", "%v{big8}", r"%v\", r"%v\x4"] {
            assert!(text.parse::<Template>().is_err(), "{text}");
        }
    }
}
