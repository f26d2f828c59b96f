"""Fetches the foreign suites with the package managers of Go, Python and Rust, and runs their tests."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

from broker import TOOLS, die_with_parent

HOME = Path(os.environ.get("STRANDLINE_FOREIGN", TOOLS / "foreign"))
PASSED, FAILED, SKIPPED = "passed", "failed", "skipped"
TEST_TIMEOUT_S = 300


def output_of(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


def run_logged(command, log, cwd, env):
    """Runs a command whose exit code does not matter, and returns its output."""
    with open(log, "w") as output:
        subprocess.run(command, cwd=cwd, env={**os.environ, **env}, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                       preexec_fn=die_with_parent)
    return log.read_text(errors="replace")


class GoPackage:
    """A package of a Go module. `files` is a pattern for the content of the test files that need a broker."""

    def __init__(self, module, folder=".", files="", tags=""):
        self.module, self.folder, self.files, self.tags = module, folder, files, tags
        self.program = HOME / re.sub(r"[^\w.]+", "-", f"{module}/{folder}").strip("-.")

    @property
    def root(self):
        return Path(json.loads(output_of("go", "mod", "download", "-json", self.module, cwd=HOME))["Dir"])

    @property
    def source(self):
        return self.root / self.folder

    def fetch(self, command=("test", "-c", "-vet=off")):
        if self.program.exists():
            return
        # Go refuses to build a module whose go.mod it wants to update, and its cache is read-only. So let it update a copy.
        with tempfile.TemporaryDirectory() as folder:
            for name in ("go.mod", "go.sum"):
                shutil.copyfile(self.root / name, Path(folder, name))
            output_of("go", *command, "-mod=mod", f"-modfile={folder}/go.mod", f"-tags={self.tags}", "-o", self.program, cwd=self.source)

    def run(self, only, folder, env):
        """Runs each test in its own process, so that a panic or a timeout does not hide the other results."""
        source, results = self.source, {}
        texts = (path.read_text() for path in sorted(source.glob("*_test.go")))
        names = [name for text in texts if re.search(self.files, text) for name in re.findall(r"^func (Test\w+)\(\w+ \*testing\.T\)", text, re.M)]

        def run_one(name):
            pattern = "/".join(f"^{re.escape(part)}$" for part in name.split("/"))
            command = [self.program, "-test.v", f"-test.run={pattern}", f"-test.timeout={TEST_TIMEOUT_S}s", "-test.parallel=8"]
            return run_logged(command, folder / f"{name.replace('/', '.')}.log", source, env)

        for name in filter(re.compile(only).search, names):
            output = run_one(name)
            results |= go_results(name, output)
            if "[recovered" in output:
                # One subtest has panicked and ended the others.
                for subtest in [test for test, result in results.items() if test.startswith(f"{name}/") and result == FAILED]:
                    results[subtest] = go_results(subtest, run_one(subtest))[subtest]
            print(f"     {results[name]} {name}", flush=True)
        return results


def go_results(name, output):
    """Returns the results of a test and its subtests. A test without a result has crashed or timed out."""
    words = {"PASS": PASSED, "FAIL": FAILED, "SKIP": SKIPPED}
    started = dict.fromkeys([name, *re.findall(r"=== RUN +(\S+)", output)], FAILED)
    return started | {test: words[word] for word, test in re.findall(r"--- (PASS|FAIL|SKIP): (\S+)", output)}


class PythonPackage:
    """The tests in the source archive of a Python package. `missing` has the text of the files that the archive lacks."""

    RUNNER = ("pytest==8.4.2", "pytest-mock==3.15.1", "pytest-timeout==2.4.0")

    def __init__(self, name, version, arguments, missing):
        self.name, self.version, self.arguments, self.missing = name, version, arguments, missing
        self.source = HOME / f"{name.replace('-', '_')}-{version}"
        self.python = TOOLS / "venv/bin/python"

    def fetch(self):
        if not self.source.exists():
            pip = (self.python, "-m", "pip", "-q")
            output_of(*pip, "install", "--upgrade", "--target", HOME / "pytest", *self.RUNNER)
            output_of(*pip, "download", "--no-deps", "--no-binary", self.name, "--dest", HOME, f"{self.name}=={self.version}")
            with tarfile.open(f"{self.source}.tar.gz") as archive:
                archive.extractall(HOME)
            for name, text in self.missing.items():
                (self.source / name).write_text(text)

    def run(self, only, folder, env):
        report = folder / "pytest.xml"
        command = [self.python, "-m", "pytest", "-v", "-p", "no:cacheprovider", f"--timeout={TEST_TIMEOUT_S}", "--timeout-method=signal",
                   "--log-level=INFO", f"--junit-xml={report}", "-k", only.replace("|", " or "), *self.arguments]
        run_logged(command, folder / "pytest.log", self.source, {**env, "PYTHONPATH": str(HOME / "pytest")})
        results = {}
        for case in ElementTree.parse(report).iter("testcase"):
            tags = {child.tag for child in case}
            results[case.get("name")] = FAILED if tags & {"failure", "error"} else SKIPPED if "skipped" in tags else PASSED
        return results


class Librdkafka:
    """The C and C++ tests of librdkafka. The crate rdkafka-sys contains its whole source tree."""

    # These files measure latency, change a broker's cleanup policy, or deny operations to all clients.
    ALONE = ("0055", "0081", "0115", "0119")
    # Two runs of one of these files would see each other's topics or groups.
    ONE_AT_A_TIME = ("0033", "0042", "0045")
    SUBSCRIPTION_TESTS = ("regex", "non_exist_and_partchange", "topic_remove", "subscribe_many_updates", "resubscribe_with_regex")
    # A benchmark, a test that needs a build with TLS, tests of the client's own mock broker, and share groups.
    LEFT_OUT = r"0038_|0064_|_mock|_share_"

    def __init__(self, crate_version):
        self.crate_version = crate_version
        self.source = HOME / f"rdkafka-sys-{crate_version}"

    def fetch(self):
        if (self.source / "tests/test-runner").exists():
            return
        manifest = HOME / "crate/Cargo.toml"
        manifest.parent.mkdir(exist_ok=True)
        manifest.write_text('[workspace]\n[package]\nname = "fetch"\nedition = "2021"\n[lib]\npath = "none.rs"\n'
                            f'[dependencies]\nrdkafka-sys = {{ version = "={self.crate_version}", default-features = false }}\n')
        crates = json.loads(output_of("cargo", "metadata", "--format-version=1", "--manifest-path", manifest))["packages"]
        [crate] = (Path(each["manifest_path"]).parent for each in crates if each["name"] == "rdkafka-sys")
        shutil.copytree(crate / "librdkafka", self.source, dirs_exist_ok=True)
        without = ("optimization", "debug-symbols", "ssl", "gssapi", "curl", "zstd", "lz4-ext")
        output_of("./configure", "--no-download", *(f"--disable-{each}" for each in without), cwd=self.source)
        output_of("make", "-j2", "libs", cwd=self.source)
        output_of("make", "-j2", "-C", "tests", "build", cwd=self.source)

    def run(self, only, folder, env):
        """Runs each file in its own process. A file with consumer groups runs once with each protocol."""
        tests = self.source / "tests"
        table = re.findall(r"_TEST\((0\d{3}_\w+),\s*([^,)]*)", (tests / "test.c").read_text())
        names = [name for name, flags in table if "TEST_F_LOCAL" not in flags and not re.search(self.LEFT_OUT, name)]
        runs, locks = [], {number: threading.Lock() for number in self.ONE_AT_A_TIME}
        for number in sorted({name[:4] for name in names}):
            has_groups = re.search(r"subscribe\w*\(", next(tests.glob(f"{number}-*.c*")).read_text())
            runs += [f"{number}-{protocol}" for protocol in ("classic", "consumer")[:2 if has_groups else 1]]

        def run_process(run, subtest=""):
            number, protocol = run.split("-")
            own = {"TESTS": number, "SUBTESTS": subtest and f"{subtest}:", "TEST_CONSUMER_GROUP_PROTOCOL": protocol,
                   "LD_LIBRARY_PATH": f"{self.source}/src:{self.source}/src-cpp"}
            output = run_logged(["timeout", "1200", "./test-runner", "-L"], folder / f"{run}{subtest and '.'}{subtest}.log", tests, {**env, **own})
            summary = dict(re.findall(r" (\d{4}_\w+) +\| +(PASSED|SKIPPED|FAILED) \|", output))
            if subtest and "PASSED" in summary.values() and f"[ {subtest}:" not in output:
                return {f"{run}/{subtest}": SKIPPED}
            results = {f"{run}/{name[5:]}": summary.get(name, "FAILED").lower() for name in names if name.startswith(number)}
            return {f"{run}/{subtest}": min(results.values(), key=(FAILED, PASSED, SKIPPED).index)} if subtest else results

        def run_one(run):
            with locks.get(run[:4], contextlib.nullcontext()):
                if run.startswith("0045"):
                    # A failed run leaves topics that the next run would subscribe to.
                    delete = ("--bootstrap-server", env["BROKERS"], "--delete", "--if-exists", "--topic", ".*_topic_regex.*")
                    output_of(f"{env['KAFKA_PATH']}/bin/kafka-topics.sh", *delete)
                    # One failure would end the file's other tests.
                    parts = [run_process(run, f"do_test_{each}") for each in self.SUBSCRIPTION_TESTS]
                elif run.startswith("0081"):
                    # The file has all tests of the admin APIs, and would end at the first failure.
                    subtests = dict.fromkeys(re.findall(r"^ +(do_test_[A-Z]\w+)\(", (tests / "0081-admin.c").read_text(), re.M))
                    parts = [run_process(run, each) for each in subtests if "classic" in run or "Group" in each]
                else:
                    parts = [run_process(run)]
            found = {test: result for part in parts for test, result in part.items()}
            print(f"     {' '.join(sorted(set(found.values())))} {run}", flush=True)
            return found

        # Most tests only wait. The longest file starts first.
        runs = sorted((run for run in runs if re.search(only, run)), key=lambda run: run[:4] != "0113")
        with ThreadPoolExecutor(12) as lanes:
            found = list(lanes.map(run_one, (run for run in runs if not run.startswith(self.ALONE))))
        found += [run_one(run) for run in runs if run.startswith(self.ALONE)]
        return {test: result for each in found for test, result in each.items()}
