"""Every call of commands and brokers, in its bytes and in those of release 0.6.0: its permission, audit lines and metric."""

import json
import re
from typing import NamedTuple

import pytest

import access
import wire
from broker import ROOT, free_ports
from operated import DAY_MS, eventually, numbered
from releases import last_release

CREATE_TOPICS, LOG_DIRS, ALTER_MOVES, LIST_MOVES = (
    "CreateTopics",
    "DescribeLogDirs",
    "AlterPartitionReassignments",
    "ListPartitionReassignments",
)
# The key, the version, and the body before the tagged fields.
CARRIERS = {
    CREATE_TOPICS: (19, 7, b"\x01\0\0\xea\x60\0"),
    LOG_DIRS: (35, 4, b"\x01"),
    ALTER_MOVES: (45, 0, b"\0\0\x27\x10\x01"),
    LIST_MOVES: (46, 0, b"\0\0\x27\x10\x01"),
}
COMMAND, BALANCER, EXPORT, PEER, HEALTH, CONSOLE, CALLER, FAILURE, SHARE, LETTERS = (
    21370,
    21335,
    21360,
    21361,
    21362,
    21380,
    21381,
    21382,
    21390,
    21391,
)
NAME, CONTENT, REFUSAL = 21400, 21401, 21402
ID = "00000000-0000-0000-0000-000000000001"
NO_BROKER = "the sender is not a registered broker"
DENIED = "the principal is not authorized for this operation"
BROKER = "ClusterAction Cluster"


def text(value):
    return value if isinstance(value, bytes) else json.dumps(value, separators=(",", ":")).encode()


def tagged(fields):
    return wire.uvarint(len(fields)) + b"".join(wire.uvarint(tag) + sized(text(it)) for tag, it in fields.items())


def sized(data):
    return wire.uvarint(len(data)) + data


class Row(NamedTuple):
    api: str
    fields: dict
    acl: str
    change: object = None
    """The `command` of its audit line."""

    def send(self, connection):
        key, version, body = CARRIERS[self.api]
        response = connection.ask(key, version, body + tagged(self.fields))
        return bytes(response.data[response.at :])

    def is_denied(self, response):
        if NAME in self.fields:
            return bool(re.fullmatch(rb'\0\0\0\0\0\x1f\x01\x01\x9a\xa7\x01.\{"denied":".+"\}', response, re.DOTALL))
        return response == self.denial()

    def denial(self):
        if self.api == LOG_DIRS:
            return b"\0\0\0\0\0\x1f\x01\0"
        if self.api != CREATE_TOPICS:
            return b"\0\0\0\0\0\x1f" + wire.compact(DENIED) + b"\x01\0"
        operation, kind, *_ = self.acl.split()
        return command_response({"Err": {"denied": f"the principal lacks {operation.upper()} on the {kind.lower()}"}})


def command_response(result):
    return b"\0\0\0\0\x01" + tagged({COMMAND: result})


def call(name, content, acl):
    return Row(LOG_DIRS, {NAME: name.encode(), CONTENT: content}, acl)


def in_one_form(name, row):
    """Translates a row from a form of release 0.6.0."""
    if NAME in row.fields:
        return row
    tag = min(row.fields)
    content = row.fields[tag]
    if CALLER in row.fields:
        content = len(row.fields[CALLER]).to_bytes(4, "big") + row.fields[CALLER] + content
    elif tag in (COMMAND, PEER, BALANCER) and isinstance(content, str):
        content = b""
    elif tag in (COMMAND, PEER, BALANCER) and content is not None:
        [(key, content)] = content.items()
        if (tag, key) == (COMMAND, "import"):
            name = key
        elif key == "import":
            [content] = content.values()
    return call(name, content, row.acl)._replace(change=row.change)


def peer(tag, value):
    return Row(LOG_DIRS, {tag: value}, BROKER)


def command(value, acl="Alter Cluster", change=None):
    return Row(CREATE_TOPICS, {COMMAND: value}, acl, change)


def change(value):
    return command(value, change=value)


def move(value):
    return Row(ALTER_MOVES, {BALANCER: value}, "Alter Cluster", value)


