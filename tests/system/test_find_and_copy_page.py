"""The commands of docs/operations/find-and-copy.md do what the page says."""

import json
import re
import subprocess

from broker import ROOT, inherited
from client_commands import Commands, json_lines
from strandline import binary

PAGE = ROOT / "docs/operations/find-and-copy.md"


def order(key, country, total, trace):
    value = json.dumps({"customer": {"country": country}, "total": total})
    return {"key": key, "value": value, "headers": [{"key": "trace-id", "value": trace}]}


def test_the_pages_commands_work(operate, tmp_path):
    cluster, staging = (Commands(operate(1).start().bootstrap) for _ in range(2))
    orders = [order("471", "DE", 120, "4bf92f35"), order("8471", "DE", 7, "0"), order("14710", "FR", 300, "0")]
    cluster.run("produce orders --json --create", stdin=json_lines(orders))
    cluster.run("produce refunds --json --create", stdin=json_lines([order("471", "DE", -120, "4bf92f35")]))
    (tmp_path / "customers.txt").write_text("8471\n14710\n")

    def run(line):
        script = f'strandline() {{ "$0" "$@"; }}\n{line}'
        env = inherited() | {"HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path)}
        return subprocess.check_output(["bash", "-e", "-c", script, binary()], cwd=tmp_path, env=env, text=True)

    run(f"strandline profile create staging -b {staging.bootstrap}")
    run(f"strandline profile create here -b {cluster.bootstrap}; strandline profile use here")
    lines = "".join(re.findall(r"```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)).splitlines()
    outputs = {line: run(line) for line in lines}
    totals = [re.findall(r'total\\?": (-?\d+)', output) for line, output in outputs.items() if " consume " in line]
    assert [sorted(map(int, each)) for each in totals] == [[120], [120], [300], [-120, 120], [-120, 7, 120, 300]]
    assert "header:trace-id" in outputs["strandline topics describe orders"]
    assert [each["key"] for each in cluster.records("orders-de")] == ["471", "8471"]
    assert [each["key"] for each in staging.records("orders")] == ["471"]
    assert cluster.records("orders-week") == [each | {"topic": "orders-week"} for each in cluster.records("orders")]
    assert len(cluster.records("load-test")) == len(orders)
