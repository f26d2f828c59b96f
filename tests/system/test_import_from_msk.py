"""A move from a Kafka with Amazon MSK's default: `allow.everyone.if.no.acl.found=true`, and no ACLs."""

import json
import ssl

import pytest

import load
import messages
import wire
from admin_commands import AdminCommands
from checks import Failed
from import_page import Page
from import_source import AUTHORIZER, SecuredSource, password
from import_steps import ONLY_DEFAULTS, Import, Row, assert_same, commit, committed, consumer, send, write_properties
from operated import LIMIT_S, eventually, numbered
from share_group import ShareGroup

# One worker runs the file, so that Kafka starts once.
pytestmark = pytest.mark.xdist_group("msk")

SETTING = "allow.everyone.if.no.acl.found"


@pytest.fixture(scope="module")
def msk():
    source = SecuredSource()
    source.node.settings |= {SETTING: "true", "delegation.token.secret.key": "key", "unclean.leader.election.enable": "true"}
    source.node.settings |= {"group.initial.rebalance.delay.ms": 0}
    with source.node:
        source.await_login()
        source.run("users", "set", "importer", stdin=password("importer"))
        yield source


@pytest.fixture
def site(operate):
    return operate(1, ONLY_DEFAULTS | AUTHORIZER).start()


def login_of_shop(msk):
    """Returns the settings of a client that is no super user."""
    login = {"sasl.mechanism": "PLAIN", "sasl.username": "shop", "sasl.password": password("shop")}
    return {"bootstrap.servers": msk.sasl, "security.protocol": "SASL_SSL", "ssl.ca.location": str(msk.trust_store), **login}


def create_token(msk):
    """Returns the id of a new delegation token of the user shop."""
    with wire.Connection(msk.sasl, LIMIT_S, tls=ssl.create_default_context(cafile=msk.trust_store)) as connection:
        messages.call(connection, "SaslHandshake", 1, {"Mechanism": "PLAIN"})
        messages.call(connection, "SaslAuthenticate", 1, {"AuthBytes": f"\0shop\0{password('shop')}".encode()})
        created = messages.call(connection, "CreateDelegationToken", 2, {"MaxLifetimeMs": -1})
    assert not created["ErrorCode"]
    return created["TokenId"]


def test_the_page_locks_out_no_client_until_the_cut_over(msk, site, tmp_path):
    for topic in ("orders", "orders.paid"):
        msk.create(topic)
    page = Page(msk, site.bootstrap, tmp_path, "orders")
    assert SETTING not in page.run("If the source is open by default")
    eventually(lambda: "orders" in msk.run("acls", "list"), "the grant")
    assert "may be hidden" not in page.run("2. Copy")

    producer = load.producer(msk.sasl, **login_of_shop(msk))
    send(producer, "orders", "during the copy")
    with consumer(msk, "billing", login_of_shop(msk)) as member:
        member.subscribe(["orders"])
        assert Row.of(member.poll(LIMIT_S)).offset == 0
        member.commit(asynchronous=False)

    promotion = page.run("3. Cut over")
    assert "accept producers" in promotion
    assert "no ACL allows access to some groups (billing)" in promotion
    assert_same(msk, site, "orders")
    assert committed(site, "billing", "orders") == 1
    with pytest.raises(Failed, match="TOPIC_AUTHORIZATION_FAILED"):
        send(producer, "orders", "late")


def test_only_a_first_acl_gets_a_warning(msk, operate, site):
    def warning(side, *resource):
        words = ("acls", "add", "--principal", "ann", "--operation", "describe", "--dry-run", "--json", *resource)
        done = AdminCommands(side).run(*words)
        assert done.returncode == 0
        assert len(json.loads(done.stdout)["acls"]) == 1
        return "".join(line for line in done.stderr.splitlines() if SETTING in line)

    msk.allow("bob", "read", "--topic", "audit.", "--prefixed")
    assert not warning(msk, "--topic", "audit.logins")
    assert not warning(msk, "--topic", "audit.log", "--prefixed")
    for resource, named in (
        (("--topic", "audit"), "topic audit: if"),
        (("--topic", "audit", "--prefixed"), "each topic that starts with audit"),
        (("--topic", "*"), "each topic"),
        (("--group", "audit.logins"), "group audit.logins"),
        (("--transactional-id", "audit.logins"), "transactional id audit.logins"),
        (("--cluster",), "the cluster"),
    ):
        assert f"is the first ACL on {named}" in warning(msk, *resource)
    assert not warning(site, "--topic", "audit")
    assert "topic audit: because" in warning(operate(1, AUTHORIZER | {SETTING: "true"}).start(), "--topic", "audit")


def test_the_plan_names_what_is_left_behind(msk, site, tmp_path):
    msk.create("stock", flush_ms=1000, retention_ms=5_000_000)
    for topic in ("prices", "__stock-heartbeat"):
        msk.create(topic)
    msk.write("stock", numbered("item"))
    for group, topic in (("whole", "stock"), ("split", "stock"), ("split", "prices"), ("other", "prices")):
        commit(msk, group, topic, 0)
    assert ShareGroup(msk, "queue").heartbeat("one", 0, ["absent"])["ErrorCode"] == 0
    join = {"GroupId": "workers", "SessionTimeoutMs": 300_000, "RebalanceTimeoutMs": 1000, "ProtocolType": "connect"}
    assert not messages.errors(ShareGroup(msk, "workers").ask("JoinGroup", 3, join | {"Protocols": [{"Name": "default"}]}))
    topology = {"Epoch": 0, "Subtopologies": [{"SubtopologyId": "0", "SourceTopics": ["stock"]}]}
    beat = {"GroupId": "counter", "MemberId": "one", "RebalanceTimeoutMs": 1000, "ProcessId": "one", "Topology": topology}
    beat |= {tasks: [] for tasks in ("ActiveTasks", "StandbyTasks", "WarmupTasks")}
    assert not ShareGroup(msk, "counter").ask("StreamsGroupHeartbeat", 0, beat)["ErrorCode"]
    msk.run("configs", "set", "--group", "future", "consumer.session.timeout.ms=50000")
    msk.run("quotas", "set", "--user", "ann", "producer_byte_rate=1000")
    msk.run("quotas", "set", "--user", "bob", "producer_byte_rate=2000")
    assert site.command("quotas", "set", "--user", "bob", "producer_byte_rate=2000").returncode == 0
    token = create_token(msk)
    moving = Import(site, msk.sasl, write_properties(tmp_path / "login", msk.login("limited")))

    def found():
        plan = moving.report("plan", "--topics", "stock|__stock.*")
        assert {it["subject"] for it in plan["not_checked"]} == {"users", "delegation_tokens", "topics"}
        named = {(it["subject"], it["name"], it["detail"]) for it in plan["left_behind"]}
        assert named >= {
            ("users", "importer", "SCRAM-SHA-512"),
            ("quotas", "user ann", "producer_byte_rate=1000"),
            ("delegation_tokens", f"{token} of User:shop", None),
            *(("groups", group, None) for group in ("other", "queue", "workers", "counter")),
            ("groups", "split", "topic prices"),
            ("group_settings", "future", "consumer.session.timeout.ms=50000"),
            ("topics", "__stock-heartbeat", None),
            ("topic_settings", "stock", "flush.ms=1000"),
            ("topic_settings", "stock", "unclean.leader.election.enable=true"),
        }
        return str(named)

    named = eventually(found, "the changes in Kafka")
    assert [it for it in ("whole", "user bob", "retention.") if it in named] == []
    text = moving.run("plan", "--topics", "stock").stdout
    assert "left behind: groups (counter): Strandline has no streams groups" in text