UPLOAD = {"topic": "t", "ends": {"0": 0}}
REPAIR = {"topic": "t", "partitions": [0], "id": 1} | dict.fromkeys(
    ("has_files", "must_rewrite", "must_recreate", "accepts_loss"), False
)
REPAIRED = {"topic": "t"} | dict.fromkeys(("rewrite", "recreate", "accept_loss"), False)
STATE = {"topic": "t", "partitions": [0]} | dict.fromkeys(("is_spark", "allows_misfits", "lacks_compacted"), False)
# The invalid pattern ends the command before it connects.
START = {"servers": "127.0.0.1:1", "access": None, "topics": "(", "exclude": None, "copies_acls": False}
PROMOTE = {"topics": None, "ends": None, "allows_consumers": False, "is_forced": True}
RESTART = {"topic": "t", "partitions": [0]}
STRANGER = {"user": "stranger", "client_id": None, "host": None}
BETWEEN_BROKERS = {
    "share_state": peer(SHARE, [[0, {"group_id": "g", "topic_id": ID, "partition": 0}, "Describe"]]),
    "dead_letters": peer(LETTERS, bytes(20)),
    "health": peer(HEALTH, "ping"),
    "export_step": peer(EXPORT, {"attempt": 1, "step": "begin"}),
    "console_question": peer(CONSOLE, "status"),
    "console_request": Row(LOG_DIRS, {CONSOLE: b"frame", CALLER: b"127.0.0.1:1 alice"}, BROKER),
    "waiting_partitions": peer(PEER, "waiting"),
    "restore_consent": peer(PEER, {"consent": {"accepts_loss": False}}),
    "settle_rewinds": peer(PEER, {"settle": {"offset": 0, "questions": [], "answered": []}}),
    "recall_commits": peer(PEER, {"recall": {"offset": 0, "after": 0, "producers": []}}),
    "kept_logs": peer(PEER, {"kept_logs": ID}),
    "groups_at": peer(PEER, {"groups_at": ["t", [[0, 5]]]}),
    "exporter_cut": peer(PEER, "take_cut"),
    "exporter_purge_cut": peer(PEER, {"purge_cut": 7}),
    "replica_starts": peer(PEER, {"starts": [[ID, 0]]}),
    "only_in_bucket": peer(PEER, {"only_in_bucket": ID}),
    "backlogs": call("backlogs", {"places": [[ID, 0, 5]], "must_explain": False}, BROKER),
    "compacted_starts": call("compacted_starts", ID, BROKER),
    "has_table_files": peer(PEER, {"has_table_files": ID}),
    "caller_address": peer(PEER, "caller_address"),
    "identity": peer(PEER, "identity"),
    "producer_snapshot": peer(PEER, {"producers": [ID, 0, 5]}),
    "exporter_import": peer(PEER, {"import": {"command": "status"}}),
    "import_progress": peer(PEER, {"import": {"progress": 0}}),
    "import_check": peer(PEER, {"import": {"check": [ID]}}),
    "import_commit": peer(PEER, {"import": {"commit": [["g", {"t": [{"partition": 0, "offset": 1, "metadata": ""}]}]]}}),
}
ABOUT_LOGINS = {name: peer(PEER, name) for name in ("test_login", "broken_links")}
# Each row has the result in the metric, once the user has the permission.
OF_COMMANDS = {
    "disk_usage": (peer(BALANCER, None), "success"),
    "restore_list": (command("list_waiting", "Describe Cluster"), "success"),
    "restore": (change({"restore": {"accepts_loss": False}}), "success"),
    "restore_gone": (command({"abandon": {"brokers": [9], "is_dry_run": False}}, change={"gone": [9]}), "success"),
    "cut": (change("take_cut"), "success"),
    "cut_list": (command("list_kept_cuts", "Describe Cluster"), "success"),
    "cut_purge": (change({"purge_cut": 7}), "invalid"),
    "upload": (command({"upload": UPLOAD}, "Alter Topic t", {"upload": {"topic": "t"}}), "success"),
    "upload_status": (command({"describe_upload": UPLOAD}, "Describe Topic t"), "success"),
    "repair_table": (command({"repair_table": REPAIR}, "Alter Topic t", {"repair_table": REPAIRED}), "success"),
    "repair_table_status": (command({"describe_repair": REPAIR}, "Alter Topic t"), "success"),
    "current_state": (command({"current_state": STATE}, "Read Topic t"), "invalid"),
    "table_cost": (command({"estimate_table": "t"}, "Describe Topic t"), "success"),
    "cost": (call("cost", b"", "Describe Cluster"), "success"),
    "deletion_preview": (call("deletion_preview", "t", "Describe Topic t"), "success"),
    "lag_cost": (call("lag_cost", {"of_topic": "t"}, "Describe Topic t"), "success"),
    "index_status": (call("index_status", {"topic": "t", "partitions": [0]}, "DescribeConfigs Topic t"), "success"),
    "import_plan": (command({"import": {"plan": START}}), "invalid"),
    "import_start": (
        command({"import": {"start": START}}, change={"import_start": {"source": "127.0.0.1:1", "topics": "(", "acls": False}}),
        "invalid",
    ),
    "import_status": (command({"import": "status"}), "success"),
    "import_promote": (
        command({"import": {"promote": PROMOTE}}, change={"import_promote": {"topics": None, "force": True}}),
        "invalid",
    ),
    "import_cancel": (command({"import": {"cancel": None}}, change={"import_cancel": {"topics": None}}), "invalid"),
    "import_restart": (command({"import": {"restart": RESTART}}, change={"import_restart": RESTART}), "invalid"),
    "describe_clients": (call("describe_clients", {"by": [], "selection": {}, "order": "bytes"}, "Describe Cluster"), "success"),
    "list_connections": (call("list_connections", {}, "Describe Cluster"), "success"),
    "disconnect_clients": (
        call("disconnect_clients", {"selection": STRANGER, "is_dry_run": False}, "Alter Cluster")._replace(
            change={"disconnect": STRANGER}
        ),
        "success",
    ),
    "group_lag": (call("group_lag", "readers", "Describe Group readers"), "success"),
    "drain": (move({"drain": 9}), "invalid"),
    "undrain": (move({"undrain": 1}), "success"),
    "balance": (move("balance"), "success"),
    "balance_cancel": (move("cancel_balance"), "success"),
    "drain_plan": (Row(LIST_MOVES, {BALANCER: "drain"}, "Describe Cluster"), "success"),
    "balance_plan": (Row(LIST_MOVES, {BALANCER: "balance"}, "Describe Cluster"), "success"),
}
OF_THE_UNDO_WINDOW = (
    "undelete_list",
    "undelete",
    "undelete_replace",
    "rewind_list",
    "purge",
    "late_topic_list",
    "fragile_topic_list",
    "view",
    "link_survey",
    "health_check",
)
EVERY_FORM = ["one_form", "current", pytest.param("last_release", marks=[pytest.mark.long, pytest.mark.timeout(3600)])]


