"""Chooses the broker under test by name: strandline (the product), cluster (three of it), kafka or kafka-tiered (what the suites are
checked against)."""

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
    """Returns a broker whose process and files a story can inspect. In a cluster, it is the leader of the story's topics."""
    return (LeadingNode if chosen() == "cluster" else make)(settings, env, data_dir)


# For suites that damage things on purpose: WARN and ERROR are right there, a panic is not.
ONLY_PANICS = (r"^(?!.*panicked).*\b(WARN|ERROR)\b",)


def check_log(suite, broker, allow=()):
    """The last check of a suite: nothing unexpected in the broker's log."""
    with suite.check("the broker's log holds no unexpected WARN, ERROR or panic"):
        lines = broker.complaints(allow)
        require(not lines, "\n".join(lines[:30]))
    if broker.kind == "strandline" and broker.running:
        with suite.check("the metrics page is one that a scraper takes"):
            problems = broker.metrics_problems()
            require(not problems, "\n".join(problems[:30]))
