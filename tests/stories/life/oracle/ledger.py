"""All writes of a history, and the reasons for which some may be missing.

Clients add to the ledger while the oracle reads it, so a reader works on copies of its lists.
"""

from collections import defaultdict
from dataclasses import dataclass, field

from life.oracle.facts import Place, Risk, Topic, Transaction, Write


@dataclass
class Ledger:
    topics: dict[str, Topic] = field(default_factory=dict)
    writes: dict[int, Write] = field(default_factory=dict)
    risks: list[Risk] = field(default_factory=list)
    """Those whose outcome no audit has seen yet."""
    all_risks: list[Risk] = field(default_factory=list)
    trims: dict[Place, tuple[int, float]] = field(default_factory=dict)
    """The offset of the last DeleteRecords, and when it succeeded."""
    kept_on: dict[Place, list[int]] = field(default_factory=dict)
    """The nodes that keep the logs of deleted topics, which an action will bring back."""
    disturbed_s: float = 0
    """How long the actions have lasted. They may have delayed uploads by that much."""
    dropped_batches: list[int] = field(default_factory=list)
    """For each power cut, the batches that it has taken from the disks."""
    torn: int = 0
    """The transactions that power cuts have torn, and that the brokers have listed."""
    run_reads: int = 0
    """The downloads of runs during the audits' searches."""
    _by_place: dict[Place, list[Write]] = field(default_factory=lambda: defaultdict(list))

    def add(self, write: Write) -> None:
        self.writes[write.content.number] = write
        self._by_place[write.place].append(write)
        if write.transaction:
            write.transaction.writes.append(write)

    def add_risks(self, risks: list[Risk]) -> None:
        self.risks += risks
        self.all_risks += risks

    def forget_last_cut(self) -> None:
        """If the newest cut is lost together with the disks, the cluster continues from the one before."""
        for topic in list(self.topics.values()):
            for risk in self.risks:
                if risk.place.topic == topic.name and risk.reports and risk.since_at == topic.cut_at:
                    risk.since_at = topic.earlier_cut_at
            topic.cut_at = topic.earlier_cut_at

    def of(self, *places: Place) -> list[Write]:
        return [write for place in places for write in list(self._by_place[place])]

    def below(self, place: Place, end: int) -> list[Write]:
        return [write for write in self.of(place) if write.offset is not None and write.offset < end]

    def transactions(self) -> set[Transaction]:
        return {write.transaction for write in list(self.writes.values()) if write.transaction}

    def existing(self) -> list[Topic]:
        return [topic for topic in self.topics.values() if topic.exists]

    def writable(self) -> list[Topic]:
        return [topic for topic in self.existing() if not topic.is_at_source]

    def risks_of(self, write: Write) -> list[Risk]:
        return [risk for risk in self.risks if risk.place == write.place and risk.exposes(write)]

    def may_be_undone(self, transaction: Transaction | None) -> bool:
        """Returns whether the commit came after the recovery point of a partition that the transaction has written to."""
        return transaction is not None and any(risk.may_undo(transaction) for risk in self.risks)