class Secured:
    """One broker. Alice has no ACLs at first."""

    def __init__(self, site, variant):
        [port], self.site, self.node, self.variant = free_ports(1), site, site.nodes[1], variant
        self.node.settings["listeners"] += f",SASL_PLAINTEXT://127.0.0.1:{port}"
        self.node.program = last_release() if variant == "last_release" else None
        site.start().create("t")
        self.alice = access.log_in(f"127.0.0.1:{port}", "alice")

    def known(self, rows):
        """Returns the rows in the form under test. Later calls have no form of release 0.6.0."""
        if self.variant == "one_form":
            return [(name, in_one_form(name, row)) for name, row in rows.items()]
        return [(name, row) for name, row in rows.items() if NAME not in row.fields]

    def allow_only(self, *acls):
        access.revoke(self.site.bootstrap, "alice")
        access.grant(self.site.bootstrap, "alice", *acls)

    def expect_count(self, name, result, count=1):
        assert self.node.metric("strandline_calls_total", call=name, result=result) == count, (name, result)

    def expect_line(self, name, **fields):
        wanted = {"principal": "User:alice", "call": name, **fields}

        def lines():
            return map(json.loads, (self.node.dir / "audit.log").read_text().split("\n")[:-1])

        eventually(
            lambda: any(all(it.get(key) == value for key, value in wanted.items()) for it in lines()), f"the line {wanted}"
        )

    def expect_denial(self, name, row):
        operation, kind, *_ = row.acl.split()
        self.expect_count(name, "denied")
        self.expect_line(name, event="denial", api=row.api, operation=operation, resource_type=kind)
        if row.change:
            is_gate = name in ("drain", "undrain", "balance", "balance_cancel", "disconnect_clients")
            target, result = (None, "denied") if is_gate else ({"command": row.change}, "ClusterAuthorizationFailed")
            self.expect_line(name, event="failed_change", api=row.api, target=target, result=result)


@pytest.fixture
def secured(request, operate):
    """`current` and `last_release` get the forms of release 0.6.0, which confirms that the expected bytes are its own."""
    settings = {
        **access.authorizer("ANONYMOUS"),
        "strandline.audit.log.file": "audit.log",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": access.jaas(["alice"]),
    }
    secured = Secured(operate(1, settings), request.param)
    with secured.alice:
        yield secured


