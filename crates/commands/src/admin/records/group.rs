//! Runs `consume --group`: reads the partitions that the group assigns, and commits what the output has taken.
//!
//! **Crash safety**: a commit follows its records, so a failure of this command can repeat records but skips none.
//! The coordinator refuses the commits of a member that has lost its partitions.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::pin::pin;
use std::time::Duration;

use strandline_client::cursor::Cursor;
use strandline_client::groups::Group;
use strandline_client::membership::{Assignment, Membership, Standing};
use strandline_client::partitions::{EARLIEST, LATEST, Lookup};
use strandline_client::{Client, Error, Result, Router, To, group_offsets};
use strandline_env::stop_signal;
use strandline_types::Offset;
use strandline_wire::messages::OffsetFetchRequest;

use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::ledger::Ledger;
use crate::admin::records::outlet::Outlet;
use crate::admin::records::printer::Printer;
use crate::admin::records::sink::PartitionName;
use crate::admin::user_text::note;
use crate::progress::count;

/// The pause between two heartbeats, and between two commits.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long a rebalance or a signal waits for a slow reader of the output.
const DRAIN_TIME: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The user learns the cause of a longer wait.
const LONG_WAIT: Duration = Duration::from_secs(10);
/// How long a signal waits for the last commit.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the command's end waits to leave the group, and concurrently to finish a record.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(5);
/// The first version of OffsetFetch that can wait for a transaction's offsets.
const STABLE_OFFSETS_VERSION: i16 = 7;

/// What the command reads.
pub(super) struct Plan<'a> {
    pub(super) group: &'a str,
    pub(super) topics: &'a [String],
    /// Where each partition starts without a committed offset, and its end at the command's start.
    pub(super) ranges: BTreeMap<PartitionName<'a>, Range<Offset>>,
    pub(super) follows: bool,
}

/// Why the reading of a generation has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Finished,
    Rebalance,
    Signal,
}

struct Consumer<'r, 'a> {
    router: &'r Router,
    plan: &'r Plan<'a>,
    outlet: Outlet,
    ledger: RefCell<Ledger>,
    /// The number of partitions in the last assignment.
    own_partitions: Cell<usize>,
}

/// Joins the group, prints its records, and leaves it. The printer must queue its records.
pub(super) async fn run<'a>(
    router: &Router,
    plan: &Plan<'a>,
    fetcher: &mut Fetcher<'a>,
    printer: &mut Printer,
) -> Result<()> {
    let outlet = Outlet::start(router.clock().clone())
        .map_err(|error| Error::Refused(format!("cannot write the records: {error}")))?;
    let consumer = Consumer {
        router,
        plan,
        outlet,
        ledger: RefCell::default(),
        own_partitions: Cell::new(plan.ranges.len()),
    };
    let mut member = Membership::new(router, plan.group, plan.topics.iter().cloned().collect());
    let result = consumer.run(&mut member, fetcher, printer).await;
    let leave = router.clock().timeout(LEAVE_TIMEOUT, member.leave());
    let (left, output_fault) = tokio::join!(leave, consumer.outlet.stop(LEAVE_TIMEOUT));
    if !matches!(left, Ok(Ok(()))) {
        note("cannot leave the group, so it keeps these partitions blocked until the session ends");
    }
    if let Some(why) = output_fault {
        if let Err(error) = result {
            note(&error.to_string());
        }
        return Err(Error::Refused(why));
    }
    if result? == End::Signal && !plan.follows {
        return Err(Error::Refused(
            "interrupted before the end: run the command again to continue".to_owned(),
        ));
    }
    Ok(())
}

