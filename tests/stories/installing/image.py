"""Runs one broker from the container image, with the image's own user and settings."""

from checks import equal, require

BOOTSTRAP = "127.0.0.1:9092"


def check(suite, site):
    with suite.check("the image has the licence texts of the crates"):
        require("Tokio Contributors" in (site.files / "image/usr/share/doc/strandline/licences.txt").read_text(), "tokio's licence is missing")
    with suite.check("a container serves a client, as non-root and with a read-only root", needed=True):
        container = site.start(1, mounts=["single:/var/lib/strandline"])
        container.await_ready()
        site.produce(1, BOOTSTRAP)
        site.consume(1, BOOTSTRAP)
        status, mounts = container.status()
        equal((status["Uid"], int(status["CapEff"][0], 16)), (["10001"] * 4, 0), "the user and the capabilities")
        [root] = [options for _, place, _, options, *_ in mounts if place == "/"]
        require("ro" in root.split(","), f"the root is mounted with {root}")
    with suite.check("SIGTERM stops the container, and a new one finds the records in the volume"):
        equal(container.terminate(120), 0, "exit code")
        successor = site.start(1, mounts=["single:/var/lib/strandline"])
        successor.await_ready()
        site.consume(1, BOOTSTRAP)
        equal(container.complaints() + successor.complaints(), [], "log lines")
