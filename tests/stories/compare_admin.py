"""Has the same conversation about groups and administration with Apache Kafka and with Strandline, and compares the responses field by field.

It fails if a difference is not in `KNOWN`, or if an entry of `KNOWN` no longer applies. It then calls every method of Java's
Admin on both brokers.
"""

import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(TESTS / each) for each in ("lib", "clients")]

import access  # noqa: E402
import comparison  # noqa: E402
import messages  # noqa: E402
import raw_group  # noqa: E402
import wire  # noqa: E402
from admin_steps import admin_steps, token_steps  # noqa: E402
from broker import free_ports  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from clients import JAVA  # noqa: E402
from group_steps import group_steps  # noqa: E402
from kafka_peer import Kafka  # noqa: E402
from setting_steps import setting_steps  # noqa: E402
from strandline import Strandline  # noqa: E402

# Topics are not tiered by default, because the Kafka that they are compared with has no cold tier.
SETTINGS = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "group.consumer.assignment.interval.ms": "0",
            "group.consumer.max.size": "3", "group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000",
            "strandline.remote.storage.enable": "false", "sasl.enabled.mechanisms": "PLAIN", "listener.name.users.plain.sasl.jaas.config": access.jaas(["alice"]),
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
            **access.authorizer("ANONYMOUS"), "allow.everyone.if.no.acl.found": "true"}
# A member id that a broker has generated.
GENERATED = re.compile(r"[\w-]{22,}")
# Patterns of `step: field: values`, with the reason for the difference.
KNOWN = {
    r"^static_members: b rejoins:": "a static member may rejoin with its own id, so that it gets back in after a fencing or a lost response",
    r"^migration: downgraded: DescribeGroups .: \.Groups\.Members\.MemberAssignment: Strandline \[b''\]":
        "only a stable classic group shows its assignments (G-80)",
    r"^(topics: CreatePartitions none 2|configs: describe 2 'none'): \.Results\.ErrorMessage: Strandline \['text'\]": "Kafka sends no message",
    r"^configs: 2 'other': describe retention\.ms: \.Results\.Configs\[retention\.ms\]\.Synonyms\.": "Kafka omits the default log.retention.hours (D-34)",
    r"^logs: DescribeLogDirs .*: \.Results\.(LogDir|UsableBytes):": "the files on disk",
    r"^settings: (principal|sasl\.(kerberos|login)|ssl\.(engine|keymanager|trustmanager|protocol|provider|secure))\S*: "
    r"(described: \S+ Strandline \[None\]|per broker: \.ErrorCode: Strandline \[42\])": "a security setting without an effect is rejected",
    r"^settings: sasl\.jaas\.config: per broker: \.ErrorCode: Strandline \[42\]": "the listener's own entry would hide this one",
    r"^settings: config\.providers: described: \.ReadOnly": "references in dynamic settings are not resolved",
    r"^settings: \S+(throttled\.rate|dirs\.io\.max\.bytes\.per\.second|offload\.enable): described: .*Kafka \[None\]":
        "Kafka describes these only while they are set",
    r"^settings: (ssl\.(key|trust)store\.(location|type)|min\.insync\.replicas): per broker: \.ErrorCode: Strandline \[0\]": "a tool may write back the current value (D-42)",
}
# Kafka cannot remove a voter that `controller.quorum.voters` names. Strandline can.
KAFKAS_EXCEPTIONS = {"removeRaftVoter": "UnsupportedVersionException"}


def without_generated_ids(value, name=""):
    if isinstance(value, dict):
        return {name: without_generated_ids(each, name) for name, each in value.items()}
    if isinstance(value, list):
        return [without_generated_ids(each, name) for each in value]
    return "generated" if name in ("MemberId", "Leader") and GENERATED.fullmatch(value or "") else value