impl<'a> Consumer<'_, 'a> {
    async fn run(
        &self,
        member: &mut Membership<'_>,
        fetcher: &mut Fetcher<'a>,
        printer: &mut Printer,
    ) -> Result<End> {
        let mut signal = pin!(stop_signal());
        loop {
            let assignment = tokio::select! {
                assignment = self.join(member) => assignment?,
                () = &mut signal => return Ok(End::Signal),
            };
            self.ledger.borrow_mut().begin_generation();
            let end = tokio::select! {
                result = self.read(&assignment, fetcher, printer) => result.map(|()| End::Finished),
                result = self.keep_session(member) => result.map(|()| End::Rebalance),
                result = self.keep_committing(member) => result.map(|()| End::Rebalance),
                () = &mut signal => Ok(End::Signal),
            };
            printer.discard_queue();
            let committed = tokio::select! {
                result = self.commit_last(member) => result,
                error = self.give_up(matches!(end, Ok(End::Signal))) => Err(error),
            };
            self.note_repeats();
            let end = end?;
            committed?;
            if end != End::Rebalance {
                return Ok(end);
            }
            if self.outlet.has_ended() {
                return Ok(End::Finished);
            }
        }
    }

    async fn join(&self, member: &mut Membership<'_>) -> Result<Assignment> {
        let why =
            "waiting for the group's other members to join again, or for their sessions to end";
        self.explained(member.join(), why).await
    }

    /// Prints `why` if the step takes long.
    async fn explained<T>(&self, step: impl Future<Output = T>, why: &str) -> T {
        let mut step = pin!(step);
        if let Ok(result) = self.router.clock().timeout(LONG_WAIT, &mut step).await {
            return result;
        }
        note(why);
        step.await
    }

    /// Prints the assigned partitions to their ends, and waits until the output has passed on all records.
    async fn read(
        &self,
        assignment: &Assignment,
        fetcher: &mut Fetcher<'a>,
        printer: &mut Printer,
    ) -> Result<()> {
        fetcher.replace_cursors(self.cursors(assignment).await?);
        let own = fetcher.cursors.len();
        let is_shared = own < self.plan.ranges.len();
        if self.own_partitions.replace(own) != own && is_shared {
            let all = count(self.plan.ranges.len() as u64, "partition");
            note(&format!(
                "the group has other members, so this command reads {own} of {all}"
            ));
        }
        let mut wants_more = printer.wants_more();
        while wants_more {
            for (&(topic, index), cursor) in &fetcher.cursors {
                // A cursor passes its end if that is within a batch.
                let next = cursor.next.min(cursor.end);
                self.ledger.borrow_mut().advance(topic, index, next);
            }
            if fetcher.is_done()? {
                break;
            }
            let step = async || {
                let result = fetcher.round(printer).await;
                let is_open = self.write(printer).await;
                match printer.flush()? && is_open {
                    true => result.map(|()| true),
                    false => Ok(false),
                }
            };
            wants_more = self.router.retry(step).await?;
        }
        let why = "waiting until the last records are read from the output, so that they can be committed";
        self.explained(self.drain(), why).await;
        while wants_more && !self.outlet.has_ended() && self.expects_partitions(is_shared).await {
            self.router.clock().sleep(INTERVAL).await;
        }
        Ok(())
    }

    /// Returns `true` if a rebalance may still bring partitions. A group of the newer protocol hands
    /// one over only after its previous owner has given it up.
    async fn expects_partitions(&self, is_shared: bool) -> bool {
        if self.plan.follows || !is_shared {
            return self.plan.follows;
        }
        let name = self.plan.group;
        let group = Group::describe(self.router, To::Coordinator(name), name).await;
        group.is_ok_and(|group| ["Assigning", "Reconciling"].contains(&group.state.as_str()))
    }

    /// Returns a cursor at the group's offset for each assigned partition.
    async fn cursors(
        &self,
        assignment: &Assignment,
    ) -> Result<BTreeMap<PartitionName<'a>, Cursor>> {
        let Plan { group, topics, .. } = *self.plan;
        let to = To::Coordinator(group);
        let step = async || {
            // The previous owner may have committed in a transaction that is still open.
            let version = self.router.version::<OffsetFetchRequest>(to).await?;
            let must_be_stable = version >= STABLE_OFFSETS_VERSION;
            let is_wanted = |topic: &str| assignment.contains_key(topic);
            group_offsets::committed(self.router, to, group, is_wanted, must_be_stable).await
        };
        let progress = self.router.retry(step).await?;
        let mut cursors = BTreeMap::new();
        for topic in topics {
            for &index in assignment.get(topic).into_iter().flatten() {
                let committed = progress.get(topic).and_then(|all| all.get(&index)?.offset);
                if let Some(offsets) = self.unread((topic, index), committed).await? {
                    cursors.insert((topic.as_str(), index), Cursor::new(offsets));
                }
            }
        }
        Ok(cursors)
    }

    /// Returns `None` if the partition is newer than a command that does not follow.
    async fn unread(
        &self,
        place: PartitionName<'a>,
        committed: Option<Offset>,
    ) -> Result<Option<Range<Offset>>> {
        let (topic, index) = place;
        let indexes = [index];
        let lookup = Lookup::new(self.router, topic, &indexes);
        let find = async |timestamp| {
            let found = lookup.list(timestamp).await?;
            found
                .get(&index)
                .copied()
                .ok_or_else(strandline_client::incomplete)
        };
        let known = match self.plan.ranges.get(&place) {
            Some(range) => range.clone(),
            None if self.plan.follows => find(EARLIEST).await?..find(LATEST).await?,
            None => return Ok(None),
        };
        if let Some(offset) = committed {
            if offset > known.end && offset > find(LATEST).await? {
                return Err(Error::Refused(format!(
                    "the offset {offset} of group {} is after the end of partition {topic}-{index}, which was truncated or recreated: move it with 'strandline groups reset'",
                    self.plan.group
                )));
            }
            self.ledger.borrow_mut().resume(topic, index, offset);
        }
        let start = committed.unwrap_or(known.start);
        let end = match self.plan.follows {
            true => Offset::MAX,
            false => known.end.max(start),
        };
        Ok(Some(start..end))
    }

    /// Passes the printed records to the output. Returns `false` if that has ended.
    async fn write(&self, printer: &mut Printer) -> bool {
        while let Some(room) = self.outlet.room().await {
            let Some(piece) = printer.next_piece() else {
                return true;
            };
            room.write(self.ledger.borrow_mut().send(piece));
        }
        false
    }

    /// Waits until the output has passed on all records, or has ended.
    async fn drain(&self) {
        let sent_bytes = self.ledger.borrow().sent_bytes();
        while self.outlet.passed_bytes() < sent_bytes && !self.outlet.has_ended() {
            self.router.clock().sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns when the member must join again.
    async fn keep_session(&self, member: &Membership<'_>) -> Result<()> {
        loop {
            self.router.clock().sleep(INTERVAL).await;
            if member.heartbeat().await? == Standing::Outdated {
                return Ok(());
            }
        }
    }

    /// Like [`Self::keep_session`]. A slow flush must not delay the heartbeats, so the loops are separate.
    async fn keep_committing(&self, member: &Membership<'_>) -> Result<()> {
        loop {
            self.router.clock().sleep(INTERVAL).await;
            if self.commit(member).await? == Standing::Outdated {
                return Ok(());
            }
        }
    }

    async fn commit_last(&self, member: &Membership<'_>) -> Result<()> {
        // What a slower reader takes afterwards stays uncommitted.
        let _ = self.router.clock().timeout(DRAIN_TIME, self.drain()).await;
        self.commit(member).await.map(drop)
    }

    /// Returns when a signal has waited too long for the last commit.
    async fn give_up(&self, has_signal: bool) -> Error {
        if !has_signal {
            stop_signal().await;
        }
        self.router.clock().sleep(STOP_TIMEOUT).await;
        Error::Refused("interrupted, and the last commit did not finish in time".to_owned())
    }

    async fn commit(&self, member: &Membership<'_>) -> Result<Standing> {
        if self.ledger.borrow().is_settled() {
            return Ok(Standing::Current);
        }
        let Some(taken_bytes) = self.outlet.taken_bytes().await else {
            return Ok(Standing::Current);
        };
        let safe = self.ledger.borrow().safe(taken_bytes);
        if safe.offsets.is_empty() {
            return Ok(Standing::Current);
        }
        let standing = member.commit(&safe.offsets).await?;
        if standing == Standing::Current {
            self.ledger.borrow_mut().settle(&safe);
        }
        Ok(standing)
    }

    fn note_repeats(&self) {
        let uncommitted = self.ledger.borrow().uncommitted();
        if uncommitted > 0 {
            note(&format!(
                "the output may have up to {} without a commit, which group {} will read again",
                count(uncommitted, "record"),
                self.plan.group
            ));
        }
    }
}
