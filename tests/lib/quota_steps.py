"""The quota requests that compare_security.py sends to both brokers. Throttle times are rounded, because they depend on the clock."""

import struct
import time

import load
import wire
from checks import wait_until
from quota_requests import alter, describe

BYTES, CONNECTIONS = "producer_byte_rate", "connection_creation_rate"
BATCH = wire.batch(wire.record(0, None, bytes(100_000)))
A, C, ANY_USER, ANY_CLIENT = ("user", "a"), ("client-id", "c"), ("user", None), ("client-id", None)


def settle(address):
    """Waits until earlier changes are in effect. Kafka applies them after its response."""
    value = time.monotonic_ns() // 1000
    alter(address, [([("client-id", "marker")], [(BYTES, value)])])
    wait_until(lambda: {BYTES: value} in describe(address)[2].values(), "the marker")
    alter(address, [([("client-id", "marker")], [(BYTES, None)])])
    wait_until(lambda: {BYTES: value} not in describe(address)[2].values(), "the marker's removal")


def changed(address, entries, **options):
    result = alter(address, entries, **options)
    settle(address)
    return result, describe(address)


def clear(address):
    changed(address, [(entity, [(key, None) for key in values]) for entity, values in describe(address)[2].items()])


def alterations(address):
    one = [(BYTES, 1)]
    values = {"zero": 0, "a negative number": -1, "a fraction": 1.5, "almost a whole number": 2.0000001, "2^63": 2.0**63, "1e19": 1e19,
              "NaN": float("nan"), "infinity": float("inf")}
    steps = {
        **{f"{name} as a rate": [([A], [(BYTES, value)])] for name, value in values.items()},
        "infinity as a percentage": [([A], [("request_percentage", float("inf"))])],
        "all keys": [([C, A], [(BYTES, 1), ("consumer_byte_rate", 2), ("request_percentage", 0.5), ("controller_mutation_rate", 1.5)])],
        "no entity": [([], one)], "an empty name": [([("user", "")], one)], "an unknown type": [([("group", "g")], one)],
        "an odd name": [([("user", "CN=a b,/%雨<default>")], one)], "no changes": [([A], [])],
        "an ip with a user": [([A, ("ip", None)], one)], "bytes for an ip": [([("ip", None)], one)],
        "connections for a user": [([A], [(CONNECTIONS, 1)])], "too many connections": [([("ip", "10.0.0.1")], [(CONNECTIONS, 2**31)])],
        "a fraction of a connection": [([("ip", "10.0.0.1")], [(CONNECTIONS, 1.5)])],
        "an invalid ip": [([("ip", "not an address")], [(CONNECTIONS, 1)])], "a host name as an ip": [([("ip", "localhost")], [(CONNECTIONS, 9999)])],
        "an ip in its long form": [([("ip", "0:0:0:0:0:0:0:2")], [(CONNECTIONS, 1)])],
        "an unknown key beside a valid one": [([A], [*one, ("other", 1)])],
        "removal of missing and unknown keys": [([A], [(BYTES, None), ("other", None)])], "a key twice": [([A], one * 2)],
        "an entity type twice": [([A, ("user", "b")], one)], "an entity twice": [([A], one)] * 2,
        "a valid entry beside an invalid one": [([A], one), ([C], [(BYTES, -1)])], "no entries": []}
    for name, entries in steps.items():
        yield name, changed(address, entries)
        clear(address)
    yield "validate only", changed(address, [([A], one), ([C], [(BYTES, 0)])], validate_only=True)


