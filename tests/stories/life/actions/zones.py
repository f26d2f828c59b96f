"""The path of the replication between zones changes."""

import contextlib
import time

import wire
from life.actions.turn import Turn, action
from life.clients.producers import Session
from life.clients.protocol import RETRIABLE
from life.mix import BRIEF
from life.oracle.facts import Place

PATH = "strandline.replication.path"
# With two followers, such a record fills a parcel.
LARGE_RECORD_BYTES, LARGE_RECORDS = 200 << 10, 8
MIN_TURNS, MAX_S, TURN_S = 2, 20, 0.7


@action(needs="three_replicas", weight=3)
def switch_replication_path(turn: Turn) -> None:
    """Changes the topics' path until the other actions have ended. They may make each request fail."""
    others, ends_at = [it for it in turn.episode if it is not turn], time.monotonic() + MAX_S
    client = turn.stage.shared.client()
    turn.did()
    turn.in_effect.set()
    for number in range(int(MAX_S / TURN_S)):
        for topic in list(turn.ledger.writable()):
            path = "bucket" if turn.chance.random() < 0.7 else "direct"
            request = {"ResourceType": wire.TOPIC, "ResourceName": topic.name, "Configs": [{"Name": PATH, "Value": path}]}
            with contextlib.suppress(AssertionError, *RETRIABLE):
                client.ask(None, "IncrementalAlterConfigs", 1, {"Resources": [request]})
        brief = turn.ledger.topics[BRIEF]
        if number < LARGE_RECORDS and brief.is_uploading and brief in turn.ledger.writable():
            brief.has_large_records = True
            with contextlib.suppress(AssertionError, *RETRIABLE):
                session = Session(client)
                session.send([turn.stage.shared.payloads.make(Place(BRIEF, 0), size=LARGE_RECORD_BYTES, is_noise=True)])
        time.sleep(TURN_S)
        if time.monotonic() > ends_at or (number >= MIN_TURNS and all(it.ended.is_set() for it in others)):
            return
