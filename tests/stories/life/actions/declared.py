"""An operator keeps the cluster's definition in a file."""

import json

import access
from checks import require
from life.actions.turn import SOURCE, TOPICS, Turn, action
from life.clients.protocol import Client, Refused
from life.operator import GROUP_RESOURCE
from life.world.node import GUEST

TOPIC_AUTHORIZATION_FAILED = 29


@action(TOPICS, SOURCE, "change_acls", "switch_replication_path")
def apply_file(turn: Turn) -> None:
    """Dumps the cluster, edits the file, and applies it twice. The audits show that pruning has removed nothing else."""
    if not (topic := turn.topic()):
        return
    turn.did(topic)
    file, number = turn.site.home / "cluster.json", turn.chance.randint(1, 9)
    with turn.stage.metadata:
        wanted = turn.operator.query("dump")
        for each in wanted["topics"].values():
            # Another action may be moving replicas.
            del each["replication_factor"]
        wanted["topics"][topic.name].setdefault("settings", {})["index.interval.bytes"] = f"{number}KiB"
        wanted["quotas"] = [{"user": f"idle-{number}", "producer_byte_rate": "1MiB"}]
        # With logins, the brokers' listener is not the only one.
        has_two_listeners = turn.stage.mix.has("acls") and turn.stage.mix.brokers > 1
        limit = "listener.name.plaintext.max.connections" if has_two_listeners else "max.connections.per.ip"
        file.write_text(json.dumps({"cluster": {"settings": {limit: 0}}}))
        closing = turn.operator.try_command("apply", file, "--dry-run", "--allow-removal")
        require(closing.returncode, "the cluster takes a limit that locks it out")
        file.write_text(json.dumps(wanted))
        turn.operator.command("apply", file, "--prune")
        again = turn.operator.query("apply", file, "--prune")["changes"]
        require(not again, f"the second run changes {again}")
        if turn.stage.mix.has("acls"):
            own = [access.creation(GUEST, each) for each in ("All Topic dlq.guest", f"All Group {GUEST}")]
            turn.operator.request(None, "CreateAcls", 3, {"Creations": own})
            turn.stage.waits.until("wrong_access", lambda: refuses_letters(turn))


def refuses_letters(turn: Turn) -> bool:
    """The guest's own queue must not write into a topic of others."""
    settings = {"topic.name": "dlq.others", "copy.record.enable": "true"}
    configs = [{"Name": f"errors.deadletterqueue.{name}", "Value": value} for name, value in settings.items()]
    request = {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": GUEST, "Configs": configs}], "ValidateOnly": True}
    try:
        Client([it.app_address for it in turn.site.brokers], GUEST).ask(None, "IncrementalAlterConfigs", 1, request)
    except Refused as error:
        return error.codes == {TOPIC_AUTHORIZATION_FAILED}
    return False
