"""Checks that a connection keeps working while it moves between the broker's workers and its member threads."""

import random
import struct
from pathlib import Path

import wire
from checks import require

HEARTBEAT = (12, 0, wire.string("unknown") + struct.pack(">i", 1) + wire.string("member"))
METADATA = (3, 1, struct.pack(">i", 0))
LARGE_HEARTBEAT = (12, 4, wire.compact("unknown") + struct.pack(">i", 1) + wire.compact("member") + b"\0" + b"\1\x7f" + wire.uvarint(1 << 20) + bytes(1 << 20))
# The broker moves a connection at the next heartbeat after this many.
IN_A_ROW = 16


def move_back_and_forth(connection, rounds=50):
    """Each round sends enough heartbeats for a move, and then a burst of mixed requests whose last frame arrives in two parts.

    At the end, a large request arrives on the member threads.
    """
    chance = random.Random(1)
    for _ in range(rounds):
        for _ in range(IN_A_ROW + chance.randrange(3)):
            connection.ask(*HEARTBEAT)
        sent, frames = [], b""
        for key, version, body in chance.choices((HEARTBEAT, METADATA), k=6):
            payload = connection.header(key, version) + body
            frames += struct.pack(">i", len(payload)) + payload
            sent.append((key, version, connection.correlation))
        cut = len(frames) - chance.randrange(1, 15)
        connection.socket.sendall(frames[:cut])
        for request in sent[:-1]:
            connection.answer(*request)
        connection.socket.sendall(frames[cut:])
        connection.answer(*sent[-1])
    for _ in range(IN_A_ROW + 2):
        connection.ask(*HEARTBEAT)
    connection.ask(*LARGE_HEARTBEAT)


def check_placement(broker, connection):
    """Requires that the member threads serve a run of heartbeats, and that they do not serve other requests."""
    def time_for(request):
        def used():
            tasks = [task for task in Path(f"/proc/{broker.process.pid}/task").iterdir() if is_member_thread(task)]
            return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks)

        before = used()
        for _ in range(2000):
            connection.ask(*request)
        return used() - before

    heartbeats, others = time_for(HEARTBEAT), time_for(METADATA)
    require(heartbeats > 2 * others, f"the member threads ran {heartbeats} ns for heartbeats and {others} ns for other requests")


def is_member_thread(task):
    try:
        return (task / "comm").read_text() == "members\n"
    except (FileNotFoundError, ProcessLookupError):
        return False
