"""`strandline rebuild` with bad input, with a cluster that is still alive, as a copy, and with secrets. Also checks what an idle export costs."""

import contextlib
import os
import shutil
import signal
import struct
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import load  # noqa: E402
import quota_requests  # noqa: E402
import wire  # noqa: E402
from admin_commands import AdminCommands  # noqa: E402
from bucket_commands import BucketCommands, says  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from confluent_kafka import Consumer, TopicPartition  # noqa: E402
from confluent_kafka import admin as kafka  # noqa: E402
from faulty_store import FaultyStore  # noqa: E402
from rebuilding import LIMIT_S, Report, await_cut, committed, rebuild, records, wipe  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import Strandline  # noqa: E402
from table_readers import LocalTable  # noqa: E402

INTERVAL = "strandline.recovery.interval.ms"
SETTINGS = {INTERVAL: "200", "remote.log.manager.task.interval.ms": "50", "transaction.state.log.num.partitions": "2",
            "strandline.undo.window.ms": "0"}
GROUPS = {"classic-readers": {"session.timeout.ms": 600000}, "new-readers": {"group.protocol": "consumer"}}
AT_ONCE = {"strandline_tier_max_delay_ms": 1}


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 & -(crc & 1)
    return crc ^ 0xFFFFFFFF


def send(node, topic, count, size=10, partition=0, producer=None):
    out = producer or load.producer(node.bootstrap)
    for number in range(count):
        out.produce(topic, key=f"key-{number}", value=os.urandom(size), partition=partition)
    equal(out.flush(LIMIT_S), 0, "unsent records")


def await_tiered(node, topic, partition=0):
    end = load.offset(node, topic, partition, wire.LATEST)
    wait_until(lambda: wire.list_offset(node.bootstrap, topic, partition, wire.LATEST_TIERED) == end - 1, f"{topic} to be tiered", LIMIT_S)


def commit(node, group, topic, offset):
    consumer = Consumer({"bootstrap.servers": node.bootstrap, "group.id": group, "log_level": 0})
    wait_until(lambda: consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False), "the commit", LIMIT_S)
    consumer.close()


def terminate_without_cut(site, node):
    """Stops the node cleanly, so that a rebuild need not wait, and takes its final cut back."""
    catalogue, saved = site.bucket / "recovery", node.dir / "catalogue"
    shutil.copytree(catalogue, saved)
    node.terminate()
    shutil.rmtree(catalogue)
    shutil.move(saved, catalogue)


def take_last_cut(node):
    """Takes the last cut for an hour."""
    wire.set_config(node.bootstrap, wire.BROKER, "", INTERVAL, "3600000")
    done = AdminCommands(node).run("cut")
    require("has everything" in done.stdout, done.stdout + done.stderr)
    wait_until(lambda: node.metric("strandline_recovery_point_age_seconds") > 1, "the export to pause", LIMIT_S)


def await_heartbeats(bucket, count):
    for _ in range(count):
        [path] = wait_until(lambda: list(bucket.glob("recovery/*/heartbeat")), "a heartbeat", LIMIT_S)
        before = path.stat().st_mtime_ns
        wait_until(lambda: path.stat().st_mtime_ns != before, "a heartbeat", LIMIT_S)


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 0xFF
    path.unlink()
    path.write_bytes(data)


class Site:
    """A bucket, and the nodes that use it."""

    def __init__(self, stack, original=None):
        self.stack, self.bucket = stack, Path(stack.enter_context(tempfile.TemporaryDirectory()))
        if original:
            shutil.copytree(original.bucket, self.bucket, dirs_exist_ok=True)
        self.commands = BucketCommands.directory(self.bucket)

    def node(self, settings=None):
        node = Strandline({**SETTINGS, "strandline.store.url": f"file://{self.bucket}", **(settings or {})})
        self.stack.callback(node.close)
        return node

    def cuts(self):
        return sorted(self.bucket.glob("recovery/*/cuts/" + "?" * 20))

    def chain(self, topic):
        return self.bucket / Path(self.commands.segments(topic)[0]["location"]).parent

    def contents(self, pattern="**/*"):
        return {path: path.read_bytes() for path in self.bucket.glob(pattern) if path.is_file() and "probe" not in path.parts}