@pytest.mark.parametrize("secured", EVERY_FORM, indirect=True)
def test_a_call_between_brokers_needs_cluster_action_and_a_registered_sender(secured):
    secured.allow_only("Alter Cluster")
    for name, row in secured.known(BETWEEN_BROKERS):
        assert row.is_denied(row.send(secured.alice)), name
        secured.expect_denial(name, row)
    secured.allow_only(BROKER)
    unavailable = {"unavailable": NO_BROKER}
    refusals = {NAME: {REFUSAL: unavailable}, PEER: {PEER: {"Err": unavailable}}, CONSOLE: {FAILURE: unavailable}}
    for name, row in secured.known(BETWEEN_BROKERS):
        tag = min(row.fields)
        assert row.send(secured.alice) == b"\0\0\0\0\0\0\x01" + tagged(refusals.get(tag, {tag: {"Err": NO_BROKER}})), name
        secured.expect_count(name, "unavailable")


@pytest.mark.parametrize("secured", ["current"], indirect=True)
def test_a_client_without_cluster_action_learns_only_its_own_name(secured):
    secured.allow_only("Alter Cluster")
    for name, reply in (("test_login", {"Ok": "User:alice"}), ("broken_links", {"Err": {"unavailable": NO_BROKER}})):
        assert ABOUT_LOGINS[name].send(secured.alice) == b"\0\0\0\0\0\0\x01" + tagged({PEER: reply}), name


@pytest.mark.parametrize("secured", ["current"], indirect=True)
def test_an_import_request_cannot_use_the_identity_or_the_files_of_a_broker(secured):
    secured.allow_only("Alter Cluster")
    for sasl in (["AWS_MSK_IAM", None], ["OAUTHBEARER", 'M required tokenEndpointUrl="file:token";']):
        start = START | {"topics": "t", "access": json.dumps({"tls": None, "sasl": sasl})}
        assert b"need an entry" in command({"import": {"plan": start}}).send(secured.alice)


@pytest.mark.parametrize("secured", EVERY_FORM, indirect=True)
def test_a_command_needs_its_permission_and_is_audited_under_its_name(secured):
    rows = secured.known({name: row for name, (row, _) in OF_COMMANDS.items()})
    for name, row in rows:
        secured.allow_only("Describe Cluster" if "Describe" not in row.acl else "Read Group g", "Alter Topic other")
        assert row.is_denied(row.send(secured.alice)), name
        secured.expect_denial(name, row)
    for name, row in rows:
        result = OF_COMMANDS[name][1]
        secured.allow_only(row.acl)
        assert not row.is_denied(row.send(secured.alice)), name
        secured.expect_count(name, result)
        if row.change:
            event = "change" if result == "success" else "failed_change"
            code = {"drain": "BrokerIdNotRegistered"}.get(name, "success" if result == "success" else "InvalidRequest")
            secured.expect_line(name, event=event, api=row.api, target={"command": row.change}, result=code)


@pytest.mark.parametrize("secured", ["one_form"], indirect=True)
def test_an_unknown_or_malformed_call_is_refused_and_counted(secured):
    for name, content in (("invented", b""), ("cut_purge", "seven"), ("cut", None), ("", b"{")):
        assert call(name, content, "").send(secured.alice) == b"\0\0\0\0\0\0\x01" + tagged({REFUSAL: "too_old"})
    secured.expect_count("unknown", "invalid", 4)


@pytest.mark.parametrize("secured", EVERY_FORM[1:], indirect=True)
def test_replies_keep_their_bytes(secured):
    secured.allow_only("Alter Cluster", "Alter Topic t")
    uploading = {"is_requested": False, "obstacle": None, "partition": 0, "remaining_offsets": 0}
    for name, result in {"restore": None, "restore_list": [], "upload_status": [uploading]}.items():
        assert OF_COMMANDS[name][0].send(secured.alice) == command_response({"Ok": result})
    assert OF_COMMANDS["balance"][0].send(secured.alice) == b"\0\0\0\0\0\0\0\x01" + tagged({BALANCER: None})
    assert re.fullmatch(rb"\0\0\0\0\0\x66.+\x01\x01\xd7\xa6\x01\x04null", OF_COMMANDS["drain"][0].send(secured.alice), re.DOTALL)
    assert OF_COMMANDS["drain_plan"][0].send(secured.alice).startswith(b"\0\0\0\0\0\0\x01\x01\x01\xd7\xa6\x01")
    unknown = command_response({"Err": {"invalid": "the broker does not know this request"}})
    for value in ("invented", {"purge_cut": "seven"}, b"{"):
        assert command(value).send(secured.alice) == unknown
    secured.expect_count("unknown", "invalid", 3)


