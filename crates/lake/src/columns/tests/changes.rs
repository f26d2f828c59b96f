//! Converts the records of Connect and Debezium, wide records, and fields that take each other's numbers.

use super::*;

const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";

fn envelope(mut kind: Value, value: Value) -> String {
    kind["field"] = "f".into();
    format!(
        r#"{{"schema":{},"payload":{}}}"#,
        json!({"type": "struct", "fields": [kind]}),
        json!({"f": value})
    )
}

fn decimal(scale: u8) -> Value {
    json!({"type": "bytes", "name": DECIMAL, "parameters": {"scale": scale.to_string()}})
}

fn convert_protobuf(table: &mut MemoryTable, text: &str, payload: &[u8]) -> Value {
    let source = Source {
        format: Format::Protobuf,
        text: format!("syntax = 'proto3'; {text}"),
        references: Vec::new(),
    };
    table.decoding.value = ValueFormat::Registry;
    table.resolved.insert(
        SchemaId::Number(0),
        strandline_schemas::Schema::compile(&source).unwrap(),
    );
    read(&table.convert(&[[&[0; 6], payload].concat()])).remove(0)
}

#[test]
fn times_have_the_same_columns_in_json_avro_and_protobuf() {
    for (name, signature, cell) in [
        ("io.debezium.time.Date", "date", json!("1970-01-03")),
        (
            "io.debezium.time.MicroTime",
            "string",
            json!("00:00:00.000002"),
        ),
        ("io.debezium.time.Timestamp", "timestamp_ntz", json!(2000)),
        ("io.debezium.time.MicroTimestamp", "timestamp_ntz", json!(2)),
        (
            "org.apache.kafka.connect.data.Timestamp",
            "timestamp",
            json!(2000),
        ),
    ] {
        let mut table = MemoryTable::of_json("");
        let meta = format!(
            "message M {{ repeated int64 f = 1 [(confluent.field_meta) = {{params: [{{value: '{name}', key: 'connect.name'}}]}}]; }}"
        );
        let rows = [
            read(&table.convert(&[envelope(
                json!({"type": "array", "items": {"type": "int64", "name": name}}),
                json!([2]),
            )]))
            .remove(0),
            read(&convert_avro(
                &mut table,
                json!({"type": "array", "items": ["null", {"type": "long", "connect.name": name}]}),
                &[&[2, 2, 4, 0]],
            ))
            .remove(0),
            convert_protobuf(&mut table, &meta, &[8, 2]),
        ];
        assert_eq!(rows[..], vec![json!({"f": [cell]}); 3]);
        assert_eq!(
            table.schema.columns[0].signature(),
            format!("list<{signature}>")
        );
    }
}

#[test]
fn decimals_are_exact_through_each_widening() {
    let mut table = MemoryTable::of_json("");
    let rows = read(&table.convert(
        &[json!("1234"), json!(19.99), json!("!")].map(|value| envelope(decimal(2), value)),
    ));
    assert_eq!(
        rows[..2],
        [json!({"f": "-26588.24"}), json!({"f": "19.99"})]
    );
    assert!(rows[2]["f"].is_null() && rows[2]["value"].is_string());
    assert_eq!(
        read(&table.convert(&[envelope(decimal(3), json!("BNI="))])),
        [json!({"f_decimal": "1.234"})]
    );
    let any = json!({"type": "struct", "name": "io.debezium.data.VariableScaleDecimal", "fields": [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]});
    assert_eq!(
        read(&table.convert(&[envelope(any, json!({"scale": 20, "value": "AQ=="}))])),
        [json!({"f_string": "0.00000000000000000001"})]
    );
}

#[test]
fn base64_in_a_change_event_without_a_schema_is_no_number() {
    let mut table = MemoryTable::of_json("after struct<f decimal(12,2)>");
    let rows = read(
        &table.convert(
            &["1234", "1.23"]
                .map(|value| json!({"op": "c", "source": {}, "after": {"f": value}}).to_string()),
        ),
    );
    assert_eq!(
        [&rows[0]["after"], &rows[1]["after"]],
        [&json!({}), &json!({"f": "1.23"})]
    );
    assert!(rows[0]["value_error"].as_str().unwrap().contains("base64"));
}

