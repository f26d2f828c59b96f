"""Walks through all broker settings that Kafka can change at runtime, for stories/compare_admin.py."""

import functools
import subprocess

from admin_steps import BROKER, DELETE, SET, alter, changed, describe
from clients import JAVA

# Values that are valid only for the broker that already has them.
OWN = ("listeners", "listener.security.protocol.map")
# Valid values for settings whose default is empty or does not suit the tested brokers.
VALUES = {"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "log.flush.interval.ms": "1000",
          "log.retention.ms": "86400000", "log.roll.ms": "86400000", "log.roll.jitter.ms": "1", "min.insync.replicas": "2"}


@functools.cache
def dynamic_settings():
    """Returns [(name, type, default)] from Kafka's own definitions."""
    lines = subprocess.run([*JAVA, "DynamicSettings"], capture_output=True, text=True, check=True).stdout.splitlines()
    return [tuple(line.split("\t")) for line in lines]


def outcome(response):
    return {"ErrorCode": response["Responses"][0]["ErrorCode"]}


def setting_steps(ask):
    def check(name, value, broker="1"):
        return outcome(alter(ask, BROKER, broker, (SET, name, value), ValidateOnly=True))

    described = {each["Name"]: each for each in describe(ask, BROKER, "1")["Results"][0]["Configs"]}
    for name, kind, default in dynamic_settings():
        value = described[name]["Value"] if name in OWN else VALUES.get(name, default)
        yield f"{name}: described", {field: described.get(name, {}).get(field) for field in ("ReadOnly", "IsSensitive", "ConfigType")}
        yield f"{name}: per broker", check(name, value)
        yield f"{name}: cluster-wide", check(name, value, "")
        if kind in ("INT", "LONG", "SHORT", "DOUBLE", "BOOLEAN"):
            yield f"{name}: wrong type", check(name, "x")
        if "thread" in name or name == "num.replica.fetchers":
            for count in (0, 2 * int(value), 2 * int(value) + 1):
                yield f"{name}: {count} threads", check(name, str(count))
    # Not num.network.threads: when Kafka removes such a thread, it closes the connection of a later step.
    for broker, name, value in (("1", "num.io.threads", "9"), ("", "background.threads", "11"), ("1", "listener.name.users.max.connections", "50"),
                                ("", "listener.name.users.max.connection.creation.rate", "500"), ("1", "group.share.assignor.offload.enable", "false")):
        yield f"{name}: set on {broker!r}", outcome(alter(ask, BROKER, broker, (SET, name, value)))
        yield f"{name}: stored on {broker!r}", changed(ask, BROKER, broker, name, value)
        yield f"{name}: delete on {broker!r}", outcome(alter(ask, BROKER, broker, (DELETE, name, None)))