def fill(node):
    """Creates topics of all kinds. Returns their records."""
    load.create(node, "tiered", **AT_ONCE)
    for _ in range(2):
        send(node, "tiered", 3, 400_000)
        await_tiered(node, "tiered")
    wire.set_topic_config(node.bootstrap, "tiered", "strandline.tier.max.delay.ms", "3600000")
    load.create(node, "compacted", cleanup_policy="compact", remote_storage_enable="false")
    load.create(node, "local", remote_storage_enable="false")
    load.create(node, "removed", **AT_ONCE)
    for topic in ("tiered", "compacted", "local", "removed"):
        send(node, topic, 10)
    wire.delete_topic(node.bootstrap, "removed")
    commit(node, "readers", "tiered", 16)
    await_cut(node)
    return {topic: records(node, topic) for topic in ("tiered", "compacted")}


def bad_input(check, stack):
    lost = Site(stack)
    old = lost.node().start()
    expected = fill(old)
    with check("an idle cluster only writes its heartbeat"):
        def counts():
            return [old.metric("strandline_store_requests_total", op=op) for op in ("put", "get", "list")]

        def is_idle():
            before, cuts = counts(), lost.cuts()
            await_heartbeats(lost.bucket, 5)
            puts, gets, lists = (now - then for now, then in zip(counts(), before))
            require(lost.cuts() == cuts and lists == 0 and abs(puts - gets) <= 2, f"{puts} PUT, {gets} GET, {lists} LIST")
            return True

        wait_until(is_idle, "the requests of an idle cluster", 60)
    with check("the keys can be listed by cluster and topic"):
        [index] = lost.bucket.glob("recovery/*/topics/tiered/*")
        equal(lost.bucket / index.read_text().strip(), lost.chain("tiered"), "the partition's prefix")
    with check("a client cannot ask for a step of a cut"), wire.Connection(old.bootstrap, LIMIT_S) as connection:
        step = b'{"attempt":1,"step":"begin"}'
        name = wire.uvarint(21400) + b"\x0bexport_step"
        response = connection.ask(35, 4, b"\1\2" + name + wire.uvarint(21401) + wire.uvarint(len(step)) + step).data
        require(b"not a registered broker" in response, response)
    with check("a rebuild of a live cluster is refused"):
        says(rebuild(lost.node()), 1, "the cluster is still alive")
    equal(old.terminate(), 0, "exit code")
    equal(old.complaints(), [], "log lines")
    cluster_id = lost.cuts()[0].parts[-3]

    def refused(site, text, *options, settings=None):
        node, before = site.node(settings), site.contents()
        says(rebuild(node, *options), 1, text)
        require(site.contents() == before, "the bucket was changed")
        return node

    with check("a directory that is not empty, a bucket without a catalogue, a wrong cluster and a shorter retention are refused"):
        says(rebuild(old), 1, "is not empty")
        equal(old.start().terminate(), 0, "exit code of the untouched node")
        refused(Site(stack), "has no cut")
        refused(lost, f"only of {cluster_id}", "--cluster", "other")
        node = refused(lost, "log.retention.ms=604800000", settings={"log.retention.hours": "1"})
        equal(list((node.dir / "data").rglob("rebuild*")), [], "files of the refused rebuild")
    with check("an empty node with the old cluster id does not replace the catalogue"):
        require("run 'strandline rebuild'" in lost.node({"strandline.cluster.id": cluster_id}).refuses()[1], "another error")
    with check("an intact catalogue restores all but the topic that is neither tiered nor compacted"):
        node = Site(stack, lost).node()
        report = Report(rebuild(node))
        equal(report.incomplete(), {("local", 0): "0 to 9 (the topic is neither tiered nor compacted)"}, "missing records")
        node.start()
        equal({topic: records(node, topic) for topic in expected}, expected, "records")
        equal(committed(node, "readers", "tiered"), [16], "offsets")
        equal(load.offset(node, "local", 0, wire.LATEST), 10, "the next offset of the lost topic")
        require(("removed", 0) not in wire.partitions(node.bootstrap), "a deleted topic is back")
        await_cut(node)
        equal(node.complaints(), [], "log lines")
        node.kill()
    with check("a catalogue that is newer than the program is refused"):
        site = Site(stack, lost)
        body = bytearray(site.cuts()[-1].read_bytes()[:-4])
        body[8:12] = struct.pack(">HH", 9, 9)
        site.cuts()[-1].write_bytes(body + struct.pack(">I", crc32c(body)))
        refused(site, "newer than this program", "--accept-loss")
        site.commands.expect([("newer_version", str(site.cuts()[-1].relative_to(site.bucket)))])
    with check("a damaged cut is refused, or replaced by the previous one"):
        site = Site(stack, lost)
        flip(site.cuts()[-1])
        site.commands.expect([("corrupt", str(site.cuts()[-1].relative_to(site.bucket)))])
        node = refused(site, "its checksum is wrong")
        require("cannot be used" in Report(rebuild(node, "--accept-loss")).text, "no note")
        require(len(records(node.start(), "tiered")) >= 6, "tiered records are missing")
        node.kill()
        site = Site(stack, lost)
        for path in site.cuts():
            flip(path)
        refused(site, "no intact cut", "--accept-loss")
    with check("a missing cut is noticed"):
        site = Site(stack, lost)
        # The stop may have come between the last cut and its heartbeat.
        next(site.bucket.glob("recovery/*/heartbeat")).write_text(f"1 {int(site.cuts()[-1].name)} 0")
        site.cuts()[-1].unlink()
        refused(site, "is missing")
    for name, damage in (("damaged", flip), ("missing", Path.unlink)):
        with check(f"a {name} object is refused, or its records are left out and the group's offset is lowered"):
            site = Site(stack, lost)
            for path, data in site.contents("recovery/*/objects/*").items():
                if any(value in data for _, value in list(expected["tiered"].values())[6:]):
                    damage(path)
            node = refused(site, "--accept-loss")
            report = Report(rebuild(node, "--accept-loss"))
            equal(report.incomplete()["tiered", 0], "6 to 15 (an object of the cut is missing or damaged)", "missing records")
            equal(len(records(node.start(), "tiered")), 6, "records")
            require(committed(node, "readers", "tiered")[0] <= 6, "the group is ahead of the records")
            node.kill()
    with check("a missing chain is refused, or the partition keeps its un-tiered records"):
        site = Site(stack, lost)
        shutil.rmtree(site.chain("tiered") / "manifest")
        node = refused(site, "0 to 5 (its chain is missing or too short)")
        Report(rebuild(node, "--accept-loss"))
        equal(records(node.start(), "tiered"), dict(list(expected["tiered"].items())[6:]), "records")
        node.kill()
    with check("a damaged manifest is refused; without it, the chain gets a gap"):
        site = Site(stack, lost)
        manifests = sorted((site.chain("tiered") / "manifest").iterdir())
        kept = site.commands.segments("tiered")[0]["last_offset"]
        flip(manifests[-1])
        node = refused(site, "Restore this manifest", "--accept-loss")
        for path in manifests[1:]:
            path.unlink()
        Report(rebuild(node, "--accept-loss"))
        equal(records(node.start(), "tiered"), {place: it for place, it in expected["tiered"].items() if not kept < place[1] < 6}, "records")
        node.kill()


