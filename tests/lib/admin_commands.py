"""Runs `strandline drain`, `undrain` and `balance`, and sends the requests that go with them."""

import subprocess

import messages
import wire
from broker import die_with_parent, inherited
from bucket_commands import parsed
from checks import equal
from strandline import binary


class AdminCommands:
    def __init__(self, cluster):
        self.cluster = cluster

    def line(self, arguments, bootstrap=None):
        return [binary(), *map(str, arguments), "--bootstrap-server", bootstrap or self.cluster.bootstrap]

    def run(self, *arguments, bootstrap=None):
        return subprocess.run(self.line(arguments, bootstrap), env=inherited(), text=True, capture_output=True, timeout=600)

    def spawn(self, *arguments):
        return subprocess.Popen(self.line(arguments), env=inherited(), text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                preexec_fn=die_with_parent)

    def report(self):
        """Returns the output of `balance --plan`."""
        return parsed(self.run("balance", "--plan", "--json"))

    def call(self, api, version, request, node=None):
        with wire.Connection((self.cluster.brokers[node] if node else self.cluster.live()[0]).bootstrap, timeout=60) as connection:
            return messages.call(connection, api, version, request)

    def unregister(self, node):
        """Returns the error message, or None."""
        response = self.call("UnregisterBroker", 0, {"BrokerId": node})
        return response["ErrorMessage"] if response["ErrorCode"] else None

    def configure(self, node="", **settings):
        """Changes the dynamic settings of one broker or of all. Underscores stand for dots, and None deletes a setting."""
        configs = [{"Name": name.replace("_", "."), "ConfigOperation": int(value is None), "Value": None if value is None else str(value)}
                   for name, value in settings.items()]
        response = self.call("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": 4, "ResourceName": str(node), "Configs": configs}]}, node)
        equal(messages.errors(response), set(), f"errors in {response}")


def spread(report, what):
    """Returns the difference between the brokers with the most and the fewest replicas or leaders."""
    counts = [broker["before"][what] for broker in report["plan"]["brokers"]]
    return max(counts) - min(counts)
