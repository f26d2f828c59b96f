"""The oracle of the histories with operators: which records of a topic must be readable."""

from dataclasses import dataclass, field

from checks import require
from operated import Records


@dataclass
class Oracle:
    """An acknowledged record must stay readable at its offset, until compaction or one of the reasons of H-1 removes it.

    Only an action that destroys all its copies on disks may lose it, and only if it has not reached the bucket.
    """

    records: Records = field(default_factory=dict)
    start_offset: int = 0
    """An operator has allowed the removal of the records below this offset."""
    bucket_end_offset: int = 0
    """The records below this offset have reached the bucket."""
    old_end_offset: int = 0
    """The records below this offset are older than a lowered retention."""
    has_ended_tiering: bool = False

    @property
    def end_offset(self) -> int:
        return max(self.records, default=-1) + 1

    def allow_removal(self, end_offset: int) -> None:
        self.start_offset = max(self.start_offset, end_offset)

    def note_in_bucket(self, end_offset: int) -> None:
        self.bucket_end_offset = max(self.bucket_end_offset, end_offset)

    def check(self, found: Records, has_lost_disks: bool) -> None:
        """Raises if a replica that serves `found` has lost or changed a record, or has revived a deleted key."""
        end = self.bucket_end_offset if has_lost_disks else self.end_offset
        required = {offset: record for offset, record in self.records.items() if self.start_offset <= offset < end}
        changed = [offset for offset, record in required.items() if found.get(offset, record) != record]
        require(not changed, f"other records at the offsets {changed}")
        missing = {offset: record for offset, record in required.items() if offset not in found}
        # Compaction removes a record in favour of a later one, and finally a tombstone too.
        tombstones = [(offset, key) for offset, (key, value) in self.records.items() if value is None]
        newest = {key: offset for offset, key in sorted([*tombstones, *((at, key) for at, (key, _) in found.items())])}
        lost = [offset for offset, (key, value) in missing.items() if value is not None and newest.get(key, -1) < offset]
        require(not lost, f"{len(lost)} lost records in {lost[:1] + lost[-1:]}; the bucket had {self.bucket_end_offset}")
        deleted = {key: offset for offset, (key, value) in missing.items() if value is None}
        revived = [key for offset, (key, _) in found.items() if offset < deleted.get(key, -1)]
        require(not revived, f"deleted keys are back: {revived}")

    def continue_from(self, found: Records, end_offset: int) -> None:
        """Forgets the records that were lost with the disks. New records may reuse their offsets."""
        self.records = dict(found)
        self.start_offset = min(self.start_offset, end_offset)
        self.old_end_offset = min(self.old_end_offset, end_offset)
        self.bucket_end_offset = min(self.bucket_end_offset, end_offset)