def configured(broker):
    """Gives a broker two log directories and a second listener with logins."""
    broker.users = f"127.0.0.1:{free_ports(1)[0]}"
    listeners = f"PLAINTEXT://{broker.bootstrap},USERS://{broker.users}"
    controller = f",CONTROLLER://127.0.0.1:{broker.second_port}" if broker.kind == "kafka" else ""
    broker.settings |= {"listeners": listeners + controller, "advertised.listeners": listeners, "log.dirs": f"{broker.dir}/logs,{broker.dir}/second"}
    return broker


def responses(broker):
    def connect():
        return wire.Connection(broker.bootstrap, timeout=60)

    def ask(api, version, request):
        return comparison.ask(connect, api, version, request)

    def ask_as_alice(api, version, request):
        return comparison.ask(lambda: access.log_in(broker.users, "alice"), api, version, request)

    with connect() as connection:
        ids = raw_group.prepare(connection, events=4, other=2, last=1)
    # Alice may create tokens for every user except this one.
    access.create(broker.bootstrap, [{**access.creation("alice", "-All Topic User:denied"), "ResourceType": 7}])
    named = {"settings": setting_steps(ask), "anonymous tokens": token_steps(ask), "tokens": token_steps(ask_as_alice)}
    steps = [*group_steps(ask, ids), *admin_steps(ask), *((f"{name}: {step}", response) for name in named for step, response in named[name])]
    return {step: without_generated_ids(response) for step, response in steps}


def disable_streams_groups(kafka):
    updates = [{"Feature": "streams.version", "UpgradeType": 2}]
    with wire.Connection(kafka.bootstrap, timeout=60) as connection:
        def is_enabled():
            return "streams.version" in repr(messages.call(connection, "ApiVersions", 3, {"ClientSoftwareName": "tests", "ClientSoftwareVersion": "1"})["FinalizedFeatures"])

        equal(messages.errors(messages.call(connection, "UpdateFeatures", 2, {"FeatureUpdates": updates})), set(), "errors of UpdateFeatures")
        wait_until(lambda: not is_enabled(), "Kafka to disable streams groups")


def java_outcomes(broker):
    """Returns {method: (`ok` or the exception, its message)}."""
    done = subprocess.run([*JAVA, "EveryAdminMethod", broker.users, access.jaas([], own="alice")], capture_output=True, text=True, timeout=240)
    require(done.returncode == 0, done.stdout + done.stderr[-2000:])
    return {method: tuple(rest) for method, *rest in (line.split("\t") for line in done.stdout.splitlines())}


def documented_errors():
    """Returns {method: exception} from the table in the reference."""
    rows = re.findall(r"^\| (`.*?) \| `(\w+Exception)` \|", (TESTS.parent / "docs/reference/apis.md").read_text(), re.MULTILINE)
    return {method: exception for methods, exception in rows for method in re.findall(r"`(\w+)`", methods)}


def main():
    suite = Suite("compare-admin")
    with suite.story(), configured(Strandline(SETTINGS)) as ours, configured(Kafka(SETTINGS)) as kafka, ThreadPoolExecutor() as pool:
        with suite.check("the responses equal Kafka's, except for the known differences"):
            require(comparison.compare(*pool.map(responses, (ours, kafka)), KNOWN), "see the lines above")
        with suite.check("every method of Java's Admin works or fails as documented", needed=True):
            disable_streams_groups(kafka)
            own, kafkas = pool.map(java_outcomes, (ours, kafka))
            failures = {method: outcome for method, outcome in own.items() if outcome[0] != "ok"}
            print(*(f"{method}: {': '.join(outcome)}" for method, outcome in failures.items()), f"{len(own)} methods", sep="\n")
            equal({method: outcome[0] for method, outcome in failures.items()}, documented_errors(), "exceptions")
        with suite.check("Java's Admin sees the same from a Kafka without streams groups"):
            equal({method: kafkas[method][0] for method in own if kafkas[method][0] != own[method][0]}, KAFKAS_EXCEPTIONS, "Kafka's other outcomes")
    suite.finish()


if __name__ == "__main__":
    main()