#[test]
fn earlier_columns_keep_getting_the_stored_values() {
    let plain = r#"{"schema":{},"payload":{"f":"BNI="}}"#;
    for (declared, payload, f) in [
        ("", json!(r#"{"f":"BNI="}"#), json!("12.34")),
        (
            "payload struct<n long>",
            json!({"f": "BNI=", "f_decimal": "12.34"}),
            Value::Null,
        ),
    ] {
        let mut table = MemoryTable::of_json(declared);
        table.convert(&[plain]);
        let row = read(&table.convert(&[envelope(decimal(2), json!("BNI="))])).remove(0);
        assert_eq!(
            (
                &row["payload"],
                &row["f"],
                row["schema"].is_string(),
                table.misfits
            ),
            (&payload, &f, true, 0)
        );
    }
    let mut table = MemoryTable::of_json("");
    convert_avro(&mut table, json!("long"), &[&[2]]);
    let typed = convert_avro(
        &mut table,
        json!({"type": "long", "connect.name": "io.debezium.time.Timestamp"}),
        &[&[2]],
    );
    assert_eq!(read(&typed), [json!({"f": 1, "f_timestamp_ntz": 1000})]);
}

#[test]
fn unsigned_ids_are_exact_whatever_came_first() {
    for earlier in [&[][..], &[1], &[1, i64::MAX], &[i64::MAX]] {
        let mut table = MemoryTable::of_json("");
        for id in earlier {
            table.convert(&[json!({"id": id}).to_string()]);
        }
        let rows = read(&table.convert(&[
            json!({"id": 7}).to_string(),
            json!({"id": u64::MAX}).to_string(),
        ]));
        let name = if earlier.is_empty() {
            "id"
        } else {
            "id_decimal"
        };
        assert_eq!(
            [&rows[0][name], &rows[1][name]],
            ["7.", "18446744073709551615."]
        );
    }
}

/// Returns the number of fields in columns, and in `_rest`.
fn widths(row: &Value) -> [usize; 2] {
    let rest = row["_rest"]
        .as_str()
        .map(|text| text.parse::<Value>().unwrap().as_object().unwrap().len());
    [
        row.as_object().unwrap().len() - usize::from(rest.is_some()),
        rest.unwrap_or(0),
    ]
}

#[test]
fn wide_record_gets_its_outer_columns_first_and_the_rest_as_json() {
    let row = |width| Value::from_iter((0..width).map(|n| (format!("c{n}"), n)));
    let kind = |name, width| json!({"field": name, "type": "struct", "fields": Vec::from_iter((0..width).map(|n| json!({"field": format!("c{n}"), "type": "int64"})))});
    for (width, after) in [(260, [260, 0]), (600, [496, 104])] {
        let fields = [
            kind("before", width),
            kind("after", width),
            kind("source", 2),
            json!({"field": "op", "type": "string"}),
        ];
        let event = json!({"schema": {"type": "struct", "fields": fields}, "payload": {"before": row(width), "after": row(width), "source": row(2), "op": "u"}});
        let mut table = MemoryTable::of_json("");
        let found = read(&table.convert(&[event.to_string()])).remove(0);
        assert_eq!(
            (
                &found["op"],
                &found["source"],
                widths(&found["after"]),
                table.misfits
            ),
            (&json!("u"), &row(2), after, 0)
        );
        match found["_rest"].as_str() {
            Some(rest) => assert_eq!(rest.parse::<Value>().unwrap(), json!({"before": row(600)})),
            None => assert_eq!(widths(&found["before"]), [136, 124]),
        }
    }
    let mut table = MemoryTable::of_json("");
    assert_eq!(
        widths(&read(&table.convert(&[row(2000).to_string()]))[0]),
        [400, 1600]
    );
    assert_eq!(
        read(&table.convert(&[r#"{"later":true}"#])),
        [json!({"later": true})]
    );
}

#[test]
fn fields_that_have_coexisted_are_no_rename_in_any_order() {
    let both = (
        "int64 a = 1; int64 b = 2;",
        &[8, 5, 16, 6][..],
        json!({"a": 5, "b": 6}),
    );
    let only = |text, row| (text, &[8, 7][..], row);
    let b = only("int64 b = 1;", json!({"b": 7}));
    let c = only("int64 c = 1;", json!({"c": 7}));
    let a = only("int64 a = 1;", json!({"a": 7}));
    let renamed = only("int64 b = 1;", json!({"a": 7, "b": 7}));
    for history in [
        vec![&both, &b, &c, &both],
        vec![&b, &both, &b, &a],
        vec![&a, &renamed, &both, &b],
    ] {
        let mut table = MemoryTable::of_json("");
        for (fields, payload, row) in history {
            assert_eq!(
                convert_protobuf(&mut table, &format!("message M {{ {fields} }}"), payload),
                *row
            );
            table.schema = Arc::new(Schema::decode(table.schema.encode().as_bytes()).unwrap());
        }
    }
}

#[test]
fn field_named_payload_is_no_envelope() {
    let mut table = MemoryTable::of_json("");
    let own = envelope(json!({"type": "string"}), json!("b")).replace(r#""f""#, r#""payload""#);
    table.convert(&[r#"{"payload":"a"}"#]);
    assert_eq!(read(&table.convert(&[own])), [json!({"payload": "b"})]);
}