def older_than_the_chains(check, stack):
    site = Site(stack)
    node = site.node().start()
    admin = kafka.AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
    with check("a partition with transactions is tiered, and loses deleted records, only up to the newest cut"):
        for topic in ("debits", "doomed", "grown", "plain"):
            load.create(node, topic, **AT_ONCE)
        load.create(node, "credits")
        send(node, "doomed", 5)
        producer = load.producer(node.bootstrap, transactional_id="transfers")
        producer.init_transactions(LIMIT_S)

        def transfer():
            producer.begin_transaction()
            for topic in ("debits", "credits"):
                send(node, topic, 2, producer=producer)
            producer.commit_transaction(LIMIT_S)

        transfer()
        wait_until(lambda: load.offset(node, "debits", 0, wire.LATEST) == 3, "the marker")
        await_tiered(node, "debits")
        take_last_cut(node)
        transfer()
        [deletion] = admin.delete_records([TopicPartition("debits", 0, 2)]).values()
        deletion.result(LIMIT_S)
        for _ in range(3):
            send(node, "plain", 1)
            await_tiered(node, "plain")
        ranges = site.commands.segments("debits")
        equal((ranges[0]["first_offset"], ranges[-1]["last_offset"]), (0, 2), "the chain")
    with check("a catalogue that is older than the chains is completed from them, and names the transactions that lost a part"):
        # A stop would record a cut that the node needs at its start.
        node.kill()
        node.settings["strandline.recovery.untiered.enable"] = "false"
        node.start()
        await_tiered(node, "debits")
        wire.delete_topic(node.bootstrap, "doomed")
        load.create(node, "later", 2, **AT_ONCE)
        admin.create_partitions([kafka.NewPartitions("grown", 3)])["grown"].result(LIMIT_S)
        for topic, index in (("later", 1), ("grown", 2)):
            send(node, topic, 4, partition=index)
            await_tiered(node, topic, index)
        wait_until(lambda: not site.commands.segments("doomed"), "the tombstone", LIMIT_S)
        expected = {topic: records(node, topic, count) for topic, count in (("later", 2), ("grown", 3), ("plain", 1), ("debits", 1))}
        terminate_without_cut(site, node)
        wipe(node)
        report = Report(rebuild(node))
        for text in ("topic doomed was deleted", "topic later is newer than the cut", "topic grown has grown", "transfers (producer", "may have lost a part: debits-0"):
            require(text in report.text, f"no '{text}' in:\n{report.text}")
        node.start()
        equal({topic: records(node, topic, 1 + max(index for index, _ in rows)) for topic, rows in expected.items()}, expected, "records")
        require(("doomed", 0) not in wire.partitions(node.bootstrap), "a deleted topic is back")
        node.kill()


