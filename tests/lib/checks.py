"""Named checks for test suites. Each check prints one line, and the exit code reports whether all passed."""

import contextlib
import os
import sys
import time
import traceback


class Failed(AssertionError):
    """A failed check. The report shows its message instead of a traceback."""


class Abandoned(BaseException):
    """Skips the rest of a `Suite.story` block after a `needed` check has failed."""


class Suite:
    """Runs named checks. A failed check does not stop later checks unless `needed` is set."""

    def __init__(self, name):
        self.name = name
        self.passed = 0
        self.failed = []

    @contextlib.contextmanager
    def check(self, name, needed=False):
        started = time.monotonic()
        try:
            yield
        except (KeyboardInterrupt, Abandoned):
            raise
        except BaseException as error:  # clients raise many exception types, and each one fails the check
            self.failed.append(name)
            reason = str(error) if isinstance(error, AssertionError) and error.args else traceback.format_exc()
            self._line("FAIL", name, started)
            for line in reason.strip().splitlines()[-40:]:
                print("     | " + line, flush=True)
            if needed:
                raise Abandoned(name) from None
        else:
            self.passed += 1
            self._line("ok", name, started)

    @contextlib.contextmanager
    def story(self):
        """Groups checks that depend on each other. Stops when a `needed` check fails. An error outside a check also counts as a failure."""
        try:
            yield
        except Abandoned as error:
            print(f"skip {self.name}: the checks after: {error}", flush=True)
        except Exception:
            with self.check("runs to completion"):
                raise

    def _line(self, word, name, started):
        print(f"{word:<4} {self.name}: {name} ({time.monotonic() - started:.1f} s)", flush=True)

    def finish(self):
        """Prints the summary and ends the process."""
        print(f"{self.passed} passed, {len(self.failed)} failed", flush=True)
        sys.stdout.flush()
        os._exit(1 if self.failed else 0)


def require(condition, message):
    if not condition:
        raise Failed(message)


def equal(actual, expected, what):
    if actual != expected:
        if isinstance(actual, list) and isinstance(expected, list) and _short(actual) == _short(expected):
            at = next((at for at, pair in enumerate(zip(actual, expected)) if pair[0] != pair[1]), min(len(actual), len(expected)))
            what = f"{what} ({len(actual)} items, expected {len(expected)}), from index {at}"
            actual, expected = actual[at:], expected[at:]
        raise Failed(f"{what}: expected {_short(expected)}, got {_short(actual)}")


def _short(value):
    text = repr(value)
    return text if len(text) < 400 else text[:400] + "…"


def wait_until(condition, what, timeout=30.0, interval=0.05):
    """Polls `condition` and returns its first true value. On timeout, reports its last exception or false value."""
    deadline = time.monotonic() + timeout
    last = None
    while True:
        try:
            last = condition()
            if last:
                return last
        except Exception as error:  # the service may not be up yet
            last = error
        if time.monotonic() > deadline:
            raise Failed(f"waited {timeout:.0f} s for {what}; last: {_short(last)}")
        time.sleep(interval)
