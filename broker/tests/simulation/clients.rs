//! The workload. Its clients send raw requests, so they see each error and share no routing with the product.

pub(crate) mod chores;
pub(crate) mod client;
mod consumer;
mod job;
pub(crate) mod operator;
mod producer;
mod queue;
pub(crate) mod reader;

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::time::Duration;

use futures::future::join_all;
use strandline_types::Offset;

use crate::mix::Mix;
use crate::oracle::ledger::Ledger;
use crate::oracle::progress::{Commits, Deliveries};
use crate::oracle::topics::{Place, ROWS};
use crate::oracle::transactions::{Outcome, Remains};
use crate::world::pause;

pub(crate) use job::{JOB_PLACE, JOBS};
pub(crate) use {consumer::committed, queue::QUEUE_PLACE};

/// What all clients know.
pub(crate) struct Workload {
    pub(crate) mix: Mix,
    pub(crate) ledger: RefCell<Ledger>,
    pub(crate) commits: RefCell<Commits>,
    pub(crate) deliveries: RefCell<Deliveries>,
    disasters: Cell<u32>,
    /// The producers end with their current write.
    pub(crate) is_ending: Cell<bool>,
}

impl Workload {
    pub(crate) fn new(mix: Mix) -> Self {
        Self {
            mix,
            ledger: RefCell::default(),
            commits: RefCell::default(),
            deliveries: RefCell::default(),
            disasters: Cell::new(0),
            is_ending: Cell::new(false),
        }
    }

    /// Writes until [`Workload::is_ending`].
    pub(crate) async fn produce(&self) {
        let plain = join_all(Place::all().map(|place| producer::produce(self, place)));
        let jobs = join_all(JOBS.map(|job| job.run(self)));
        tokio::join!(
            plain,
            jobs,
            chores::upload(self),
            chores::move_leaders(self)
        );
    }

    /// Never returns.
    pub(crate) async fn consume(&self) {
        tokio::join!(
            consumer::consume(self),
            queue::work_off(self),
            reader::read_history(self),
        );
    }

    /// Pauses a producer. Returns `false` if it must end.
    async fn continues_after(&self, ms: Range<u64>) -> bool {
        pause(ms).await;
        !self.is_ending.get()
    }

    /// Prepares for the loss of everything after the cut that was asked for at `cut_at`. Queries may have
    /// counted the table's `rows`, so those must stay.
    pub(crate) fn rewind(&self, cut_at: Duration, remains: Remains, rows: &[Offset]) {
        self.disasters.update(|count| count + 1);
        let mut ledger = self.ledger.borrow_mut();
        let place = ROWS.place(0);
        let mut in_table = Vec::from_iter(ledger.log(place));
        in_table.retain(|(offset, number)| {
            rows.contains(offset) && ledger.is_committed(&ledger.writes[*number])
        });
        ledger.rewind(cut_at, remains);
        for (offset, number) in in_table {
            ledger.locate(number, place, offset);
            if let Some(transaction) = ledger.writes[number].transaction {
                ledger
                    .transactions
                    .decide(transaction, Outcome::Committed, "the table");
            }
        }
        self.commits.borrow_mut().rewind();
        self.deliveries.borrow_mut().rewind(cut_at);
    }
}