def table(check, stack):
    with check("a table has no row of a transaction that the rebuild aborts, and continues"):
        site = Site(stack)
        node = site.node().start()
        load.create(node, "events", strandline_table_format="parquet", **AT_ONCE)
        load.create(node, "plain", strandline_table_format="parquet", **AT_ONCE)
        rows, producer = LocalTable(site.bucket, "events"), load.producer(node.bootstrap, transactional_id="transfers")
        send(node, "events", 2)
        producer.init_transactions(LIMIT_S)
        producer.begin_transaction()
        send(node, "events", 2, producer=producer)
        await_cut(node)
        take_last_cut(node)
        producer.commit_transaction(LIMIT_S)
        # This gives the other topic the time to tier and convert too much.
        for count in range(1, 4):
            send(node, "plain", 1)
            LocalTable(site.bucket, "plain").await_offsets(list(range(count)))
        terminate_without_cut(site, node)
        wipe(node)
        require("was open, and is aborted" in Report(rebuild(node)).text, "no open transaction")
        wire.set_config(node.start().bootstrap, wire.BROKER, "", INTERVAL, "200")
        # A running broker would notice the shorter interval only after 30 s.
        node.terminate()
        send(node.start(), "events", 1)
        equal([offset for _, offset in records(node, "events")], [0, 1, 5], "offsets")
        rows.await_offsets([0, 1, 5])
        node.kill()


