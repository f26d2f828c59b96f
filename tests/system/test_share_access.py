"""ACLs and quotas of running share sessions on three brokers. `access_table.py` has the permissions of each request."""

import pytest

import access
import quota_requests
from broker import free_ports
from operated import COLD, eventually
from share_queue import SHORT_SHARE_WAITS, Queue
from share_session import Ack, ShareSession

LOGINS = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.users.plain.sasl.jaas.config": access.jaas(["alice", "bob"]),
}
PERMISSIONS = ("Read Group jobs", "Read Topic jobs")


@pytest.fixture
def secured(operate):
    """A queue, and a session of Alice and of Bob."""
    site = operate(3, SHORT_SHARE_WAITS | LOGINS | access.authorizer("ANONYMOUS"))
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
    for node, address in zip(site.nodes.values(), addresses, strict=True):
        node.settings["listeners"] += f",USERS://{address}"
    queue = Queue(site.start(), "jobs").create(replicas=(1, 2, 3)).subscribe()
    for user in ("alice", "bob"):
        access.grant(site.bootstrap, user, *PERMISSIONS)
    with access.log_in(addresses[0], "alice") as alice, access.log_in(addresses[0], "bob") as bob:
        yield queue, *(ShareSession(connection, "jobs", queue.session().topic_id) for connection in (alice, bob))


def test_a_denial_applies_to_an_open_session(secured):
    queue, alice, bob = secured
    queue.write(2)
    alice.take(2)
    for kind in ("Topic", "Group"):
        access.grant(queue.brokers.bootstrap, "alice", f"-Read {kind} jobs")
        written = queue.write(1)
        denied = alice.fetch(Topics=[])
        assert (denied.error, denied.counts) == (access.DENIALS[kind], {})
        assert "value of" not in repr(denied.response)
        assert alice.acknowledge(Ack(0, 0)) == access.DENIALS[kind]
        denied = alice.fetch(Ack(1, 1))
        assert (denied.response["ErrorCode"] or denied.ack_error) == access.DENIALS[kind]
        assert bob.take(1) == dict.fromkeys(written, 1)
    alice.disconnect()
    assert bob.take(2) == {0: 2, 1: 2}


def test_the_consumer_byte_rate_throttles_only_its_user_and_wastes_no_delivery(secured):
    queue, alice, bob = secured
    quota_requests.set_quotas(queue.brokers.bootstrap, [("user", "alice")], consumer_byte_rate=50_000)
    eventually(lambda: quota_requests.describe(queue.leader())[2], "the quota")

    def is_throttled(session):
        """Transfers four seconds of the quota."""
        written, throttle_ms = queue.write([(None, bytes(200_000))]), 0
        while not (fetched := session.fetch()).counts:
            assert fetched.error == 0
            throttle_ms += fetched.response["ThrottleTimeMs"]
        assert (fetched.values, fetched.counts) == (written, dict.fromkeys(written, 1))
        assert session.acknowledge(*fetched.accepting()) == 0
        return throttle_ms + fetched.response["ThrottleTimeMs"] > 0

    assert not any(is_throttled(bob) for _ in range(6))
    assert any(is_throttled(alice) for _ in range(20))


@pytest.mark.parametrize(
    ("limit", "prefix"),
    [
        pytest.param("strandline.remote.fetch.group.bytes.per.second", "cold:", id="group"),
        pytest.param("remote.log.manager.fetch.max.bytes.per.second", "", id="broker", marks=pytest.mark.long),
    ],
)
def test_a_limit_of_cold_reads_pauses_a_backlog_but_no_local_queue(operate, limit, prefix):
    site = operate(3, SHORT_SHARE_WAITS | {limit: f"{prefix}1"}).start()
    cold, local = (Queue(site, name).create(it, (1, 2, 3)).subscribe() for name, it in (("cold", COLD), ("local", {})))
    for _ in range(40):
        cold.write([(None, bytes(500_000))])
    site.await_cold("cold")
    site.kill()
    site.start().await_whole()
    for queue in (cold, local):
        site.assign(queue.name, (1, 2, 3))
    session = cold.session()
    cold.group.join(session.member, "cold")
    counts = session.take(1)
    while (fetched := session.fetch(MaxWaitMs=1500)).counts:
        counts |= fetched.counts
    assert fetched.error == 0
    assert len(counts) < 20
    assert local.write(1) == local.drain(0)
    site.alter(None, {limit: f"{prefix}{1 << 40}"})
    assert counts | session.take(40 - len(counts)) == dict.fromkeys(range(40), 1)
