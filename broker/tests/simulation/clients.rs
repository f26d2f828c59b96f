//! The workload. Its clients send raw requests, so they see each error and share no routing with the product.

pub(crate) mod chores;
pub(crate) mod client;
mod consumer;
mod job;
mod member;
pub(crate) mod names;
pub(crate) mod operator;
mod producer;
pub(crate) mod queries;
mod queue;
pub(crate) mod reader;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_bucket::Bucket;
use strandline_types::TopicId;

use self::queries::Queries;
use crate::mix::Mix;
use crate::oracle::ledger::Ledger;
use crate::oracle::progress::{Commits, Deliveries};
use crate::oracle::table::Table;
use crate::oracle::topics::Place;
use crate::oracle::transactions::Remains;
use crate::world::pause;

pub(crate) use job::{JOB_PLACE, JOBS};
pub(crate) use {consumer::committed, queue::QUEUE_PLACE};

/// What all clients know.
pub(crate) struct Workload {
    pub(crate) mix: Mix,
    topic_ids: BTreeMap<&'static str, TopicId>,
    pub(crate) queries: Queries,
    pub(crate) ledger: RefCell<Ledger>,
    table: RefCell<Table>,
    pub(crate) commits: RefCell<Commits>,
    pub(crate) deliveries: RefCell<Deliveries>,
    disasters: Cell<u32>,
    /// The producers end with their current write.
    pub(crate) is_ending: Cell<bool>,
}

impl Workload {
    /// Creates the topics.
    pub(crate) async fn set_up(mix: Mix, bucket: Arc<Bucket>) -> Self {
        Self {
            mix,
            topic_ids: operator::set_up().await,
            queries: Queries::new(bucket),
            table: RefCell::new(Table::new()),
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
            member::stay(self),
            member::stay(self),
            queue::work_off(self),
            reader::read_history(self),
            queries::keep_querying(self),
        );
    }

    /// Pauses a producer. Returns `false` if it must end.
    async fn continues_after(&self, ms: Range<u64>) -> bool {
        pause(ms).await;
        !self.is_ending.get()
    }

    /// Prepares for the loss of everything after the cut that was asked for at `cut_at`.
    pub(crate) fn rewind(&self, cut_at: Duration, remains: Remains) {
        self.disasters.update(|count| count + 1);
        let ledger = &mut self.ledger.borrow_mut();
        ledger.rewind(cut_at, remains);
        if remains == Remains::Cut {
            self.table.borrow().confirm_rows(ledger);
        }
        self.commits.borrow_mut().rewind();
        self.deliveries.borrow_mut().rewind(cut_at);
    }
}
