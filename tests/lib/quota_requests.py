"""Raw AlterClientQuotas and DescribeClientQuotas requests. An entity is a list of (type, name), and the name None is the default."""

import struct

from wire import Connection, string


def array(items):
    items = list(items)
    return struct.pack(">i", len(items)) + b"".join(items)


def read_entity(reader):
    return tuple(sorted(((reader.string(), reader.string()) for _ in range(reader.int32())), key=repr))


def alter(address, entries, validate_only=False):
    """Sends [(entity, [(key, value or None)])]. Returns the sorted [(entity, error code, whether the message is null)]."""
    body = array(array(string(kind) + string(name) for kind, name in entity)
                 + array(string(key) + struct.pack(">d?", value or 0, value is None) for key, value in changes) for entity, changes in entries)
    with Connection(address, timeout=30) as connection:
        reader = connection.ask(49, 0, body + bytes([validate_only]), "quota-admin")
    reader.int32()
    results = [(reader.int16(), reader.string() is None, read_entity(reader)) for _ in range(reader.int32())]
    return sorted(((entity, code, is_null) for code, is_null, entity in results), key=repr)


def describe(address, components=(), strict=False):
    """Sends [(type, match type, name)]. Returns (error code, whether the message is null, {entity: {key: value}} or None)."""
    body = array(string(kind) + struct.pack(">b", match) + string(name) for kind, match, name in components) + bytes([strict])
    with Connection(address, timeout=30) as connection:
        reader = connection.ask(48, 0, body, "quota-admin")
    _, code, message, count = reader.int32(), reader.int16(), reader.string(), reader.int32()
    entries = {read_entity(reader): {reader.string(): struct.unpack(">d", reader.take(8))[0] for _ in range(reader.int32())} for _ in range(count)}
    return code, message is None, None if count < 0 else entries


def set_quotas(address, entity, **values):
    """Sets the quotas of one entity, and raises on an error."""
    [(_, code, _)] = alter(address, [(entity, values.items())])
    if code:
        raise AssertionError(f"AlterClientQuotas error {code}")
