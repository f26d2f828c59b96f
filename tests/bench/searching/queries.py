"""The searches of the benchmark. Each fails unless it finds exactly the records of its subjects."""

import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from checks import equal
from console_api import Api
from searching.history import FIELD, HEADER, Found, History, customer_of, key_of, trace_of
from searching.site import Site, Usage

FILE_KEYS = 100_000
PRESENT_KEYS = 100
FIRST_ABSENT_SUBJECT = 700_000_000


@dataclass(frozen=True)
class Query:
    title: str
    # Takes the number of the round.
    run: Callable[[Site, History, int], Usage]
    has_goals: bool = False


def subject_of(history: History, round_number: int) -> int:
    return (history.subjects // 3 + 7919 * round_number) % history.subjects


def consume(site: Site, history: History, subjects: Sequence[int], *selector: object) -> Usage:
    def search() -> None:
        lines = site.commands.run("consume", history.topic, "--format", r"%p %o\n", *selector).splitlines()
        equal(sorted(Found(*map(int, line.split())) for line in lines), history.places_of(subjects), f"the results of {selector}")

    return site.measure(search)


def ask_console(site: Site, history: History, subject: int, **selector: str) -> Usage:
    def search() -> None:
        messages = Api(site.broker.http).messages(history.topic, **selector)
        found = sorted(Found(each["partition"], each["offset"]) for each in messages)
        equal(found, history.places_of([subject]), f"the results of {selector}")

    return site.measure(search)


def by_key(site: Site, history: History, round_number: int) -> Usage:
    subject = subject_of(history, round_number)
    return consume(site, history, [subject], "--key", key_of(subject).decode())


def by_header(site: Site, history: History, round_number: int) -> Usage:
    subject = subject_of(history, round_number)
    return consume(site, history, [subject], "--header", f"{HEADER}={trace_of(subject).decode()}")


def by_field(site: Site, history: History, round_number: int) -> Usage:
    subject = subject_of(history, round_number)
    return consume(site, history, [subject], "--where", f"{FIELD} = {customer_of(subject)}")


def by_key_file(site: Site, history: History, round_number: int) -> Usage:
    present = range(round_number, history.subjects, history.subjects // PRESENT_KEYS)[:PRESENT_KEYS]
    absent = range(FIRST_ABSENT_SUBJECT, FIRST_ABSENT_SUBJECT + FILE_KEYS - len(present))
    with tempfile.NamedTemporaryFile() as file:
        file.write(b"\n".join(map(key_of, (*present, *absent))))
        file.flush()
        return consume(site, history, present, "--key-file", file.name)


def by_key_in_console(site: Site, history: History, round_number: int) -> Usage:
    subject = subject_of(history, round_number)
    return ask_console(site, history, subject, key=key_of(subject).decode())


def by_header_in_console(site: Site, history: History, round_number: int) -> Usage:
    subject = subject_of(history, round_number)
    return ask_console(site, history, subject, header=f"{HEADER}={trace_of(subject).decode()}")


QUERIES = (
    Query("`consume --key`", by_key, has_goals=True),
    Query("`consume --header`", by_header, has_goals=True),
    Query("a key, through the console's API", by_key_in_console, has_goals=True),
    Query("a header, through the console's API", by_header_in_console, has_goals=True),
    Query("`consume --where`", by_field),
    Query(f"`consume --key-file`, {FILE_KEYS:,} keys", by_key_file),
)
