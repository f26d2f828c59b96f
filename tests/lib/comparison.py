"""Compares the responses of Strandline and Apache Kafka to the same requests, field by field."""

import re
from collections import Counter

import messages
import wire

# Ids, times and addresses, which differ between any two clusters.
IGNORED = re.compile(r"(TopicId|ClusterId|ProducerId|Port|Timestamp|TimeMs)$")
# The field that identifies the items of a list. It becomes a part of their path, so that `KNOWN` can name single items.
KEYS = {"Configs": "Name"}


def ask(connect, api, version, request):
    """Sends a request on a new connection."""
    with connect() as connection:
        try:
            return messages.call(connection, api, version, request)
        except wire.Closed:
            return {"Closed": True}


def keyed(value):
    """Replaces each list in `KEYS` with one field per item."""
    if isinstance(value, list):
        return [keyed(each) for each in value]
    if not isinstance(value, dict):
        return value
    items = {f"{name}[{each[key]}]": each for name, key in KEYS.items() for each in value.get(name) or []}
    return {**{name: keyed(each) for name, each in value.items() if not (name in KEYS and each)}, **items}


def fields(response):
    """Returns the values of each field. Their order is not defined. An error message is null, empty or some text."""
    found = {}
    for path, value in messages.leaves(keyed(response)):
        if not IGNORED.search(path):
            found.setdefault(path, []).append(value and "text" if path.endswith("ErrorMessage") else value)
    return {path: sorted(values, key=repr) for path, values in found.items()}


def nested(value, skipped, path=""):
    """Returns a form that also shows which values belong to the same item of a list. It omits the paths in `skipped`."""
    if isinstance(value, dict):
        items = ((name, nested(each, skipped, f"{path}.{name}")) for name, each in value.items())
        return {name: each for name, each in sorted(items) if each not in ("skipped", [], {})}
    if isinstance(value, list):
        return sorted((item for each in value if (item := nested(each, skipped, path)) not in ("skipped", [], {})), key=repr)
    if path in skipped or IGNORED.search(path):
        return "skipped"
    return value and "text" if path.endswith("ErrorMessage") else value


def compare(ours, kafkas, known):
    """Prints the differences, and returns whether they are exactly those that match a pattern in `known`."""
    steps, unexplained, equal_steps = Counter(), 0, 0
    for step in ours:
        own, other = fields(ours[step]), fields(kafkas[step])
        paths = [path for path in sorted(own | other) if own.get(path) != other.get(path)]
        lines = [f"{step}: {path}: Strandline {own.get(path)}, Kafka {other.get(path)}" for path in paths]
        own, other = (nested(keyed(each[step]), paths) for each in (ours, kafkas))
        if own != other:
            lines.append(f"{step}: the values are in other items: Strandline {own}, Kafka {other}")
        equal_steps += not lines
        steps.update(pattern for pattern in known if any(re.search(pattern, line) for line in lines))
        for line in lines:
            if not any(re.search(pattern, line) for pattern in known):
                unexplained += 1
                print(line[:2000])
    for pattern, reason in known.items():
        print(f"{steps[pattern]:3} steps differ: {reason}" if steps[pattern] else f"unused entry of KNOWN: {pattern}")
    print(f"{len(ours)} steps, {equal_steps} equal, {unexplained} unexplained differences")
    return not unexplained and len(steps) == len(known)