def filters(address):
    entities = [[A], [C], [A, C], [A, ANY_CLIENT], [ANY_USER], [ANY_USER, C], [ANY_USER, ANY_CLIENT], [ANY_CLIENT]]
    changed(address, [*((entity, [(BYTES, 1e9 + n)]) for n, entity in enumerate(entities)),
                      *(([("ip", name)], [(CONNECTIONS, 99999)]) for name in (None, "10.0.0.1"))])
    users, clients, ips = ([(kind, 0, name), (kind, 1, None), (kind, 2, None)] for kind, name in (A, C, ("ip", "10.0.0.1")))
    invalid = [("user", 0, None), ("user", 1, "a"), ("user", 2, "a"), ("user", 3, None), ("", 2, None), ("group", 2, None), ("user", 0, "")]
    for components in [[], *([each] for each in users + clients + ips + invalid), *([user, client] for user in users for client in clients),
                       users[:2], [ips[2], users[2]]]:
        for strict in (False, True):
            yield f"filter {components}, strict={strict}", describe(address, components, strict)
    clear(address)


def throttles(broker):
    address = broker.bootstrap

    def ask(client_id, key, version, body):
        with wire.Connection(address, 30) as connection:
            return connection.ask(key, version, body, client_id)

    def create(version, counts, validate_only=False, client_id="mutations"):
        topics = b"".join(wire.compact(name) + struct.pack(">ih", count, 1) + b"\1\1\0" for name, count in counts.items())
        reader = ask(client_id, 19, version, wire.uvarint(len(counts) + 1) + topics + struct.pack(">i?", 30_000, validate_only) + b"\0")
        throttle_ms = reader.int32()
        # Each result has the topic's name, followed by its error code.
        codes = {name: struct.unpack_from(">h", reader.data.split(wire.compact(name), 1)[1]) for name in counts}
        return round(throttle_ms / 50_000), codes

    # The batch has an old timestamp, so retention would delete it before the fetch.
    load.create(broker, "throttled", retention_ms=-1)
    me = ("user", "ANONYMOUS")
    for n in range(8):
        client = ("client-id", f"c{n}")
        order = [[me, client], [me, ANY_CLIENT], [me], [ANY_USER, client], [ANY_USER, ANY_CLIENT], [ANY_USER], [client], [ANY_CLIENT]]
        # The user's own allowance is used once, so the second user-wide entity is left out.
        if order[n] != [ANY_USER]:
            changed(address, [(entity, [(BYTES, 100_000 // (60 * (rank + 1)))]) for rank, entity in enumerate(order) if rank >= n])
            reader = ask(client[1], 0, 9, wire.produce_body("throttled", 0, BATCH))
            yield f"the throttle time of {order[n]}", (wire.produce_answer(reader)[0], round(struct.unpack(">i", reader.data[-5:-1])[0] / 10_000))
            clear(address)
    changed(address, [([("client-id", "reader")], [("consumer_byte_rate", 1000)]), ([("client-id", "busy")], [("request_percentage", 1e-6)]),
                      *(([("client-id", name)], [("controller_mutation_rate", 0.01)]) for name in ("mutations", "validation"))])
    fetches = [ask("reader", 1, 12, wire.fetch_body("throttled")) for _ in range(2)]
    for name, reader in zip(("the first fetch of a large batch", "the next fetch"), fetches):
        yield name, (round(reader.int32() / 10_000), reader.int16(), reader.int32(), reader.uvarint() - 1)
    yield "request time", [ask("busy", 3, 3, bytes(4)).int32() for _ in range(2)][1]
    yield "an invalid topic costs nothing", create(6, {"in valid": 5})
    yield "the first topic is admitted", create(6, {"first": 2, "second": 1})
    yield "a new version is rejected", create(6, {"third": 1})
    yield "an existing topic while in debt", create(6, {"first": 1})
    yield "an old version is throttled", create(5, {"fourth": 1})
    yield "validation of topics", [create(6, {"fifth": 2}, True, "validation") for _ in range(2)]


def quota_steps(broker):
    """Yields the name and the result of each step. Call it last, because some quotas stay in effect."""
    clear(broker.bootstrap)
    for name, result in (*alterations(broker.bootstrap), *filters(broker.bootstrap), *throttles(broker)):
        yield f"quotas, {name}", {"Result": repr(result)}