def name_used_again(check, stack):
    site = Site(stack)
    node = site.node().start()
    with check("a topic that has replaced one in the catalogue returns instead of it", True):
        load.create(node, "events", **AT_ONCE)
        await_cut(node)
        [old] = site.bucket.glob("recovery/*/topics/events/*")
        chain = Path(old.read_text().strip())
        node.terminate()
        node.settings[INTERVAL] = "0"
        node.start()
        wire.delete_topic(node.bootstrap, "events")
        load.create(node, "events", **AT_ONCE)
        send(node, "events", 5)
        await_tiered(node, "events")
        wait_until(lambda: list((site.bucket / chain).glob("manifest/" + "?" * 20)), "the tombstone", LIMIT_S)
        node.terminate()
        equal(Report(rebuild(Site(stack, site).node())).partitions["events", 0][:2], (0, 5), "offsets")
    with check("without the old topic's tombstone, the new one's records are not dropped silently"):
        shutil.rmtree(site.bucket / chain)
        says(rebuild(site.node()), 1, "--accept-loss")
        require("another topic has its name" in Report(rebuild(site.node(), "--accept-loss")).text, "no note")


def partly_cut_off(check, stack):
    s3 = stack.enter_context(SeaweedFS())
    cluster = stack.enter_context(contextlib.closing(Cluster(3, {**SETTINGS, **s3.settings()}, env=s3.environment())))
    proxies = {node: stack.enter_context(FaultyStore(s3)) for node in (1, 3)}
    for node, proxy in proxies.items():
        cluster.brokers[node].settings |= proxy.settings()
    cluster.start()
    exporter = cluster.brokers[1]
    with check("cuts continue, and are marked as stale, while one broker cannot reach the store", True):
        cluster.assignment = (3,)
        load.create(cluster, "events")
        await_cut(exporter)
        proxies[3].deny()
        send(cluster, "events", 5)
        wait_until(lambda: exporter.metric("strandline_recovery_point_age_seconds") > 5, "the recovery point to age", LIMIT_S)
        cuts = exporter.metric("strandline_recovery_cuts_total")
        wait_until(lambda: exporter.metric("strandline_recovery_cuts_total") > cuts, "a cut", LIMIT_S)
        require(exporter.metric("strandline_recovery_point_age_seconds") > 5, "the recovery point hides the missing records")
        proxies[3].heal()
        await_cut(exporter)
    with check("a rebuild is refused while only the exporting broker cannot reach the store"):
        proxies[1].deny()
        wait_until(lambda: exporter.metric("strandline_recovery_point_age_seconds") > 2, "the export to stop", LIMIT_S)
        node = stack.enter_context(contextlib.closing(Strandline({**SETTINGS, **s3.settings()}, s3.environment())))
        says(rebuild(node), 1, "the cluster is still alive")


def without_untiered_records(check, stack):
    with check("without the un-tiered records, offsets are lowered and transactions that lost a part are listed"):
        node = Site(stack).node({"strandline.recovery.untiered.enable": "false"}).start()
        load.create(node, "debits", **AT_ONCE)
        load.create(node, "credits", cleanup_policy="compact", remote_storage_enable="false")
        send(node, "debits", 5)
        await_tiered(node, "debits")
        wire.set_topic_config(node.bootstrap, "debits", "strandline.tier.max.delay.ms", "3600000")
        producer = load.producer(node.bootstrap, transactional_id="transfers")
        producer.init_transactions(LIMIT_S)
        producer.begin_transaction()
        for topic in ("debits", "credits"):
            send(node, topic, 2, producer=producer)
        producer.commit_transaction(LIMIT_S)
        commit(node, "readers", "debits", 7)
        _, old_id, _ = wire.init_producer_id(node.bootstrap, "idle")
        await_cut(node)
        node.terminate()
        wipe(node)
        report = Report(rebuild(node))
        for text in ("un-tiered records were not in the cut", "may have lost a part: debits-0", "group readers continues debits-0 at offset 5 instead of 7"):
            require(text in report.text, f"no '{text}' in:\n{report.text}")
        equal(committed(node.start(), "readers", "debits"), [5], "offsets")
        _, new_id, _ = wait_until(lambda: (found := wire.init_producer_id(node.bootstrap, "idle"))[0] == 0 and found, "a producer id")
        require(new_id > old_id, "a transactional id kept its producer id, so its epochs can repeat")
        node.kill()


