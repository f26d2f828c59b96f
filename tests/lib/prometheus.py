"""A real Prometheus that scrapes nodes and evaluates the project's alerts."""

import json
import subprocess
import tempfile
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

from broker import ROOT, TOOLS, die_with_parent, free_ports
from checks import Failed, wait_until

PROGRAMS = TOOLS / "prometheus/usr/bin"
ALERTS = ROOT / "deploy/prometheus/alerts.yml"


def promtool(*arguments):
    done = subprocess.run([PROGRAMS / "promtool", *arguments], capture_output=True, text=True, timeout=200)
    if done.returncode:
        raise Failed(done.stdout + done.stderr)


class Prometheus:
    def __init__(self, targets):
        self.targets = list(targets)
        self.address = f"127.0.0.1:{free_ports(1)[0]}"

    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="strandline-prometheus-")
        config = Path(self.folder.name, "prometheus.yml")
        config.write_text(json.dumps({"global": {"scrape_interval": "2s", "evaluation_interval": "2s"}, "rule_files": [str(ALERTS)],
                                      "scrape_configs": [{"job_name": "strandline", "static_configs": [{"targets": self.targets}]}]}))
        self.process = subprocess.Popen([PROGRAMS / "prometheus", f"--config.file={config}", f"--storage.tsdb.path={self.folder.name}/data",
                                         f"--web.listen-address={self.address}", "--log.level=error"], preexec_fn=die_with_parent)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.folder.cleanup()

    def get(self, path, **parameters):
        try:
            with urllib.request.urlopen(f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}", timeout=30) as response:
                return json.load(response)["data"]
        except urllib.error.HTTPError as error:
            raise Failed(f"{parameters}: {error.read().decode()}") from None

    def query(self, query):
        """Returns [(labels, value)] of an instant query."""
        return [(each["metric"], float(each["value"][1])) for each in self.get("query", query=query)["result"]]

    def await_scrapes(self):
        """Waits until each target has been scraped twice, so that rates exist."""
        wait_until(lambda: len(self.query("sum_over_time(up[5m]) >= 2")) == len(self.targets), "Prometheus to scrape the nodes", 120, 0.2)
