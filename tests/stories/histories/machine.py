"""A simulated machine for fault injection: a broker with its own file system, clock and boot id."""

import contextlib
import fcntl
import os
import struct
import subprocess
import threading
import uuid

from broker import TOOLS

DISK_BYTES = 128 << 20
# ioctl codes: the ext4 shutdown with its no-flush flag, and the two calls that fsfreeze uses.
SHUTDOWN, WITHOUT_FLUSH, FREEZE, THAW = 0x8004587D, 2, 0xC0045877, 0xC0045878


def run(*command):
    subprocess.run([str(word) for word in command], check=True, stdout=subprocess.DEVNULL)


class Disk:
    """An ext4 file system in a file."""

    def __init__(self, image, path):
        self.image, self.path, self.lock = image, path, threading.Lock()
        path.mkdir()
        self.format()
        self.mount()

    def format(self):
        with open(self.image, "wb") as file:
            file.truncate(DISK_BYTES)
        run("mkfs.ext4", "-q", "-m", "0", "-b", "4096", "-N", "4096", "-J", "size=4", self.image)

    def mount(self):
        run("mount", "-o", "loop", self.image, self.path)

    def request(self, code, argument=0):
        folder = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(folder, code, struct.pack("I", argument))
        finally:
            os.close(folder)

    def fail(self):
        """Drops all unsynced data. Every access fails with EIO until the next remount."""
        with self.lock:
            self.request(SHUTDOWN, WITHOUT_FLUSH)

    def remount(self, empty=False):
        with self.lock:
            run("umount", self.path)
            if empty:
                self.format()
            self.mount()

    def stall(self, wait):
        """Blocks all writes until `wait` returns. A disk that has failed cannot stall."""
        with self.lock, contextlib.suppress(OSError):
            self.request(FREEZE)
            wait()
            self.request(THAW)

    def fill(self):
        with self.lock, contextlib.suppress(OSError), open(self.path / "filler", "ab") as file:
            os.posix_fallocate(file.fileno(), 0, DISK_BYTES)

    def free(self):
        with contextlib.suppress(OSError):
            (self.path / "filler").unlink()


class Machine:
    def __init__(self, node, folder):
        folder.mkdir()
        self.node, self.disk = node, Disk(folder / "disk", node.dir / "data")
        self.boot_id, self.clock = folder / "boot-id", folder / "clock"
        self.boot_id.write_text(f"{uuid.uuid4()}\n")
        self.clock.write_bytes(bytes(8))
        node.inside = [*node.inside, "sh", "-c", 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', str(self.boot_id),
                       "env", f"LD_PRELOAD={TOOLS}/bin/shifted-clock.so", f"CLOCK_SHIFT_FILE={self.clock}"]
        # Number of active faults that keep the broker stopped.
        self.holds = 0
        # Set after a disk fault or a full disk, when the broker is allowed to exit.
        self.may_end = False

    @contextlib.contextmanager
    def off(self):
        self.holds += 1
        self.node.kill()
        yield
        self.holds -= 1
        if not self.holds:
            self.node.spawn()

    def reboot(self, empty=False):
        self.disk.remount(empty)
        self.boot_id.write_text(f"{uuid.uuid4()}\n")

    def signal(self, number):
        if self.node.running:
            self.node.process.send_signal(number)

    def shift_clock(self, seconds):
        with open(self.clock, "r+b") as file:
            file.write(struct.pack("q", seconds))
