"""The commands and files of the page "Move from Kafka", with the addresses of a test."""

import re
import shlex
import shutil
import subprocess
from pathlib import Path

import mirror_maker
from broker import ROOT, inherited
from checks import require
from import_source import SecuredSource
from import_steps import write_properties
from operated import LIMIT_S, succeeded
from strandline import binary


class Page:
    def __init__(self, source: SecuredSource, bootstrap: str, folder: Path, prefix: str) -> None:
        """Writes the page's files into `folder`. `prefix` replaces `orders` in the names of topics."""
        text = (ROOT / "docs/operations/move-from-kafka.md").read_text()
        self.text = text.replace("orders", prefix).replace("kafka:9093", source.sasl).replace("ours:9092", bootstrap)
        self.folder = folder
        for name, contents in re.findall(r"```properties\n# (\S+)\n(.*?)```", self.text, re.DOTALL):
            (folder / name).write_text(contents)
        shutil.copy(source.trust_store, folder / "kafka-ca.pem")
        write_properties(folder / "kafka-admin.properties", source.login("admin"))

    def command(self, heading: str) -> list[str]:
        """Returns a shell command that runs the examples of one section."""
        [section] = [it for it in self.text.split("\n## ") if it.startswith(heading)]
        blocks = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
        require(blocks, f"no commands under {heading}")
        java = mirror_maker.command("-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")
        programs = [
            f'strandline() {{ {shlex.quote(binary())} "$@"; }}',
            f'connect-mirror-maker.sh() {{ exec {shlex.join(java)} "$@"; }}',
        ]
        variables = re.findall(r'^\w+=".*"$', self.text, re.MULTILINE)
        return ["bash", "-euc", "\n".join([*programs, *variables, *blocks])]

    def run(self, heading: str) -> str:
        line = self.command(heading)
        done = subprocess.run(line, cwd=self.folder, env=inherited(), text=True, capture_output=True, timeout=3 * LIMIT_S)
        return succeeded(done) + done.stderr
