//! The JSON lines that `consume` writes and `produce` reads.

use std::fmt::Write;
use std::ops::Range;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use json_escape_simd::escape;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use strandline_records::Record;
use strandline_schemas::{Frame, Part, Texts};

use crate::{json_checksum, printable};

/// As seconds, these are the years 1973 to 2286. As ms, they are in early 1970.
const LIKELY_SECONDS: Range<i64> = 100_000_000..10_000_000_000;

/// What a line asks `produce` to write.
#[derive(Debug)]
pub struct Parsed {
    /// Its offset is 0.
    pub record: Record,
    /// The partition, if the line names one.
    pub partition: Option<i32>,
    /// Whether the line has decoded data without a checksum, so that an edit would go unnoticed.
    pub has_unchecked_data: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Line {
    topic: Option<String>,
    partition: Option<i32>,
    offset: Option<i64>,
    timestamp: Option<i64>,
    /// Confirms a timestamp that looks like seconds.
    timestamp_unit: Option<TimestampUnit>,
    key: Option<Data>,
    // The field is required, so that a mistake cannot become a tombstone.
    #[serde(deserialize_with = "Option::deserialize")]
    value: Option<Data>,
    #[serde(default)]
    headers: Vec<Header>,
    // `produce` sends the original bytes, so it only checks that the decoded data is unedited.
    #[serde(default, deserialize_with = "even_null")]
    key_data: Option<Box<RawValue>>,
    key_data_checksum: Option<String>,
    #[serde(rename = "key_error")]
    _key_error: Option<String>,
    #[serde(default, deserialize_with = "even_null")]
    value_data: Option<Box<RawValue>>,
    value_data_checksum: Option<String>,
    #[serde(rename = "value_error")]
    _value_error: Option<String>,
}

#[derive(Deserialize)]
enum TimestampUnit {
    #[serde(rename = "ms")]
    Milliseconds,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with a key and a value")]
struct Header {
    key: Data,
    value: Option<Data>,
}

/// A string if the bytes are UTF-8, and otherwise `{"base64": "…"}`.
struct Data(Bytes);

/// Returns a record's line, without the line break.
///
/// Most of a line is strings, which `serde_json` would escape one byte at a time.
pub fn format(topic: &str, partition: i32, record: &Record, texts: Texts) -> String {
    let size = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let mut line = String::with_capacity((size(&record.key) + size(&record.value)) * 5 / 4 + 256);
    let Record {
        offset, timestamp, ..
    } = record;
    line += r#"{"topic":"#;
    line += &escape(topic);
    // Writing to a string cannot fail.
    let _ = write!(
        line,
        r#","partition":{partition},"offset":{offset},"timestamp":{timestamp}"#
    );
    if LIKELY_SECONDS.contains(timestamp) {
        line += r#","timestamp_unit":"ms""#;
    }
    push_data(&mut line, r#","key":"#, record.key.as_deref());
    push_data(&mut line, r#","value":"#, record.value.as_deref());
    line += r#","headers":["#;
    for (at, (key, value)) in record.headers.iter().enumerate() {
        line += if at == 0 { "{" } else { ",{" };
        push_data(&mut line, r#""key":"#, Some(key));
        push_data(&mut line, r#","value":"#, value.as_deref());
        line += "}";
    }
    line += "]";
    for (name, text) in ["key", "value"].into_iter().zip(texts) {
        let _ = match text.map(|text| text.map(RawValue::from_string)) {
            Some(Ok(Ok(data))) => {
                let checksum = json_checksum::of(&data);
                write!(
                    line,
                    r#","{name}_data":{data},"{name}_data_checksum":"{checksum}""#
                )
            }
            Some(Err(why)) => write!(line, r#","{name}_error":{}"#, escape(&why.to_string())),
            Some(Ok(Err(_))) | None => Ok(()),
        };
    }
    line += "}";
    printable::json(line)
}

/// Appends `start`, and the bytes as [`Data`].
fn push_data(line: &mut String, start: &str, bytes: Option<&[u8]>) {
    *line += start;
    let Some(bytes) = bytes else {
        return *line += "null";
    };
    match simdutf8::basic::from_utf8(bytes) {
        Ok(text) => *line += &escape(text),
        Err(_) => {
            *line += r#"{"base64":""#;
            BASE64_STANDARD.encode_string(bytes, line);
            *line += r#""}"#;
        }
    }
}

/// Parses a line. Refuses one that would be stored differently from what it says.
pub fn parse(text: &[u8], now_ms: i64) -> Result<Parsed, String> {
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
    if LIKELY_SECONDS.contains(&timestamp) && line.timestamp_unit.is_none() {
        return Err(format!(
            r#"the timestamp {timestamp} looks like seconds, but must be ms since 1970: multiply it by 1000, or add "timestamp_unit":"ms" for a time in 1970"#
        ));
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
    let is_whole_export = line.topic.is_some() && line.offset.is_some();
    let mut has_unchecked_data = false;
    for (part, data, checksum) in [
        (Part::Key, line.key_data, line.key_data_checksum),
        (Part::Value, line.value_data, line.value_data_checksum),
    ] {
        let Some(data) = data else { continue };
        match checksum {
            Some(checksum) if json_checksum::matches(&data, &checksum) => {}
            // A filter such as jq writes null for a field that the line lacks.
            None if data.get() == "null" => {}
            // Release 0.6.0 wrote no checksums, and decoded only what names a schema.
            None if is_whole_export && Frame::of(&record, part).is_some() => {
                has_unchecked_data = true
            }
            _ => return Err(edited(part)),
        }
    }
    Ok(Parsed {
        record,
        partition: line.partition,
        has_unchecked_data,
    })
}

fn edited(part: Part) -> String {
    let name = match part {
        Part::Key => "key",
        Part::Value => "value",
    };
    format!(
        "{name}_data was edited or lacks its checksum, but produce cannot encode it, and would store the unchanged {name}: put the encoded bytes into {name}, and remove {name}_data"
    )
}

/// Tells `null` from an absent field.
fn even_null<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Box<RawValue>>, D::Error> {
    Box::deserialize(deserializer).map(Some)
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
    use proptest::prelude::*;
    use serde_json::json;
    use strandline_schemas::Undecodable;

    use super::*;

    const FRAMED: &[u8] = b"\0\0\0\0\x01\xff";

    fn exported(timestamp: i64) -> serde_json::Value {
        let record = Record {
            offset: 0,
            timestamp,
            key: Some(FRAMED.into()),
            value: Some(FRAMED.into()),
            headers: Vec::new(),
        };
        let texts = [0, 1].map(|total| Some(Ok(json!({"total": total}).to_string())));
        serde_json::from_str(&format("t", 0, &record, texts)).unwrap()
    }

    fn parse_json(line: &serde_json::Value) -> Result<Parsed, String> {
        parse(line.to_string().as_bytes(), 0)
    }

    fn any_bytes() -> impl Strategy<Value = Bytes> {
        let text = prop::collection::vec(any::<char>(), 0..80).prop_map(String::from_iter);
        prop_oneof![
            text.prop_map(Bytes::from),
            any::<Vec<u8>>().prop_map(Bytes::from)
        ]
    }

    proptest! {
        #[test]
        fn a_line_is_safe_on_a_terminal_and_gives_the_same_record(
            key in prop::option::of(any_bytes()),
            value in prop::option::of(any_bytes()),
            headers in prop::collection::vec((any_bytes(), prop::option::of(any_bytes())), 0..3),
            timestamp in -1..20_000_000_000_i64,
        ) {
            let record = Record { offset: 0, timestamp, key, value, headers };
            let line = format("t", 3, &record, [None, None]);
            prop_assert!(!line.chars().any(strandline_telemetry::is_unsafe_on_terminal));
            let parsed = parse(line.as_bytes(), 0).unwrap();
            prop_assert_eq!((parsed.record, parsed.partition), (record, Some(3)));
        }
    }

    #[test]
    fn a_line_has_its_fields_in_the_documented_order() {
        let record = Record {
            offset: 7,
            timestamp: 5,
            key: Some(FRAMED.into()),
            value: Some("\"\n".into()),
            headers: vec![("a".into(), None), ("b".into(), Some("c".into()))],
        };
        let texts = [
            Some(Err(Undecodable::new("no \"id\""))),
            Some(Ok(r#"{"a":[1.5,"b",null]}"#.into())),
        ];
        let expected = concat!(
            r#"{"topic":"t","partition":1,"offset":7,"timestamp":5,"key":{"base64":"AAAAAAH/"},"value":"\"\n","#,
            r#""headers":[{"key":"a","value":null},{"key":"b","value":"c"}],"key_error":"no \"id\"","#,
            r#""value_data":{"a":[1.5,"b",null]},"value_data_checksum":"47f85475"}"#,
        );
        assert_eq!(format("t", 1, &record, texts), expected);
        parse(expected.as_bytes(), 0).unwrap();
    }

    #[test]
    fn edited_data_is_refused() {
        let parsed = parse_json(&exported(0)).unwrap();
        assert_eq!(parsed.record.value.unwrap(), FRAMED);
        assert!(!parsed.has_unchecked_data);
        for field in ["key_data", "value_data"] {
            for data in [json!({"total": 2}), json!(null)] {
                let mut line = exported(0);
                line[field] = data;
                assert!(parse_json(&line).unwrap_err().starts_with(field), "{line}");
                line.as_object_mut().unwrap().remove(field);
                parse_json(&line).unwrap();
            }
        }
    }

    #[test]
    fn data_without_a_checksum_needs_bytes_that_it_can_come_from() {
        let mut old = json!({"value": {"base64": "AAAAAAH/"}, "value_data": {"total": 1}});
        // A filter that picks fields drops the checksum.
        assert!(parse_json(&old).is_err());
        old["topic"] = json!("t");
        old["offset"] = json!(0);
        assert!(parse_json(&old).unwrap().has_unchecked_data);
        assert!(parse_json(&json!({"value": null, "value_data": {"total": 1}})).is_err());
        assert!(parse_json(&json!({"value": "a", "value_data": null})).is_ok());
    }

    #[test]
    fn a_timestamp_in_seconds_is_refused_unless_the_record_had_it() {
        let seconds = 1_767_225_600;
        let mut line = exported(seconds * 1000);
        parse_json(&line).unwrap();
        line["timestamp"] = json!(seconds);
        assert!(parse_json(&line).unwrap_err().contains("like seconds"));
        let copy = parse_json(&exported(seconds)).unwrap();
        assert_eq!(copy.record.timestamp, seconds);
    }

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
