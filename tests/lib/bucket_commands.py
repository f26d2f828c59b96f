"""Runs `strandline verify` and `strandline tier` on a bucket."""

import json
import re
import subprocess

from broker import inherited
from checks import equal, require
from strandline import binary


class BucketCommands:
    def __init__(self, settings, env=None):
        self.settings, self.env = dict(settings), env or {}
        self.url = self.settings.pop("strandline.store.url")

    @classmethod
    def directory(cls, path):
        return cls({"strandline.store.url": f"file://{path}"})

    def verify(self, *options):
        return self.run("verify", self.url, *options)

    def tier(self, topic, *options):
        return self.run("tier", topic, "--bucket", self.url, *options)

    def run(self, *arguments):
        settings = [part for name, value in self.settings.items() for part in ("--set", f"{name}={value}")]
        return subprocess.run([binary(), *arguments, *settings], env={**inherited(), **self.env}, text=True, capture_output=True, timeout=600)

    def expect(self, problems=()):
        """Asserts that verify finds exactly these (kind, key) pairs, and returns its report. Ignores the objects of running and recently
        killed uploads."""
        report = parsed(self.verify("--json"), 1 if problems else 0)
        found = [(each["kind"], each["key"]) for each in report["findings"] if each["kind"] != "recent"]
        equal(sorted(found), sorted(problems), "findings of verify")
        return report

    def findings(self):
        """Returns the report of verify as sorted (kind, key) pairs. All unreferenced objects count as orphans."""
        done = self.verify("--json", "--orphan-age-minutes", "0")
        require(done.stdout, f"exit code {done.returncode}: {done.stderr}")
        return sorted((each["kind"], each["key"]) for each in json.loads(done.stdout)["findings"])

    def segments(self, topic):
        """Returns the topic's segment objects and gaps, as `tier` prints them."""
        return [each for partition in parsed(self.tier(topic, "--json", "--segments"))["partitions"] for each in partition["ranges"]]

    def segment_keys(self, *topics):
        return {each["location"] for topic in topics for each in self.segments(topic) if each["location"]}


def segment_keys(keys):
    """Returns the keys that name segment objects."""
    return {key for key in keys if re.search(r"/\d{20}-\d{10}-[^/]+$", key)}


def run_keys(keys):
    """Returns the keys that name runs of an index."""
    return {key for key in keys if re.search(r"/\d+/runs/[^/]+$", key)}


def parsed(done, code=0):
    """Checks the exit code of a command and returns its JSON output."""
    require(done.returncode == code and done.stdout, f"exit code {done.returncode}, expected {code}:\n{done.stdout}{done.stderr}")
    return json.loads(done.stdout)


def says(done, code, text):
    """Checks the exit code of a command and a part of its output."""
    output = done.stdout + done.stderr
    require(done.returncode == code and text in output, f"expected exit code {code} and '{text}', got {done.returncode}:\n{output}")