def survivor(check, stack):
    site = Site(stack)
    old, new = site.node().start(), site.node()
    with check("an old broker that wakes up after the rebuild changes no chain, and stops", True):
        load.create(old, "events", 2, **AT_ONCE)
        send(old, "events", 5)
        await_tiered(old, "events")
        members = [Consumer({"bootstrap.servers": old.bootstrap, "group.id": group, "log_level": 0, "enable.auto.commit": False,
                             "max.poll.interval.ms": 600000, **settings}) for group, settings in GROUPS.items()]
        for member in members:
            member.subscribe(["events"])
            wait_until(lambda: not member.poll(0.05) and member.assignment(), "the assignment", LIMIT_S)
        await_cut(old)
        connection = stack.enter_context(wire.Connection(old.bootstrap, LIMIT_S))
        old.freeze()
        Report(rebuild(new))
        chains = site.contents("*/*/*/*/manifest/*")
        old.process.send_signal(signal.SIGCONT)
        with contextlib.suppress(wire.Closed, OSError):
            for index in range(2):
                wire.produce(connection, "events", index, wire.batch(wire.record(0, b"old", b"old")))
        require(old.process.wait(LIMIT_S) == 1 and old.logged("the cluster was rebuilt"), old.log_tail())
        require(site.contents("*/*/*/*/manifest/*") == chains, "the old broker has written a manifest")
    with check("the old broker does not start again, and the new one tiers its records"):
        require("the cluster was rebuilt" in old.refuses()[1], old.log_tail())
        new.start()
        for index in range(2):
            send(new, "events", 5, partition=index)
            await_tiered(new, "events", index)
        equal(len(records(new, "events", 2)), 15, "records")
    with check("the members of groups are removed, so that a surviving one cannot commit its old position"):
        admin = kafka.AdminClient({"bootstrap.servers": new.bootstrap, "log_level": 0})
        for name, described in admin.describe_consumer_groups(list(GROUPS)).items():
            group = described.result(LIMIT_S)
            equal((group.state.name, group.members), ("EMPTY", []), name)
        equal(new.complaints(), [], "log lines")
        new.kill()


