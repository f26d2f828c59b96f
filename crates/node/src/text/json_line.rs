//! The JSON lines that `consume` writes and `produce` reads.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::json;
use serde_json::value::RawValue;
use strandline_records::Record;
use strandline_schemas::Texts;

use crate::text::printable;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Line {
    topic: Option<String>,
    partition: Option<i32>,
    offset: Option<i64>,
    timestamp: Option<i64>,
    key: Option<Data>,
    // The field is required, so that a mistake cannot become a tombstone.
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<Data>,
    #[serde(default)]
    headers: Vec<Header>,
    // `produce` ignores these, and sends the original bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_data: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_data: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_error: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with a key and a value")]
struct Header {
    key: Data,
    value: Option<Data>,
}

/// A string if the bytes are UTF-8, and otherwise `{"base64": "…"}`.
struct Data(Bytes);

/// Returns a record's line, without the line break.
pub fn format(
    topic: &str,
    partition: i32,
    record: Record,
    texts: Texts,
) -> serde_json::Result<String> {
    let [key_error, value_error] = texts
        .each_ref()
        .map(|text| Some(text.as_ref()?.as_ref().err()?.to_string()));
    let [key_data, value_data] = texts.map(|text| RawValue::from_string(text?.ok()?).ok());
    let headers = record.headers.into_iter().map(|(key, value)| Header {
        key: Data(key),
        value: value.map(Data),
    });
    let line = Line {
        topic: Some(topic.to_owned()),
        partition: Some(partition),
        offset: Some(record.offset),
        timestamp: Some(record.timestamp),
        key: record.key.map(Data),
        value: record.value.map(Data),
        headers: headers.collect(),
        key_data,
        key_error,
        value_data,
        value_error,
    };
    serde_json::to_string(&line).map(printable::json)
}

/// Returns the record, and its partition if the line names one.
pub fn parse(text: &[u8], now_ms: i64) -> Result<(Record, Option<i32>), String> {
    // The parser sees one line, so its own line number would mislead.
    let line: Line = serde_json::from_slice(text).map_err(|error| {
        error
            .to_string()
            .replace(" at line 1 column ", " at column ")
    })?;
    let timestamp = line.timestamp.unwrap_or(now_ms);
    if timestamp < -1 {
        return Err("the timestamp must be ms since 1970, or -1 for none".to_owned());
    }
    let headers = line
        .headers
        .into_iter()
        .map(|header| (header.key.0, header.value.map(|value| value.0)));
    let record = Record {
        offset: 0,
        timestamp,
        key: line.key.map(|key| key.0),
        value: line.value.map(|value| value.0),
        headers: headers.collect(),
    };
    Ok((record, line.partition))
}

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match str::from_utf8(&self.0) {
            Ok(text) => serializer.serialize_str(text),
            Err(_) => json!({"base64": BASE64_STANDARD.encode(&self.0)}).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(DataVisitor)
    }
}

/// Refuses other JSON at its first token. As a tree, it would need many times its size.
struct DataVisitor;

impl<'de> Visitor<'de> for DataVisitor {
    type Value = Data;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(r#"a string, null or {"base64": "..."}"#)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Data, E> {
        Ok(Data(Bytes::copy_from_slice(text.as_bytes())))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Data, A::Error> {
        if map.next_key::<String>()?.as_deref() == Some("base64") {
            let bytes = BASE64_STANDARD.decode(map.next_value::<String>()?);
            if map.next_key::<String>()?.is_none() {
                return bytes
                    .map(|bytes| Data(bytes.into()))
                    .map_err(|_| Error::custom("invalid base64"));
            }
        }
        Err(Error::invalid_type(serde::de::Unexpected::Map, &self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_json_is_refused_before_it_is_read() {
        for start in [
            r#"{"value":["#,
            r#"{"key":{"a":"#,
            r#"{"value":{"base64":["#,
            r#"{"value":{"base64":"","a":"#,
        ] {
            let error = parse(format!("{start}unread").as_bytes(), 0).unwrap_err();
            assert!(error.contains("expected a string"), "{error}");
        }
    }
}
