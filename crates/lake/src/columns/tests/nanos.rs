//! Timestamps with more than six digits.

use serde_json::json;
use strandline_schemas::Format;

use super::{convert_avro, merged, names, read, with_schema};
use crate::schema::Schema;
use crate::testing::MemoryTable;

const AT: &str = "1970-01-01T00:00:00.000002007Z";

#[test]
fn first_value_with_nanoseconds_adds_their_column_and_merges_keep_it() {
    let mut table = MemoryTable::of_json("at timestamp, s struct<at timestamp, n long>");
    let first = table.convert(&[r#"{"at":"1970-01-01T00:00:00.000001000Z","s":{"n":1}}"#]);
    assert_eq!(names(&table), ["at", "s"]);
    let values = [
        json!({"s": {"at": AT}}),
        json!({"s": {"n": 2}}),
        json!({"at": AT}),
    ];
    let files = [first, table.convert(&values.map(|value| value.to_string()))];
    for schema in [&table.schema, &Schema::default()] {
        assert_eq!(
            read(&merged(schema, &files)),
            [
                json!({"at": 1, "s": {"n": 1}}),
                json!({"s": {"at": 2, "at_nanos": 7}}),
                json!({"s": {"n": 2}}),
                json!({"at": 2, "at_nanos": 7})
            ]
        );
    }
    assert_eq!(table.misfits, 0);
}

#[test]
fn every_decoder_keeps_nanoseconds() {
    let expected = [json!({"f": 2, "f_nanos": 7})];
    for kind in [
        json!({"type": "long", "logicalType": "timestamp-nanos"}),
        json!({"type": "long", "logicalType": "local-timestamp-nanos"}),
        json!({"type": "long", "connect.name": "io.debezium.time.NanoTimestamp"}),
    ] {
        assert_eq!(
            read(&convert_avro(
                &mut MemoryTable::of_json(""),
                kind,
                &[&[0xae, 0x1f]]
            )),
            expected
        );
    }
    let text = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; message M { google.protobuf.Timestamp f = 1; }";
    let value = [0, 0, 0, 0, 0, 0, 0x0a, 3, 0x10, 0xd7, 0x0f];
    assert_eq!(
        read(&with_schema(Format::Protobuf, text).convert(&[value])),
        expected
    );
    let text = r#"{"properties":{"f":{"type":"string","format":"date-time"}}}"#;
    let value = format!("\0\0\0\0\0{}", json!({"f": AT}));
    assert_eq!(
        read(&with_schema(Format::Json, text).convert(&[value])),
        expected
    );
    for (kind, name, value) in [
        ("int64", "NanoTimestamp", json!(2007)),
        ("string", "ZonedTimestamp", json!(AT)),
    ] {
        let field = json!({"field": "f", "type": kind, "name": format!("io.debezium.time.{name}")});
        let event =
            json!({"schema": {"type": "struct", "fields": [field]}, "payload": {"f": value}});
        assert_eq!(
            read(&MemoryTable::of_json("").convert(&[event.to_string()])),
            expected
        );
    }
    let mut table = with_schema(
        Format::Avro,
        r#"{"type":"long","logicalType":"timestamp-nanos"}"#,
    );
    assert_eq!(
        read(&table.convert(&[[0, 0, 0, 0, 0, 1]])),
        [json!({"value_data": -1, "value_data_nanos": 999})]
    );
}

#[test]
fn nanoseconds_are_misfits_in_lists_and_maps() {
    let mut table =
        MemoryTable::of_json("l list<struct<at timestamp>>, m map<string,timestamp>, at timestamp");
    table.convert(
        &[json!({"l": [{"at": AT}]}), json!({"m": {"k": AT}})].map(|value| value.to_string()),
    );
    assert_eq!((table.misfits, table.schema.leaves()), (2, 5));
}

#[test]
fn no_field_of_a_record_fills_the_column_for_nanoseconds() {
    let mut table = MemoryTable::of_json("at timestamp");
    let rows = read(&table.convert(&[json!({"at": AT, "at_nanos": true}).to_string()]));
    assert_eq!(
        rows,
        [json!({"at": 2, "at_nanos": true, "value_at_nanos": 7})]
    );
    let rows = read(&table.convert(&[json!({"\0nanos:at": 5}).to_string()]));
    assert!(rows[0]["value_at_nanos"].is_null());
}

#[test]
fn full_table_has_room_for_nanoseconds() {
    let fields = Vec::from_iter((0..499).map(|n| format!("f{n} long"))).join(",");
    let mut table = MemoryTable::of_json(&format!("{fields}, at timestamp"));
    assert_eq!(
        read(&table.convert(&[json!({"at": AT}).to_string()])),
        [json!({"at": 2, "at_nanos": 7})]
    );
}

/// A broker has written the sample.
#[test]
fn sample_of_format_4_keeps_its_columns() {
    let content = include_bytes!("../../../tests/samples/4/nanos.parquet");
    let file = [(Default::default(), content[..].into())];
    let stored = Schema::decode(include_bytes!("../../../tests/samples/4/nanos.json")).unwrap();
    let expected = [json!({"at": 2, "at_nanos": 7, "s": {"at": 3, "at_nanos": 9}})];
    for schema in [&stored, &Schema::default()] {
        assert_eq!(read(&merged(schema, &file)), expected);
    }
    let mut table = MemoryTable::of_json("at timestamp");
    table.schema = stored.into();
    assert_eq!(
        read(&table.convert(&[json!({"at": AT}).to_string()])),
        [json!({"at": 2, "at_nanos": 7})]
    );
}
