"""Each kind of audit line names its topics."""

import json

import access
import messages
from broker import free_ports
from console_api import Api, basic
from operated import succeeded


def test_each_line_names_its_topics(operate, tmp_path):
    settings = {
        **access.authorizer("ANONYMOUS"),
        "strandline.audit.log.file": tmp_path / "audit",
        "strandline.console.enable": "true",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": access.jaas(["bob"]),
    }
    site = operate(1, settings)
    [port] = free_ports(1)
    site.nodes[1].settings["listeners"] += f",SASL_PLAINTEXT://127.0.0.1:{port}"
    site.start()
    site.history("orders")
    [topic] = site.call("Metadata", 12, {"Topics": [{"Name": "orders"}]})["Topics"]
    by_id = {"Topics": [{"Name": None, "TopicId": topic["TopicId"]}], "TimeoutMs": 30_000}
    both = [{"Name": name, "Partitions": [{}]} for name in ("orders", "other")]
    with access.log_in(f"127.0.0.1:{port}", "bob") as bob:
        messages.call(bob, "DeleteTopics", 6, by_id)
        messages.call(bob, "AlterPartitionReassignments", 0, {"Topics": both})
        messages.call(bob, "OffsetCommit", 8, {"GroupId": "g", "Topics": both})
    assert "read-only" in Api(site.nodes[1].http, basic("bob", access.PASSWORD)).refusal("POST topics", {"name": "new"})
    access.grant(site.bootstrap, "eve", "Read Topic orders")
    access.revoke(site.bootstrap, "eve")
    site.call("DeleteTopics", 6, by_id)
    succeeded(site.command("undelete", "orders", "--purge"))
    site.stop(1)

    lines = [json.loads(line) for line in (tmp_path / "audit").read_text().splitlines()]
    changes = [line for line in lines if line["event"] != "login"]
    assert {(line["event"], line.get("call", line["api"]), *line.get("topics", ())) for line in changes} >= {
        ("denial", "DeleteTopics", "orders"),
        ("failed_change", "DeleteTopics", "orders"),
        ("denial", "AlterPartitionReassignments", "orders", "other"),
        ("failed_change", "AlterPartitionReassignments", "orders", "other"),
        ("denial", "OffsetCommit", "orders", "other"),
        ("failed_change", "HTTP", "new"),
        ("change", "CreateAcls", "orders"),
        ("change", "DeleteAcls", "orders"),
        ("change", "DeleteTopics", "orders"),
        ("change", "purge", "orders"),
    }
