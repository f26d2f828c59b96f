"""Simulated machines with the Debian package. Each has a network namespace, and a throwaway overlay of this machine's root.

They have neither systemd nor an SSH server, so the scripts in `machine/` stand in for `systemctl` and `ssh`.
"""

import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from broker import NO_AWS_IDENTITY
from checks import require

SCRIPTS = Path(__file__).parent / "machine"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/home/machine", "LANG": "C.UTF-8"}


class Machine:
    def __init__(self, name: str, network: str, directory: Path, shared: Sequence[Path], is_node: bool) -> None:
        """`network` names a network namespace. A node also gets a PID namespace, so that `close` ends all its processes."""
        self.name = name
        self.environment = ENVIRONMENT | NO_AWS_IDENTITY
        self._commands: list[subprocess.Popen[str]] = []
        directory.mkdir()
        processes = ["--pid", "--fork", "--kill-child"] if is_node else []
        namespaces = ["nsenter", f"--net=/run/netns/{network}", "unshare", "--mount", *processes]
        self._holder = subprocess.Popen(
            [*namespaces, str(SCRIPTS / "root.sh"), str(directory), *map(str, shared)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self._holder.stdout
        self.pid = int(self._holder.stdout.readline())
        self.home = self.path(ENVIRONMENT["HOME"])
        self.home.mkdir(parents=True)
        for script in ("ssh", "systemctl"):
            shutil.copy(SCRIPTS / script, self.path("/usr/local/bin"))
        # Without a server for SFTP, scp needs its original protocol.
        self.add_program("scp", "/usr/bin/scp -O -S /usr/local/bin/ssh")

    def path(self, absolute: str) -> Path:
        """Returns the path at which the test reaches a file of this machine."""
        return Path(f"/proc/{self.pid}/root{absolute}")

    def add_program(self, name: str, command: str) -> None:
        program = self.path(f"/usr/local/bin/{name}")
        program.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        program.chmod(0o755)

    def start(self, script: str, output: Path) -> subprocess.Popen[str]:
        """Starts one command, which ends with the machine or the test."""
        with output.open("w") as file:
            line = self._shell(f"exec setpriv --pdeathsig=KILL {script}")
            process = subprocess.Popen(line, env=self.environment, stdin=subprocess.DEVNULL, stdout=file, stderr=file, text=True)
        self._commands.append(process)
        return process

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs a script as root in its home. The first failing command ends it."""
        return subprocess.run(self._shell(script), env=self.environment, input="", capture_output=True, text=True, timeout=200)

    def run(self, script: str) -> str:
        """Like `attempt`, but the script must succeed. Returns its standard output."""
        done = self.attempt(script)
        require(done.returncode == 0, f"{self.name}: exit code {done.returncode} from\n{script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def close(self) -> None:
        """Destroys the machine and its disk, without a clean stop."""
        for process in self._commands:
            process.kill()
            process.wait()
        self._holder.communicate()

    def _shell(self, script: str) -> list[str]:
        enter = ["nsenter", f"--target={self.pid}", "--mount", "--net", "--root", "--wd"]
        # With a PID namespace, nsenter would stay between the test and the command, and pass on no signal.
        is_node = self._holder.pid != self.pid
        return [*enter, *(["--pid"] if is_node else []), "bash", "-euo", "pipefail", "-c", f"cd\n{script}"]
