"""The commands that move replicas, elect leaders, remove nodes and read segment files."""

import json
import subprocess

from client_commands import Commands
from operated import LOCAL, eventually
from strandline import binary

RECORDS = (b"x" * 9999 + b"\n") * 500


def test_replicas_and_leaders_move_and_a_node_leaves(operate):
    site = operate(3).start()
    site.cluster.await_voters()
    site.create("t", LOCAL, [1])
    commands = Commands(site.nodes[1].bootstrap)

    def await_state(field, value, option=""):
        eventually(lambda: [it[field] for it in commands.result(f"partitions list t {option}")] == [value], f"{field} {value}")

    commands.run("produce t -z none", stdin=RECORDS)
    assert "broker 9" in commands.error("partitions move t --to 9")
    commands.run("partitions move t --to 3 --dry-run")
    assert "still moving" in commands.error("partitions move t --to 2 --throttle 1kB --timeout 1")
    assert [(it["adding"], it["removing"]) for it in commands.result("partitions moves")] == [([2], [1])]
    commands.run("partitions cancel t")
    await_state("replicas", [1])
    commands.run("partitions move t -r 3 --throttle 1GB")
    eventually(lambda: b"1000000000" not in commands.run("configs get --broker 1"), "the earlier rates")
    commands.run("partitions unthrottle")
    eventually(lambda: b"throttled" not in commands.run("configs get --broker 1"), "no rates")
    assert b"throttled" not in commands.run("configs get --topic t")
    assert "--allow-fewer" in commands.error("partitions move t --to 3,2")
    commands.run("partitions move t --to 2,3,1")
    commands.run("partitions elect")
    await_state("leader", 2)

    commands.run("partitions move t --to 3,2 --allow-fewer")
    commands.run("configs set --topic t min.insync.replicas=1")
    assert "is running" in commands.error("unregister 3")
    site.stop(2)
    await_state("isr", [3], "--under-replicated")
    eventually(lambda: commands.result("partitions list t --under-min-isr") == [], "enough replicas")
    site.kill(3)
    site.start(2)
    await_state("leader", None, "--offline")
    assert "not elected" in commands.error("partitions elect t")
    commands.error("partitions elect --unclean", code=2)
    eventually(lambda: commands.run("partitions elect t --unclean"), "the election")
    commands.run("partitions move t --to 2,1")
    commands.run("quorum remove 3 --dry-run")
    commands.run("quorum remove 3")
    commands.run("unregister 3")
    eventually(lambda: {it["voter"] for it in commands.result("quorum describe")["members"]} == {1, 2}, "two voters")
    assert commands.run("consume t") == RECORDS


def test_a_log_moves_to_another_disk_and_is_read_there(operate, tmp_path):
    disks = {str(tmp_path / name) for name in "ab"}
    site = operate(1, {"log.dirs": ",".join(sorted(disks))}).start()
    site.create("t.x", LOCAL)
    commands = Commands(site.bootstrap)
    commands.run("produce t.x -z none", stdin=RECORDS)
    [other] = disks - {commands.result("partitions dirs t.x")[0]["directory"]}

    def plan(path):
        return json.dumps({"partitions": [{"topic": "t.x", "partition": 0, "replicas": [1], "log_dirs": [path]}]}).encode(
            "utf-16"
        )

    assert "not in log.dirs" in commands.error("partitions move --file -", stdin=plan(other + "x"))
    assert "still moving" in commands.error("partitions move --file - --throttle 1kB --timeout 0", stdin=plan(other))
    assert b"cancelled 1 move" in commands.run("partitions cancel --all")
    eventually(lambda: commands.result("partitions moves") == [], "no moves")
    commands.run("partitions move --file - --throttle 1GB", stdin=plan(other))
    [segment] = (tmp_path / other).glob("t.x-0/*.log")
    assert subprocess.check_output([binary(), "dump-log", segment]) == commands.run("consume t.x --json")
    (tmp_path / "torn.log").write_bytes(segment.read_bytes()[:-1])
    torn = subprocess.run([binary(), "dump-log", tmp_path / "torn.log"], capture_output=True)
    assert (torn.returncode, b"ends inside a batch" in torn.stderr) == (1, True)
