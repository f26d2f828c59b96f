"""The system tests meet the broker that users run."""

from confluent_kafka.admin import AdminClient, ConfigResource, ConfigSource

from bucket_commands import BucketCommands
from checks import wait_until
from flight_topic import FlightTopic
from strandline import DEFAULTS


def test_the_harness_sets_only_addresses_and_shorter_waits(broker):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    [described] = admin.describe_configs([ConfigResource("broker", "1")]).values()
    changed = {name for name, each in described.result(60).items() if each.source == ConfigSource.STATIC_BROKER_CONFIG.value}
    # The harness raises the watermark if other data crowds the machine's disk.
    assert changed - {"strandline.disk.watermark.percent"} == {
        "listeners",
        "strandline.http.listener",
        "strandline.data.dir",
        "group.initial.rebalance.delay.ms",
        "log.retention.check.interval.ms",
        "remote.log.manager.task.interval.ms",
    }


def test_a_cluster_with_the_default_intervals_tiers_and_exports(cluster, s3):
    for node in cluster.brokers.values():
        node.settings.update(dict.fromkeys(DEFAULTS))
    topic = FlightTopic(cluster.start(), "flights").send(4)
    wait_until(lambda: any("/cuts/" in key for key in s3.keys()), "a cut", 120, 1)
    bucket = BucketCommands(s3.settings(), s3.environment())
    wait_until(lambda: len(bucket.segments("flights")) >= 3, "the uploads", 120, 1)
    cluster.kill(cluster.leader("flights"))
    assert topic.replay() == topic.acknowledged
    bucket.expect()


def test_a_new_cluster_has_the_cheap_defaults_and_one_setting_switches_them(operate):
    site = operate(1).start()
    site.create("orders")
    admin = AdminClient({"bootstrap.servers": site.bootstrap})

    def described():
        [found] = admin.describe_configs([ConfigResource("topic", "orders")]).values()
        return [found.result(60)[name].value for name in ("local.retention.ms", "strandline.tier.max.delay.ms")]

    assert described() == ["3600000", "86400000"]
    site.alter(None, {"strandline.tier.cheap.defaults.enable": "false"})
    assert described() == ["-2", "3600000"]
    written = {}
    for _ in range(5):
        written |= site.write("orders", [(None, bytes(900_000))], age_ms=2 * 3_600_000)
    site.alter(None, {"strandline.tier.cheap.defaults.enable": "true"})
    site.await_cold("orders")
    assert site.read("orders") == written
