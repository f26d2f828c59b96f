"""Selects the broker under test: strandline, cluster (three Strandline nodes), kafka or kafka-tiered. Runs against Kafka validate the
suites themselves."""

import os

from checks import require
from kafka_peer import Kafka, TieredKafka
from leading_node import LeadingNode
from strandline import Strandline
from strandline_cluster import StrandlineCluster

KINDS = {each.kind: each for each in (Strandline, StrandlineCluster, Kafka, TieredKafka)}


def chosen():
    return os.environ.get("STRANDLINE_TEST_BROKER", "strandline")


def make(settings=None, env=None, data_dir=None, kind=None):
    return KINDS[kind or chosen()](settings=settings, env=env, data_dir=data_dir)


def inspected(settings=None, env=None, data_dir=None):
    """Returns a broker whose process and files a test can inspect. In a cluster, this broker leads the test's topics."""
    return (LeadingNode if chosen() == "cluster" else make)(settings, env, data_dir)


# For suites that inject faults: allows WARN and ERROR lines, but not panics.
ONLY_PANICS = (r"^(?!.*panicked).*\b(WARN|ERROR)\b",)


def check_log(suite, broker, allow=()):
    """Checks that the broker logged nothing unexpected. Call it at the end of a suite."""
    with suite.check("the broker's log holds no unexpected WARN, ERROR or panic"):
        lines = broker.complaints(allow)
        require(not lines, "\n".join(lines[:30]))
    if broker.kind == "strandline" and broker.running:
        with suite.check("the metrics page is valid for Prometheus"):
            problems = broker.metrics_problems()
            require(not problems, "\n".join(problems[:30]))
