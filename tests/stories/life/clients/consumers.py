"""The consumer of a group, and the member of a queue. Both read committed records, and can lag by days."""

import time
import uuid

import wire
from checks import require
from life.clients import reading
from life.clients.protocol import GROUP, OUT_OF_RANGE, Coordinator, Refused
from life.clients.worker import Shared, Worker
from life.mix import DAY
from life.oracle.consumers import Commit, Consumption, judge_delivery, judge_locks, judge_offset, was_deleted
from life.oracle.facts import NEVER, Content, Place, View
from share_session import ACCEPT, GAP, REJECT, RELEASE, Ack, ShareSession

ASKED_RECORDS = 20


class Consumer(Worker):
    def __init__(self, shared: Shared, work: Consumption, places: list[Place], lag_s: float = 0) -> None:
        super().__init__(shared, f"{work.group} on {places[0]}")
        self.consumption, self.places, self.lag_s = work, places, lag_s
        self.coordinator = Coordinator(GROUP, work.group)

    def is_due(self, content: Content) -> bool:
        return self.shared.catching_up.is_set() or content.timestamp_ms / 1000 + self.lag_s <= time.time()

    def receive(self, place: Place, records: dict[int, Content], asked_at: float) -> None:
        self.shared.journal.report(judge_delivery(self.ledger, self.consumption, place, records, asked_at))


class GroupConsumer(Consumer):
    """Keeps no position: each round continues at the committed offset, as an application does after a restart."""

    pause_s = 0.12

    def __init__(self, shared: Shared, work: Consumption, places: list[Place], lag_s: float) -> None:
        super().__init__(shared, work, places, lag_s)
        self.rounds = 0

    def work(self) -> None:
        self.rounds += 1
        place, work, asked_at = self.places[self.rounds % len(self.places)], self.consumption, time.monotonic()
        stored = self.client.committed(work.group, place)
        if was_deleted(self.ledger, place, asked_at):
            return
        self.shared.journal.report(judge_offset(self.ledger, work, place, stored, time.time()))
        if self.is_resting(place):
            return
        position = self.consume(place, stored, asked_at)
        if was_deleted(self.ledger, place, asked_at):
            return
        work.commits[place].append(commit := Commit(position, time.monotonic(), time.time()))
        topics = [{"Name": place.topic, "Partitions": [{"PartitionIndex": place.partition, "CommittedOffset": position}]}]
        self.client.ask(self.coordinator, "OffsetCommit", 5, {"GroupId": work.group, "Topics": topics})
        work.commits[place][-1] = commit._replace(confirmed_at=time.monotonic())

    def is_resting(self, place: Place) -> bool:
        return False

    def consume(self, place: Place, position: int, asked_at: float) -> int:
        view = View(self.name, place, asked_at, end=max(position, 0))
        try:
            reading.extend(view, reading.fetch(self.client, place, view.end))
        except Refused as error:
            if error.codes != {OUT_OF_RANGE}:
                raise
            start = self.client.offset(place, wire.EARLIEST)
            self.consumption.done.update(write.content.number for write in self.ledger.of(place) if (write.offset or 0) < start)
            return start
        view.stable_end = min((offset for offset, it in view.records.items() if not self.is_due(it)), default=view.end)
        self.receive(place, view.committed(), asked_at)
        self.consumption.done.update(content.number for content in view.committed().values())
        return view.stable_end


class PausingConsumer(GroupConsumer):
    """Commits a partition only every nine days, and checks in between that its offset is still there."""

    rest_s = 9 * DAY

    def is_resting(self, place: Place) -> bool:
        commits = self.consumption.commits[place]
        if not commits or self.shared.catching_up.is_set():
            return False
        return commits[-1].confirmed_at < NEVER and time.time() < commits[-1].time + self.rest_s


class QueueMember(Consumer):
    """Holds its locks from one round to the next, and sometimes for longer. It releases and rejects a few records."""

    def __init__(self, shared: Shared, work: Consumption, place: Place, lag_s: float) -> None:
        super().__init__(shared, work, [place], lag_s)
        self.place, self.topic, self.member, self.epoch = place, place.topic, uuid.uuid4().hex[:22], 0
        self.session: ShareSession | None = None
        self.held: dict[int, Content | None] = {}
        self.newest: Content | None = None

    def work(self) -> None:
        session, self.session = self.session, None
        if not session or self.chance.random() < 0.3:
            self.heartbeat()
        if not session:
            connection, self.held = self.client.connect(self.client.locate(self.place)), {}
            session = ShareSession(
                connection, self.consumption.group, self.client.topic_id(self.place.topic), self.place.partition
            )
        if self.held and (self.chance.random() < 0.8 or self.shared.catching_up.is_set()):
            self.acknowledge(session)
        if not self.held:
            self.fetch(session)
        self.session = session

    def heartbeat(self) -> None:
        epoch, self.epoch = self.epoch, 0
        member = {"MemberId": self.member, "MemberEpoch": epoch, "SubscribedTopicNames": [self.place.topic]}
        response = self.client.ask(self.coordinator, "ShareGroupHeartbeat", 1, {"GroupId": self.consumption.group, **member})
        self.epoch = response["MemberEpoch"]

    def fetch(self, session: ShareSession) -> None:
        # A member that has reached its lag takes single records, so it falls back again.
        limit = 1 if self.newest and not self.is_due(self.newest) else None
        asked, asked_at = limit or (500 if self.shared.catching_up.is_set() else ASKED_RECORDS), time.monotonic()
        fetched = session.fetch(limit=limit, MaxRecords=asked, BatchSize=asked)
        require(not fetched.error, f"ShareFetch: error {fetched.error}")
        data = b"".join(it["Records"] or b"" for topic in fetched.response["Responses"] for it in topic["Partitions"])
        records = {at: it for batch in reading.batches(data) for at, it in batch.records.items() if at in fetched.counts}
        self.receive(self.place, records, asked_at)
        self.shared.journal.report(judge_locks(self.consumption, self.place, asked, len(records)))
        self.held = {offset: records.get(offset) for offset in sorted(fetched.counts)}
        self.newest = records[max(records)] if records else self.newest

    def acknowledge(self, session: ShareSession) -> None:
        held, self.held = self.held, {}
        kinds = {at: self.chance.choices((ACCEPT, RELEASE, REJECT), (46, 3, 1))[0] if it else GAP for at, it in held.items()}
        accepted = [content.number for offset, content in held.items() if content and kinds[offset] == ACCEPT]
        self.consumption.done.update(accepted)
        error = session.acknowledge(*(Ack(offset, offset, [kind]) for offset, kind in kinds.items()))
        require(not error, f"ShareAcknowledge: error {error}")
        self.consumption.accepted_at |= dict.fromkeys(accepted, time.monotonic())