def copy(check, stack):
    site = Site(stack)
    original = site.node().start()
    expected = fill(original)
    load.create(original, "table", strandline_table_format="parquet", **AT_ONCE)
    send(original, "table", 5)
    wait_until(lambda: list(site.bucket.glob("tables/table/**/*.parquet")), "the table", LIMIT_S)
    await_cut(original)
    old_id = site.cuts()[0].parts[-3]
    node = site.node({"strandline.tier.delete.delay.ms": "0", "strandline.tier.sweep.interval.ms": "200"})
    with check("a copy of a live cluster has its records, its offsets and a table of its own", True):
        report = Report(rebuild(node, "--as-copy"))
        require(report.cluster_id != old_id, "the copy has the original's id")
        node.start()
        equal({topic: records(node, topic) for topic in expected}, expected, "records")
        equal(committed(node, "readers", "tiered"), [16], "offsets")
        wait_until(lambda: list(site.bucket.glob(f"tables-of-{report.cluster_id}/table/*/{report.cluster_id}/**/*.parquet")), "the copy's table", LIMIT_S)
    with check("both clusters continue on their own"):
        for each, count in ((original, 1), (node, 2)):
            wire.set_topic_config(each.bootstrap, "tiered", "strandline.tier.max.delay.ms", "1")
            send(each, "tiered", count)
            await_tiered(each, "tiered")
        equal([len(records(each, "tiered")) for each in (original, node)], [17, 18], "records")
        await_cut(node)
        # The copy is marked, so only the original is a candidate.
        says(rebuild(site.node(), "--as-copy"), 0, old_id)
        equal(original.terminate(), 0, "exit code")
        require({kind for kind, _ in site.commands.findings()} <= {"cluster", "orphan"}, site.commands.verify().stdout)
    with check("the copy sweeps and deletes its topics without touching the original's objects"):
        def owned():
            # The copy's files and directories may vanish during the listing.
            return wait_until(lambda: {path: data for path, data in site.contents().items() if old_id in path.parts}, "the original's objects")

        before, sweeps = owned(), node.metric("strandline_sweeps_total")
        wait_until(lambda: node.metric("strandline_sweeps_total") > sweeps + 4, "the sweeps", LIMIT_S)
        for topic in ("tiered", "table"):
            wire.delete_topic(node.bootstrap, topic)
        remains = lambda: [*site.bucket.glob(f"*/{report.cluster_id}/*/0/0*"), *site.bucket.glob(f"tables-of-{report.cluster_id}/**/*.parquet")]  # noqa: E731
        wait_until(lambda: not remains(), "the deletions", LIMIT_S)
        require(owned() == before, "the original's objects have changed")
        equal(node.complaints() + original.complaints(), [], "log lines")
        node.kill()


def secrets(check, stack):
    acl = kafka.AclBinding(kafka.ResourceType.TOPIC, "events", kafka.ResourcePatternType.LITERAL, "User:alice", "*", kafka.AclOperation.READ,
                           kafka.AclPermissionType.ALLOW)
    authorizer = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    for secret in (None, "MARK-passphrase"):
        with check(f"{'with' if secret else 'without'} a secret, users, ACLs and quotas return after copy-bucket, and the bucket has no password"):
            site, moved = Site(stack), Site(stack)
            node = site.node({**authorizer, "strandline.recovery.secret": secret}).start()
            admin = kafka.AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
            user = kafka.UserScramCredentialUpsertion("alice", kafka.ScramCredentialInfo(kafka.ScramMechanism.SCRAM_SHA_256, 4096), b"MARK-alice")
            admin.alter_user_scram_credentials([user])["alice"].result(LIMIT_S)
            admin.create_acls([acl])[acl].result(LIMIT_S)
            quota_requests.set_quotas(node.bootstrap, [("user", "alice")], producer_byte_rate=1024.0)
            await_cut(node)
            node.terminate()
            stored = b"".join(site.contents().values())
            require(b"MARK" not in stored and (b"alice" in stored) != bool(secret), "the bucket's content")
            says(site.commands.run("copy-bucket", site.commands.url, moved.commands.url), 0, "has all")
            if secret:
                says(rebuild(moved.node()), 1, "set strandline.recovery.secret")
                says(rebuild(moved.node({"strandline.recovery.secret": "other"})), 1, "does not decrypt")
            node = moved.node({**authorizer, "strandline.recovery.secret": secret})
            Report(rebuild(node))
            admin = kafka.AdminClient({"bootstrap.servers": node.start().bootstrap, "log_level": 0})
            equal(list(admin.describe_user_scram_credentials().result(LIMIT_S)), ["alice"], "users")
            wanted = kafka.AclBindingFilter(kafka.ResourceType.ANY, None, kafka.ResourcePatternType.ANY, None, None, kafka.AclOperation.ANY,
                                            kafka.AclPermissionType.ANY)
            equal(admin.describe_acls(wanted).result(LIMIT_S), [acl], "ACLs")
            equal(quota_requests.describe(node.bootstrap)[2], {(("user", "alice"),): {"producer_byte_rate": 1024.0}}, "quotas")
            node.kill()


