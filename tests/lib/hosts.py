"""Simulates hosts with network namespaces that can be disconnected. Needs root and iproute2."""

import os
import subprocess

from checks import Failed


def ip(*arguments, may_fail=False):
    done = subprocess.run(["ip", *map(str, arguments)], capture_output=True, text=True)
    if done.returncode and not may_fail:
        raise Failed(f"ip {' '.join(map(str, arguments))}: {done.stderr.strip()}")


class Hosts:
    """Hosts 1 to `count` on one network bridge. The test process uses the bridge's own address, which ends in .254."""

    def __init__(self, count):
        # Derive the name and the subnet from the process id, so that parallel suites do not collide.
        self.name = f"sl{os.getpid() % 100000}"
        self.network = f"10.{64 + os.getpid() // 256 % 128}.{os.getpid() % 256}"
        self.numbers = range(1, count + 1)
        self.cut_off = set()
        try:
            ip("link", "add", self.name, "type", "bridge")
            ip("address", "add", f"{self.network}.254/24", "dev", self.name)
            ip("link", "set", self.name, "up")
            for number in self.numbers:
                self.add(number)
        except BaseException:
            self.close()
            raise

    def add(self, number):
        host, cable = self.host(number), self.cable(number)
        ip("netns", "add", host)
        ip("link", "add", cable, "type", "veth", "peer", "name", "eth0", "netns", host)
        ip("link", "set", cable, "master", self.name, "up")
        for arguments in (("address", "add", f"{self.address(number)}/24", "dev", "eth0"), ("link", "set", "eth0", "up"),
                          ("link", "set", "lo", "up")):
            ip("-n", host, *arguments)

    def host(self, number):
        return f"{self.name}-{number}"

    def cable(self, number):
        return f"{self.name}p{number}"

    def address(self, number):
        return f"{self.network}.{number}"

    def inside(self, number):
        """Returns the command prefix that runs a program on this host."""
        return ["ip", "netns", "exec", self.host(number)]

    def run(self, number, *command):
        ip("netns", "exec", self.host(number), *command)

    def cut(self, number):
        """Disconnects the host. Packets are dropped silently."""
        ip("link", "set", self.cable(number), "down")
        self.cut_off.add(number)

    def join(self, number):
        ip("link", "set", self.cable(number), "up")
        self.cut_off.discard(number)

    def close(self):
        for number in self.numbers:
            # Closing sockets keep a namespace and its cable alive, and the next network needs the name.
            ip("link", "delete", self.cable(number), may_fail=True)
            ip("netns", "delete", self.host(number), may_fail=True)
        ip("link", "delete", self.name, may_fail=True)
