"""A user asks for a change that would stop the cluster or open its records. It must be refused."""

import access
from checks import require
from life.actions.turn import MACHINES, OBJECTS, Turn, action
from life.clients.protocol import TOPIC_DENIED, Client, Refused
from life.mix import DEAD_LETTERS
from life.operator import GROUP_RESOURCE
from life.oracle.facts import Finding
from life.world.node import GUEST, LOGINS, Node
from life.world.site import empty, spawn
from life.world.store import URL

AUTHORIZER = "authorizer.class.name"


def await_refusal(turn: Turn, reason: str, *words: object, on: Node | None = None) -> None:
    """Repeats a command while another fault hides the reason."""

    def is_refused() -> bool:
        done = turn.operator.try_command(*words, on=on)
        if not done.returncode:
            turn.stage.journal.report([Finding("not_refused", None, f"{words}: {done.stdout}")])
        require(reason in done.stderr, done.stderr)
        return True

    turn.waits.until("not_refused", is_refused)


@action(MACHINES, needs="cluster", weight=0.5)
def remove_needed_voter(turn: Turn) -> None:
    """One voter is down, and the operator removes another."""
    turn.did(detail=f"{turn.node.name} is down")
    turn.stop(turn.node)
    turn.hold()
    await_refusal(turn, "first start or remove", "quorum", "remove", turn.chance.choice(turn.others).settings["node.id"])
    spawn([turn.node])


@action(MACHINES, OBJECTS, needs="acls")
def omit_authorizer(turn: Turn) -> None:
    """The file of a rebuilt copy lacks the authorizer, and so does that of a new broker."""
    turn.did()
    turn.hold()
    copy, spare, reason = turn.site.fork(), turn.site.spare, f"set {AUTHORIZER}"
    copy.settings[AUTHORIZER] = None
    await_refusal(turn, reason, "rebuild", "--from", URL, "--as-copy", on=copy)
    if turn.others:
        spare.settings[AUTHORIZER], spare.refusal = None, reason
        spawn([spare])
        turn.waits.until("not_refused", lambda: spare.has_refused)
        empty([spare])
        spare.settings[AUTHORIZER], spare.refusal = LOGINS[AUTHORIZER], None


@action(needs="acls", weight=0.5)
def take_dead_letter_topic(turn: Turn) -> None:
    """The guest owns a group, and sends its dead letters to the topic of others."""
    configs = [{"Name": "errors.deadletterqueue.topic.name", "Value": DEAD_LETTERS}]
    request = {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": GUEST, "Configs": configs}]}

    def is_denied() -> bool:
        try:
            Client(turn.stage.shared.addresses, GUEST).ask(None, "IncrementalAlterConfigs", 1, request)
        except Refused as error:
            require(error.codes == {TOPIC_DENIED}, str(error))
        else:
            turn.stage.journal.report([Finding("not_refused", None, f"the guest writes to {DEAD_LETTERS}")])
        return True

    turn.did()
    with turn.stage.metadata:
        turn.operator.request(None, "CreateAcls", 3, {"Creations": [access.creation(GUEST, f"All Group {GUEST}")]})
        turn.waits.until("not_refused", is_denied)
