"""Records as users send them. Each function sends some to a topic, and returns the fields that their rows must have."""

import importlib
import json
import subprocess
import sys
import sysconfig
import tempfile
import uuid
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path
from typing import Any

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from table_topic import DAY_MS, Row, TableTopic

AT = datetime(2026, 3, 1, 12, 30, 5, 123456, UTC)
DRAFT = "http://json-schema.org/draft-07/schema#"
PROTO_FILES = {
    "place.proto": 'syntax = "proto3"; package shop; message Place { string city = 1; repeated sint32 floors = 2; }',
    "order.proto": """syntax = "proto3"; package shop;
        import "place.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
        import "google/type/date.proto";
        message Key { int64 id = 1; }
        message Order {
          enum State { NEW = 0; PAID = 1; }
          uint64 id = 1; State state = 2; repeated Place stops = 3; map<string, double> rates = 4; bytes blob = 5;
          google.protobuf.Timestamp at = 6; google.protobuf.StringValue note = 7; google.type.Date day = 8;
          oneof payment { string card = 9; int32 cash = 10; }
          optional bool gift = 11;
        }""",
}
CHANGED_ROW = "struct<id long, total decimal(12,2), born date, seen timestamp>"
OPTIONS: dict[str, Row] = {
    **{name: {"key": "registry", "value": "registry"} for name in ("avro", "protobuf", "json_schema")},
    "debezium": {"columns": f"before {CHANGED_ROW}, after {CHANGED_ROW}, source struct<lsn long>"},
    "cloudevents": {
        "columns": "time timestamp, data_base64 binary, "
        "data struct<items list<struct<price decimal(6,2)>>, labels map<string,string>>"
    },
}


def _send(topic: TableTopic, keys: Any, key: object, values: Any, value: object) -> None:
    encoded = keys(key, SerializationContext(topic.name, MessageField.KEY))
    topic.send(values(value, SerializationContext(topic.name, MessageField.VALUE)), key=encoded, timestamp=DAY_MS).rows()


def _record(name: str, **fields: object) -> Row:
    return {
        "type": "record",
        "name": name,
        "namespace": "shop",
        "fields": [{"name": key, "type": each} for key, each in fields.items()],
    }