def self_repair(check, stack):
    with check("a running cluster exports lost objects again, and compaction shrinks the catalogue"):
        site = Site(stack)
        node = site.node({"strandline.tier.delete.delay.ms": "0", "log.cleaner.backoff.ms": "100"}).start()
        load.create(node, "kept", cleanup_policy="compact", remote_storage_enable="false")
        load.create(node, "busy", cleanup_policy="compact", remote_storage_enable="false", segment_ms=100, min_cleanable_dirty_ratio=0.01)
        send(node, "kept", 10, 300_000)
        await_cut(node)
        for path in site.bucket.glob("recovery/*/objects/*"):
            path.unlink()
        producer = load.producer(node.bootstrap)
        for _ in range(45):
            send(node, "busy", 1, 500_000, producer=producer)
            await_cut(node)

        def is_small():
            send(node, "busy", 1, producer=producer)
            await_cut(node)
            return sum(map(len, site.contents("recovery/*/objects/*").values())) < 12_000_000

        wait_until(is_small, "the catalogue to shrink", LIMIT_S)
        expected = records(node, "kept")
        node.terminate()
        equal(node.complaints([r"the newest cut lacks objects|a cut is damaged"]), [], "log lines")
        site.commands.expect()
        wipe(node)
        equal(Report(rebuild(node)).incomplete(), {}, "missing records")
        equal(records(node.start(), "kept"), expected, "records")


def damaged_batch(check, stack):
    said = "damaged on this disk"
    # Compaction must not find the damage first.
    kept = {"segment_bytes": 12 << 20, "min_compaction_lag_ms": 3_600_000}

    def damage(node):
        with node.log_files("kept")["kept-0"][0].open("r+b") as file:
            file.seek(10_000_000)
            file.write(b"DAMAGED!")

    with check("a damaged batch is reported, and the records before it are not uploaded again and again"):
        node = Site(stack).node().start()
        # With this setting, a partition whose export lags starts again at its first record.
        load.create(node, "kept", cleanup_policy="compact", remote_storage_enable="false", delete_retention_ms=0, **kept)
        send(node, "kept", 1)
        await_cut(node)
        node.terminate()
        node.settings[INTERVAL] = "0"
        send(node.start(), "kept", 16, 900_000)
        node.terminate()
        damage(node)
        node.settings[INTERVAL] = "200"
        node.start()

        def attempts():
            return node.metric("strandline_recovery_failures_total") + node.metric("strandline_recovery_cuts_total")

        def uploaded():
            return node.metric("strandline_recovery_exported_bytes_total")

        wait_until(lambda: node.logged(said) and uploaded() > 4_000_000, "the first attempt", LIMIT_S)
        first, count = uploaded(), attempts()
        wait_until(lambda: attempts() > count + 3, "more attempts", LIMIT_S)
        require(uploaded() - first < 1_000_000, "the upload repeats")
        node.kill()
    # The in-memory tail is off, so that the export reads the damaged file.
    with check("a leader repairs a damaged batch from another replica, and exports it"), \
            Cluster(3, {**SETTINGS, "strandline.tail.memory.bytes": "0"}) as cluster:
        cluster.assignment = (3, 2, 1)
        load.create(cluster, "kept", remote_storage_enable="false", **kept)
        send(cluster, "kept", 16, 900_000)
        damage(cluster.brokers[3])
        wire.set_topic_config(cluster.bootstrap, "kept", "cleanup.policy", "compact")
        wait_until(lambda: cluster.brokers[3].logged(said), "the error", LIMIT_S)
        await_cut(cluster.brokers[1])
        equal(len(records(cluster, "kept")), 16, "records")


def main():
    suite = Suite("rebuild-edges")
    for story in (bad_input, older_than_the_chains, table, name_used_again, partly_cut_off, without_untiered_records, survivor, copy,
                  secrets, self_repair, damaged_batch):
        if story.__name__ in sys.argv[1:] or not sys.argv[1:]:
            with suite.story(), contextlib.ExitStack() as stack:
                story(suite.check, stack)
    suite.finish()


if __name__ == "__main__":
    main()
