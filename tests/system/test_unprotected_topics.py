"""The metrics, Health and the rebuild's report say what each topic would lose."""

from console_api import Api
from operated import LOCAL, WARM, eventually, numbered
from rebuilding import await_cut


def test_records_outside_the_cuts_are_counted_by_topic(operate):
    site = operate(1).start()
    node, api = site.nodes[1], Api(site.nodes[1].http)
    for topic, settings in (("paused", WARM), ("local", LOCAL), ("safe", {})):
        site.create(topic, settings)
        site.write(topic, numbered(topic))
    site.await_tiered("paused")
    site.alter("paused", {"remote.log.copy.disable": "true"})
    site.write("paused", numbered("later", 7))
    await_cut(node)

    def losses():
        samples = (sample for sample in node.metrics() if sample[0] == "strandline_unprotected_records")
        return {(labels["topic"], labels["reason"]): value for _, labels, value in samples}

    assert losses() == {("paused", "uploads_paused"): 7, ("local", "not_tiered"): 20}
    eventually(
        lambda: node.metric("strandline_recovery_point_age_seconds") > node.metric("strandline_recovery_cut_age_seconds") + 2,
        "the recovery point to fall behind the cuts",
    )
    health = eventually(lambda: (found := api("health"))["status"] == "warning" and found, "the finding")
    assert [(it["severity"], it["topics"]) for it in health["findings"]] == [("warning", ["paused"]), ("ok", ["local"])]
    assert "7 records of paused" in health["findings"][0]["summary"]

    # The cuts keep the records that they already have.
    site.alter(None, {"strandline.recovery.untiered.enable": "false"})
    site.write("safe", numbered("later", 3))
    await_cut(node)
    assert losses()["safe", "not_in_cuts"] == 3

    report = site.rebuild()
    assert "for all but 3 topics" in report
    assert "Topic paused loses 7 records" in report
    assert "remote.log.copy.disable=true had paused" in report
    assert "Topic local loses 20 records" in report
    assert "Topic safe loses 3 records" in report
