"""Schemathesis compares the HTTP API with its description, with valid and invalid requests."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import access
from broker import ROOT
from console_api import Api
from console_data import Samples
from s3_server import S3Server
from strandline import Strandline

SETTINGS = {**access.authorizer("ANONYMOUS"), "strandline.console.enable": "true", "strandline.console.read.only": "false"}
# Real names let the requests succeed. A tail would never end, so it only gets as far as its topic.
CONFIG = """
[[operations]]
include-path-regex = "/(messages|search|export|settings|timeline|traffic)"
parameters = { "path.topic" = "orders", "path.partition" = 0, "path.offset" = 0 }
[[operations]]
include-operation-id = "get_topic"
parameters = { "path.topic" = "orders" }
[[operations]]
include-operation-id = ["tail_messages", "tail_keys", "delete_topic", "add_partitions"]
parameters = { "path.topic" = "absent" }
[[operations]]
include-operation-id = ["get_group", "preview_replay"]
parameters = { "query.name" = "billing", "query.from" = "start" }
"""


@pytest.mark.parametrize("phase", ["coverage", pytest.param("fuzzing", marks=pytest.mark.long)])
def test_the_api_matches_its_description(tmp_path, phase):
    (tmp_path / "schemathesis.toml").write_text(CONFIG)
    with Strandline(SETTINGS, S3Server.environment()) as broker:
        api, origin = Api(broker.http), {"topic": "orders", "partition": "0", "offset": "0"}
        api("POST topics", {"name": "orders"})
        headers = [{"key": f"__dlq.errors.{name}", "value": value} for name, value in origin.items()]
        api("POST topics/orders/messages", {"value": "v", "headers": headers})
        api("PUT users", {"name": "alice", "password": "secret"})
        api("PATCH quotas", {"entity": [{"kind": "user", "name": "alice"}], "limits": {"request_percentage": 1}})
        access.grant(broker.bootstrap, "alice", "Read Topic orders")
        Samples(broker.bootstrap).commit("billing", "orders", [0])
        command = [Path(sys.executable).with_name("schemathesis"), "run", ROOT / "crates/console/openapi.json"]
        command += f"--phases {phase} --checks all --exclude-checks positive_data_acceptance --seed 1 --max-examples 30".split()
        command += ["--url", f"http://{broker.http}", "--suppress-health-check", "all", "--continue-on-failure"]
        environment = {
            **os.environ,
            "PYTHONPATH": str(ROOT / "tests/lib"),
            "SCHEMATHESIS_HOOKS": "openapi_checks",
            "no_proxy": "*",
        }
        assert subprocess.run(command, cwd=tmp_path, env=environment, check=False).returncode == 0
        assert broker.complaints() == []
