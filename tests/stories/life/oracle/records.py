"""Judges the records that a replica, a replay broker, a copy or a table holds."""

from collections import defaultdict
from collections.abc import Callable, Iterable

from life.mix import DAY
from life.oracle.facts import NEVER, Content, Finding, Transaction, View, Write
from life.oracle.ledger import Ledger

DELETE_RETENTION_S = DAY


def offsets(writes: Iterable[Write]) -> list[int]:
    return [write.offset for write in writes if write.offset is not None]


class Absences:
    """The writes that a view lacks, and whether retention, compaction or an operator's order explains each."""

    def __init__(self, ledger: Ledger, view: View) -> None:
        self.ledger, self.view, self.topic = ledger, view, ledger.topics[view.place.topic]
        present = {content.number for content in view.records.values()}
        writes = [write for write in ledger.of(view.place) if not write.is_lost]
        self.writes = [it for it in writes if it.content.number not in present and self._is_due(it)]
        # The highest offset of each key's records that could have replaced older ones.
        self._newest: dict[bytes | None, float] = {it.key: offset for offset, it in view.committed().items()}
        for write in writes if self.topic.is_compacted else ():
            if write.content.number not in present and write.may_be_committed and self._may_replace_unseen(write):
                offset = NEVER if write.offset is None else write.offset
                self._newest[write.content.key] = max(self._newest.get(write.content.key, -1), offset)

    def _is_due(self, write: Write) -> bool:
        return write.acked_at < self.view.as_of_at and not (self.view.obstacle and (write.offset or 0) >= self.view.end)

    def _may_replace_unseen(self, write: Write) -> bool:
        is_beyond = write.offset is not None and write.offset >= self.view.end
        return self._is_old_tombstone(write) or (is_beyond and not self._is_due(write))

    def _is_old_tombstone(self, write: Write) -> bool:
        return write.content.checksum is None and write.time + DELETE_RETENTION_S <= self.view.time

    def is_explained(self, write: Write) -> bool:
        if write.may_go or self.view.time >= write.expiry_time(self.topic.retention_s):
            return True
        if not self.topic.is_compacted:
            return False
        if write.committed_at > self.view.as_of_at or self.ledger.may_be_undone(write.transaction):
            return True
        is_replaced = self._newest.get(write.content.key, -1) > (write.offset or 0)
        return is_replaced or self._is_old_tombstone(write)

    def unexplained(self) -> list[Write]:
        return [write for write in self.writes if not self.is_explained(write)]

    def sure(self) -> list[Write]:
        """Returns the committed writes that no action has put at risk."""
        committed = (write for write in self.writes if write.committed_at < self.view.as_of_at)
        return [it for it in committed if not self.ledger.risks_of(it) and not self.ledger.may_be_undone(it.transaction)]


def judge(ledger: Ledger, view: View) -> list[Finding]:
    absences, topic = Absences(ledger, view), ledger.topics[view.place.topic]
    lost = [write for write in absences.unexplained() if not ledger.risks_of(write)]
    # Compaction removes the records of a transaction that it takes for aborted.
    rule = "hidden" if topic.is_compacted and all(write.transaction for write in lost) else "lost"
    taken = [ledger.writes.get(view.records[at].number) if at in view.records else None for at in offsets(lost)]
    is_deduplicated = all(it and it.transaction and it.acked_at < write.sent_at for it, write in zip(taken, lost, strict=False))
    what = (
        "records were acknowledged at the offsets of older transactions"
        if is_deduplicated
        else "acknowledged records are missing"
    )
    found = judge_present(ledger, view) + view.finding(rule, what, offsets(lost))
    found += view.finding("not_deleted", "DeleteRecords has removed these records", trimmed(ledger, view))
    if not topic.is_compacted or view.obstacle:
        return found
    removed = absences.sure()
    young = [it for it in removed if view.time - it.time < min(topic.min_lag_s, topic.retention_s) and not it.may_go]
    deleted = {write.content.key: write.offset or 0 for write in sorted(removed, key=order) if write.content.checksum is None}
    state = {content.key: offset for offset, content in view.committed().items()}
    back = [
        offset for key, offset in state.items() if offset < deleted.get(key, -1) and view.records[offset].checksum is not None
    ]
    found += view.finding("compacted_early", "records within the minimum lag are gone", offsets(set(young) - set(lost)))
    return found + view.finding("revived", "deleted keys have a value again", back)


def trimmed(ledger: Ledger, view: View) -> list[int]:
    end, done_at = ledger.trims.get(view.place, (0, NEVER))
    may_be_undone = any(it.place == view.place and it.since_at < done_at < it.until_at for it in ledger.all_risks)
    return [offset for offset in view.records if offset < end] if done_at < view.as_of_at and not may_be_undone else []


def order(write: Write) -> int:
    return write.offset or 0


def judge_present(ledger: Ledger, view: View) -> list[Finding]:
    wrong: dict[tuple[str, str], list[int]] = defaultdict(list)
    for offset, content in view.records.items():
        if fault := fault_of(ledger, view, offset, content):
            wrong[fault].append(offset)
    return [finding for (rule, what), found in wrong.items() for finding in view.finding(rule, what, found)]


