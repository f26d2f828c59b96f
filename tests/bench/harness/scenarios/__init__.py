"""All scenarios by name. To add a scenario, create a module in this directory and list it here."""

from . import bulk, cold, disk, groups, hot, https, latency, many, ordinary, queues, replicated, start, tail, transactions, untiered, whole_log

SCENARIOS = {each.name: each for each in (*hot.SCENARIOS, *tail.SCENARIOS, *latency.SCENARIOS, *disk.SCENARIOS, *cold.SCENARIOS,
                                          *transactions.SCENARIOS, *groups.SCENARIOS, *whole_log.SCENARIOS, *start.SCENARIOS, *many.SCENARIOS, *replicated.SCENARIOS,
                                          *queues.SCENARIOS, *https.SCENARIOS, *untiered.SCENARIOS, *ordinary.SCENARIOS, *bulk.SCENARIOS)}


def matches(name, word):
    """Matches `word` exactly if it is a scenario name, and as a prefix otherwise."""
    return name == word if word in SCENARIOS else name.startswith(word)


def chosen(words, everything=False):
    """Returns the scenarios that match `words`. Without words, returns the default set, or all if `everything` is set."""
    unknown = [word for word in words if not any(matches(name, word) for name in SCENARIOS)]
    if unknown:
        raise SystemExit(f"no scenario begins with {', '.join(unknown)}; available: {', '.join(SCENARIOS)}")
    if words:
        return [each for name, each in SCENARIOS.items() if any(matches(name, word) for word in words)]
    return [each for each in SCENARIOS.values() if each.by_default or everything]