def avro(topic: TableTopic, registry: SchemaRegistryClient) -> list[Row]:
    def logical(base: str, name: str, **more: int) -> Row:
        return {"type": base, "logicalType": name, **more}

    def serializer(number: str, **more: object) -> Any:
        order = _record(
            "Order",
            id=number,
            place=["null", "shop.Place"],
            total=logical("bytes", "decimal", precision=9, scale=2),
            at=logical("long", "timestamp-micros"),
            local=logical("long", "local-timestamp-micros"),
            day=logical("int", "date"),
            opens=logical("int", "time-millis"),
            ref=logical("string", "uuid"),
            state={"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]},
            items={"type": "array", "items": _record("Item", sku="string", **more)},
            rates={"type": "map", "values": "float"},
            blob="bytes",
            either=["null", "long", "string"],
        )
        return AvroSerializer(registry, Schema(json.dumps(order), "AVRO", [SchemaReference("shop.Place", "place-avro", 1)]))

    registry.register_schema("place-avro", Schema(json.dumps(_record("Place", city="string")), "AVRO"))
    first: Row = {
        "id": 1,
        "place": {"city": "Köln"},
        "total": Decimal("-19.99"),
        "at": AT,
        "local": AT.replace(tzinfo=None),
        "day": date(1969, 7, 20),
        "opens": time(9, 30),
        "ref": str(uuid.UUID(int=7)),
        "state": "PAID",
        "items": [{"sku": "a"}, {"sku": "b"}],
        "rates": {"x": 0.5},
        "blob": b"\0\xff",
        "either": 5,
    }
    second: Row = {
        **first,
        "id": 2**62 + 1,
        "place": None,
        "total": Decimal("1.28"),
        "items": [{"sku": "c", "count": 2}],
        "rates": {},
        "either": "five",
    }
    keys = AvroSerializer(registry, json.dumps(_record("Key", id="long")))
    _send(topic, keys, {"id": 1}, serializer("int"), first)
    _send(topic, keys, {"id": 2}, serializer("long", count=["null", "int"]), second)
    items = [{**each, "count": None} for each in first["items"]]
    return [
        {**first, "key_data": {"id": 1}, "opens": "09:30:00", "either": {"long": 5, "string": None}, "items": items},
        {**second, "key_data": {"id": 2}, "opens": "09:30:00", "either": {"long": None, "string": "five"}},
    ]


def protobuf(topic: TableTopic, registry: SchemaRegistryClient) -> list[Row]:
    with tempfile.TemporaryDirectory() as folder:
        for name, text in PROTO_FILES.items():
            Path(folder, name).write_text(text)
        protoc = [sys.executable, "-m", "grpc_tools.protoc", "-I.", f"-I{sysconfig.get_path('purelib')}", "--python_out=."]
        subprocess.run([*protoc, *PROTO_FILES], cwd=folder, check=True)
        sys.path.append(folder)
        shop = importlib.import_module("order_pb2")
        sys.path.remove(folder)
    keys, values = (ProtobufSerializer(each, registry) for each in (shop.Key, shop.Order))
    full = {
        "id": 2**64 - 1,
        "state": "PAID",
        "stops": [{"city": "東京", "floors": [-1, 2]}, {"city": "", "floors": []}],
        "rates": {"a": 1.5},
        "blob": b"\1",
        "at": AT,
        "cash": 0,
        "gift": False,
    }
    _send(topic, keys, shop.Key(id=1), values, shop.Order(**full, note={"value": ""}, day={"year": 2026, "month": 3, "day": 1}))
    _send(topic, keys, shop.Key(), values, shop.Order())
    return [
        {**full, "key_data": {"id": 1}, "note": "", "day": AT.date(), "card": None},
        {
            **dict.fromkeys(full),
            "key_data": {"id": 0},
            "id": 0,
            "state": "NEW",
            "stops": [],
            "rates": {},
            "blob": b"",
            "note": None,
        },
    ]


def json_schema(topic: TableTopic, registry: SchemaRegistryClient) -> list[Row]:
    def schema(title: str, **properties: object) -> str:
        return json.dumps({"$schema": DRAFT, "title": title, "type": "object", "properties": properties})

    registry.register_schema("place-json", Schema(schema("Place", city={"type": "string"}), "JSON"))
    order = schema(
        "Order",
        id={"type": "integer"},
        price={"type": "number"},
        at={"type": "string", "format": "date-time"},
        stops={"type": "array", "items": {"$ref": "place.json"}},
    )
    values = JSONSerializer(Schema(order, "JSON", [SchemaReference("place.json", "place-json", 1)]), registry)
    keys = JSONSerializer(json.dumps({"$schema": DRAFT, "title": "Key", "type": "string"}), registry)
    sent: list[Row] = [
        {"id": 1, "price": 10, "stops": [{"city": "Oslo"}]},
        {"id": 2**53 + 1, "price": 19.99, "stops": [], "数量": 2},
    ]
    for each in sent:
        _send(topic, keys, "k", values, {**each, "at": AT.isoformat()})
    return [{**each, "at": AT, "key_data": "k"} for each in sent]


def debezium(topic: TableTopic, _: object) -> list[Row]:
    old = {"id": 2**60 + 1, "total": Decimal("10.00"), "born": date(1990, 1, 2), "seen": AT, "name": "Zoë", "weight": 70}
    new = {**old, "total": Decimal("19.99"), "name": None, "weight": 70.5}
    common = {
        "source": {"lsn": 24023128, "connector": "postgresql", "table": "people"},
        "ts_ms": 1772368205123,
        "ts_ns": 1772368205123456789,
    }
    changes = [
        {"op": op, "before": before, "after": after, **common}
        for op, before, after in [("c", None, old), ("u", old, new), ("d", new, None)]
    ]
    for each in changes:
        text = json.dumps(each, default=lambda it: (it - date(1970, 1, 1)).days if type(it) is date else str(it))
        topic.send(text, timestamp=DAY_MS).rows()
    topic.send(None, timestamp=DAY_MS)
    return [*changes, dict.fromkeys(changes[0])]


def cloudevents(topic: TableTopic, _: object) -> list[Row]:
    event = {
        "specversion": "1.0",
        "type": "com.example.paid",
        "source": "/shop",
        "id": "A-1",
        "time": "2026-03-01T13:30:05.123456+01:00",
    }
    data = {"items": [{"price": Decimal(each), "sku": "a"} for each in ("10", "19.99")], "labels": {"a.b": "c"}}
    topic.send(json.dumps({**event, "data": data}, default=float), {**event, "data_base64": "AP8="}, timestamp=DAY_MS)
    return [{**event, "time": AT, "data": data}, {**event, "time": AT, "data": None, "data_base64": b"\0\xff"}]


SAMPLES = {each.__name__: each for each in (avro, protobuf, json_schema, debezium, cloudevents)}