def fault_of(ledger: Ledger, view: View, offset: int, content: Content) -> tuple[str, str] | None:
    write = ledger.writes.get(content.number)
    if not write or (write.place, write.content) != (view.place, content):
        return "changed", "no client wrote these records"
    if write.is_lost:
        return "diverged", "the cluster has continued without these records"
    if write.offset not in (None, offset) and not write.may_repeat and not ledger.risks_of(write):
        return "moved", "records are repeated, or not at their acknowledged offsets"
    if offset in view.aborted and write.committed_at < view.as_of_at and not ledger.may_be_undone(write.transaction):
        return "hidden", "committed records are served as aborted"
    if offset < view.stable_end and offset not in view.aborted and not write.may_be_committed:
        return "aborted_read", "aborted records are served as committed"
    return None


def judge_losses(ledger: Ledger, view: View, was_said: Callable[[str], bool]) -> list[Finding]:
    """Judges the records that went with all their copies. `was_said` searches the output of brokers and commands."""
    lost: dict[str, list[Write]] = defaultdict(list)
    for write in Absences(ledger, view).unexplained():
        risks = ledger.risks_of(write)
        rules = [it.rule or ("silent_loss" if it.reports and not any(map(was_said, it.reports)) else "") for it in risks]
        if rules and all(rules):
            lost[next((risk.rule for risk in risks if risk.rule), rules[0])].append(write)
    return [it for rule, writes in lost.items() for it in view.finding(rule, "records did not return", offsets(writes))]


def superseded(view: View) -> set[int]:
    """Returns the offsets that a compaction of the view would remove."""
    committed = view.committed()
    return committed.keys() - {content.key: offset for offset, content in committed.items()}.values()


def compactable(view: View) -> set[int]:
    oldest_ms = 1000 * (view.time - DELETE_RETENTION_S)
    return superseded(view) | {at for at, it in view.records.items() if it.checksum is None and it.timestamp_ms <= oldest_ms}


def outcomes(ledger: Ledger, views: Iterable[View]) -> dict[Transaction, dict[bool, Write]]:
    """Returns for each transaction one of its writes that is served as committed (True), and one that is aborted (False)."""
    found: dict[Transaction, dict[bool, Write]] = defaultdict(dict)
    for view in views:
        for offset, content in view.records.items():
            if offset < view.stable_end and (write := ledger.writes.get(content.number)) and write.transaction:
                found[write.transaction][offset not in view.aborted] = write
    return found


def judge_transactions(ledger: Ledger, views: Iterable[View]) -> list[Finding]:
    endangered_at = {risk.place: risk.until_at for risk in ledger.all_risks}

    def suspect(writes: Iterable[Write]) -> str:
        return max((write.place for write in writes), key=lambda place: endangered_at.get(place, 0)).topic

    return [
        Finding(
            "torn",
            suspect(parts.values()),
            " but ".join(f"{it.place} {'commits' if ok else 'aborts'} {it.offset}" for ok, it in parts.items()),
        )
        for parts in outcomes(ledger, views).values()
        if len(parts) == 2
    ]


def judge_table(ledger: Ledger, log: View, rows: list[tuple[int, Content]], converted_end: int, now: float) -> list[Finding]:
    """The table must have each committed record of the log below `converted_end`, also a compacted one, and no offset twice."""
    end = max((offset + 1 for offset, _ in rows), default=0)
    table = View("the table", log.place, log.as_of_at, log.time, log.start, end, end, dict(rows))
    ordered = sorted(offset for offset, _ in rows)
    twice = [offset for offset, following in zip(ordered, ordered[1:], strict=False) if offset == following]
    oldest_ms = 1000 * (now - ledger.topics[log.place.topic].retention_s)
    due = (offset for offset, content in log.committed().items() if offset < converted_end and content.timestamp_ms > oldest_ms)
    removed = (it for it in Absences(ledger, log).sure() if not it.may_go and it.content.timestamp_ms > oldest_ms)
    compacted = (offset for offset in offsets(removed) if log.start <= offset < converted_end)
    lacking = [offset for offset in (*due, *compacted) if offset not in table.records]
    found = table.finding("moved", "offsets have two rows", twice) + table.finding("lost", "rows are missing", lacking)
    return [each._replace(rule=f"table_{each.rule}") for each in found + judge_present(ledger, table)]


def learn(ledger: Ledger, views: list[View], now_at: float, was_said: Callable[[str], bool] = lambda _: False) -> None:
    """Makes the leaders' views binding: from now on, whatever was in doubt must stay as it is.

    A commit in doubt may hold in only some of its partitions, if a rebuild has said that of its producer.
    """
    for view in views:
        absences = Absences(ledger, view)
        for write, is_explained in [(write, absences.is_explained(write)) for write in absences.writes]:
            write.may_go = is_explained
            if (write.offset or 0) < view.start:
                write.removed_time = min(write.removed_time, view.time)
            if ledger.risks_of(write) or ledger.may_be_undone(write.transaction):
                write.acked_at, write.offset, write.is_lost = NEVER, None, not is_explained
        for offset, content in view.records.items():
            write = ledger.writes[content.number]
            write.removed_time = NEVER
            write.may_repeat |= bool(ledger.risks_of(write))
            if write.is_finished:
                write.offset, write.acked_at = offset, min(write.acked_at, now_at)
    doubtful = set(filter(ledger.may_be_undone, ledger.transactions()))
    torn = [it for it in doubtful if it.asked_at < NEVER and was_said(f"(producer {it.producer}) may have lost a part")]
    doubtful |= {part for it in torn for part in it.split()}
    decided = outcomes(ledger, views)
    for transaction in ledger.transactions():
        if True in decided[transaction]:
            transaction.committed_at = min(transaction.committed_at, now_at)
        elif transaction in doubtful:
            transaction.asked_at, transaction.committed_at = NEVER if decided[transaction] else transaction.asked_at, NEVER
    ledger.risks.clear()
