"""Judges a search, and a copy of a topic, against plain reads of the same partition before and after it.

Retention and compaction continue, so a record that only the first read has may be in a result or not.
"""

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from life.oracle.facts import Content, Finding, View
from life.oracle.ledger import Ledger


class Search(NamedTuple):
    words: tuple[str, ...]
    """The options of `consume`."""
    matches: Callable[[Content], bool]
    is_committed: bool = True

    def visible(self, view: View) -> dict[int, Content]:
        return view.committed() if self.is_committed else view.records

    def wanted(self, view: View) -> list[int]:
        return [offset for offset, content in self.visible(view).items() if self.matches(content)]

    def within(self, view: View, found: Sequence[int]) -> list[int]:
        """Leaves out the records that have come since the read."""
        return [offset for offset in found if offset < (view.stable_end if self.is_committed else view.end)]


def judge(search: Search, found: Sequence[int], before: View, after: View) -> list[Finding]:
    found = search.within(before, found)
    wanted = search.wanted(before)
    missed = [offset for offset in wanted if offset in after.records and offset not in found]
    surplus = list(Counter(found) - Counter(wanted))
    what = " ".join(search.words)
    findings = before.finding("search_misses", f"{what} has not found these records", missed)
    return findings + before.finding("search_exceeds", f"{what} has repeated these records, or they do not match", surplus)


def undecodable(ledger: Ledger, search: Search, view: View) -> set[int]:
    return {offset for offset, content in search.visible(view).items() if ledger.writes[content.number].is_undecodable}


def rewritten(ledger: Ledger, view: View) -> list[Content]:
    """Returns the records whose offsets other records have had before. An outdated index would hide these."""
    uses = Counter(write.offset for write in ledger.of(view.place))
    return [content for offset, content in view.records.items() if uses[offset] > 1]


def judge_copy(copied: Collection[Content], matches: Callable[[Content], bool], before: View, after: View) -> list[Finding]:
    """`copied` has a partition of the target, in the order of its offsets."""
    source = {content: offset for view in (before, after) for offset, content in view.committed().items() if matches(content)}
    offsets = [source.get(content, -1) for content in copied]
    kept = before.committed().keys() & after.records.keys()
    missed = sorted(kept.intersection(source.values()).difference(offsets))
    wrong = [offset for earlier, offset in zip([-1, *offsets], offsets, strict=False) if offset <= earlier]
    findings = before.finding("topic_copy_lacks", "the copy lacks these records", missed)
    return findings + before.finding("topic_copy_exceeds", "the copy repeats or reorders these records, or has others", wrong)
