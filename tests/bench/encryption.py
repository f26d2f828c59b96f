#!/usr/bin/env python3
"""Measures the broker's CPU with and without TLS, beside Kafka: per GB in and out, and per handshake."""

import argparse
import contextlib
import ssl
import statistics
import sys
import tempfile
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / "lib"), str(Path(__file__).resolve().parent)]

import wire  # noqa: E402
from broker import free_ports  # noqa: E402
from certificates import Authority, replace  # noqa: E402
from checks import equal  # noqa: E402
from harness import accounting, clients, machine, runner, subjects  # noqa: E402

PARTITIONS = 6


class Listener:
    """One listener of a broker, and how a client reaches it."""

    def __init__(self, broker, bootstrap, trusted=None):
        self.pid, self.bootstrap = broker.process.pid, bootstrap
        self.properties = ("security.protocol=SSL", f"ssl.ca.location={trusted}") if trusted else ()
        if trusted:
            wire.TLS[bootstrap] = ssl.create_default_context(cafile=trusted)
            # Most clients choose this key exchange, but a machine's OpenSSL settings can change that.
            wire.TLS[bootstrap].set_ecdh_curve("X25519")

    def cpu_of(self, work):
        if machine.gives_memory_back():
            runner.prime(1000)
        with accounting.measured(self.pid) as span:
            work()
        return span.cpu_s

    def cpu_per_gb(self, broker, size):
        """Returns the CPU seconds per GB of producing to a new topic, and of consuming it."""
        clients.create_hot(broker, "measured", PARTITIONS)
        options = {"partitions": PARTITIONS, "properties": self.properties}
        found = [self.cpu_of(lambda: work(self, "measured", size, **options)) / size * 1e9 for work in (clients.produce, clients.consume)]
        clients.delete(broker, "measured")
        return found

    def connections_per_cpu_second(self, count):
        """Each connection makes a full handshake and sends one request."""
        def connect():
            for _ in range(count):
                with wire.Connection(self.bootstrap) as connection:
                    equal(connection.ask(18, 0, b"").int16(), 0, "the error code of ApiVersions")

        return count / self.cpu_of(connect)


@contextlib.contextmanager
def started(kind, folder):
    """Yields a broker, and its listeners without and with TLS."""
    folder.mkdir()
    authority, (plain, second, tls) = Authority("bench"), free_ports(3)
    listeners = f"PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{tls}"
    settings = {"listeners": listeners, "advertised.listeners": listeners, "ssl.keystore.type": "PEM",
                "ssl.keystore.location": replace(folder / "broker.pem", authority.issue("CN=broker"))}
    if kind == "kafka":
        settings |= {"listeners": f"{listeners},CONTROLLER://127.0.0.1:{second}",
                     "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"}
    broker = subjects.make(kind, folder, settings)
    broker.port, broker.second_port = plain, second
    try:
        broker.start()
        yield broker, (Listener(broker, broker.bootstrap), Listener(broker, f"127.0.0.1:{tls}", replace(folder / "ca.pem", authority.pem)))
    finally:
        subjects.discard(broker)


def report(kind, rounds):
    """Prints the medians of (in, out, connections) without and with TLS."""
    for name, rows in zip(("plain", "TLS"), zip(*rounds)):
        inward, outward, rate = map(statistics.median, zip(*rows))
        print(f"{kind:<10} {name:<5} in {inward:.2f} CPU s/GB, out {outward:.2f} CPU s/GB, {rate:.0f} connections per CPU second", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in {"mib": 512, "connections": 500, "rounds": 5}.items():
        parser.add_argument(f"--{name}", type=int, default=default)
    chosen = parser.parse_args()
    found = {"strandline": [], "kafka": []}
    with tempfile.TemporaryDirectory(prefix="strandline-tls-") as folder, contextlib.ExitStack() as stack:
        brokers = {kind: stack.enter_context(started(kind, Path(folder, kind))) for kind in found}
        # The brokers alternate, so that a change of the machine's speed affects both.
        for _ in range(1 + chosen.rounds):
            for kind, (broker, listeners) in brokers.items():
                found[kind].append([(*each.cpu_per_gb(broker, chosen.mib << 20), each.connections_per_cpu_second(chosen.connections)) for each in listeners])
    for kind, rounds in found.items():
        # The first round warms the JVM up.
        del rounds[0]
        report(kind, rounds)
    for at, name in enumerate(("in", "out")):
        ratios = sorted(own[1][at] / other[1][at] for own, other in zip(*found.values()))
        ratio = statistics.median(ratios)
        print(f"{'met   ' if ratio <= 0.5 else 'MISSED'} CPU per GB {name} with TLS: {ratio:.2f} of Kafka's (goal 0.5; rounds {ratios[0]:.2f} to {ratios[-1]:.2f})")


if __name__ == "__main__":
    main()