@pytest.mark.parametrize("secured", EVERY_FORM[1:], indirect=True)
def test_the_undo_window_needs_permissions_on_the_topic(secured):
    def ask(value):
        response = command(value).send(secured.alice)
        return json.loads(response[response.index(b'{"', 8) :])

    for topic in ("back", "gone"):
        secured.site.history(topic)
        secured.site.delete(topic)
    assert ask({"list_undo": None}) == {"Ok": []}
    secured.allow_only("Describe Topic *")
    keys = {each["topic"]: each["key"] for each in ask({"list_undo": None})["Ok"]}
    secured.expect_count("undelete_list", "success", 2)
    undo, purge = {"undo": {"key": keys["back"], "name": "new"}}, {"purge": keys["gone"]}
    for name, value, acl in (("undelete", undo, "Read Topic back"), ("purge", purge, "Delete Topic gone")):
        assert acl.split()[0].upper() in ask(value)["Err"]["denied"]
        secured.expect_denial(name, command(value, acl, value))
    secured.allow_only("Read Topic back")
    assert ask(undo) == {"Err": {"denied": "the principal lacks CREATE on the topic's new name"}}
    secured.allow_only("Read Topic back", "Create Topic *")
    assert ask(undo) == {"Err": {"denied": "the principal lacks DELETE on the topic's old name"}}
    secured.allow_only("Read Topic back", "Create Topic *", "Delete Topic back")
    replace = {"replace": {"key": keys["back"], "name": "t"}}
    assert ask(replace) == {"Err": {"denied": "the principal lacks DELETE on the topic that it would replace"}}
    secured.expect_count("undelete_replace", "denied")
    secured.allow_only("Read Topic back", "Delete Topic back", "Create Topic new", "Delete Topic gone")
    for name, value in (("undelete", undo), ("purge", purge)):
        assert ask(value) == {"Ok": None}
        secured.expect_count(name, "success")
        secured.expect_line(name, event="change", api=CREATE_TOPICS, target={"command": value}, result="success")
    secured.allow_only("Describe Topic new")
    eventually(lambda: ask({"list_rewinds": 0})["Ok"]["partitions"], "the rewind")
    secured.allow_only("Describe Topic t")
    assert ask({"list_rewinds": 0})["Ok"]["partitions"] == []


@pytest.mark.parametrize("secured", ["current"], indirect=True)
def test_late_topics_are_listed_only_with_describe(secured):
    secured.site.write("t", numbered("old"), 30 * DAY_MS)
    assert command("list_late_topics").send(secured.alice) == command_response({"Ok": {}})
    secured.allow_only("Describe Topic t")
    assert b'{"Ok":{"t":' in command("list_late_topics").send(secured.alice)


@pytest.mark.parametrize("secured", ["current"], indirect=True)
def test_fragile_topics_need_no_right_on_the_cluster(secured):
    expected = {"Ok": {"acknowledging_one_copy": [], "blocked_by_a_stop": [], "lacking_replicas": [], "with_lowered_minimum": []}}
    assert command("list_fragile_topics").send(secured.alice) == command_response(expected)


@pytest.mark.parametrize("secured", ["current"], indirect=True)
def test_the_view_counts_hidden_topics_only_with_describe_on_the_cluster(secured):
    assert b'"hidden":null,"hides_internal_topics"' in command("describe_view").send(secured.alice)
    secured.allow_only("Describe Cluster")
    assert b'"topics":1' in command("describe_view").send(secured.alice)


def test_every_call_is_documented_and_tested():
    files = [
        *(ROOT / "broker/src").rglob("*.rs"),
        *(ROOT / "crates/reports/src").rglob("*.rs"),
        ROOT / "crates/calls/src/commands.rs",
        ROOT / "crates/cut-writer/src/messages.rs",
    ]
    defined = re.findall(r'^    pub\S* .+ -> .+, "(\w+)";$', "".join(file.read_text() for file in files), re.MULTILINE)
    served = [name for name in defined if name != "import"]
    served += re.findall(r'=> "(import_\w+)"', (ROOT / "broker/src/api/calls/commands.rs").read_text())
    documented = re.findall(r"^\| `(\w+)` \|", (ROOT / "docs/reference/calls.md").read_text(), re.MULTILINE)
    assert sorted(served) == sorted(documented) == sorted([*BETWEEN_BROKERS, *ABOUT_LOGINS, *OF_COMMANDS, *OF_THE_UNDO_WINDOW])
