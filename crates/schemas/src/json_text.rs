//! Writes a [`Datum`] as one line of JSON.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use chrono::{DateTime, NaiveDate};
use serde::ser::Error;
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;

use crate::datum::Datum;

impl Serialize for Datum<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        // In valid JSON, a line break is never part of a string.
        let raw = |text: &str| {
            RawValue::from_string(text.replace(['\n', '\r'], " ")).map_err(S::Error::custom)
        };
        match self {
            Self::Null => out.serialize_unit(),
            Self::Boolean(flag) => flag.serialize(out),
            Self::Long(number) => number.serialize(out),
            Self::Double(number) if number.is_finite() => number.serialize(out),
            Self::Double(number) => number.to_string().replace("inf", "Infinity").serialize(out),
            Self::Decimal(digits) => raw(digits)?.serialize(out),
            Self::Json(text) => raw(text)?.serialize(out),
            Self::Date(days) => match NaiveDate::from_epoch_days(*days) {
                Some(date) => out.collect_str(&date),
                None => days.serialize(out),
            },
            Self::Timestamp {
                seconds,
                nanos,
                is_utc,
            } => match DateTime::from_timestamp(*seconds, *nanos) {
                Some(at) => out.collect_str(&format_args!(
                    "{:?}{}",
                    at.naive_utc(),
                    if *is_utc { "Z" } else { "" }
                )),
                None => out.collect_str(&format_args!("{seconds} s and {nanos} ns after 1970")),
            },
            Self::Text(text) => text.serialize(out),
            Self::Logical(pair) => pair.0.serialize(out),
            Self::Bytes(bytes) => BASE64_STANDARD.encode(bytes).serialize(out),
            Self::List(items) => out.collect_seq(items),
            Self::Map(entries) => out.collect_map(entries.iter().map(|entry| (&entry.0, &entry.1))),
            Self::Record(shape, values) => {
                out.collect_map(shape.iter().map(|field| &field.name).zip(values))
            }
        }
    }
}
