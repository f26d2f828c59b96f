//! A test harness that runs a transaction shard with a simulated clock, log and marker writer. It
//! checks that every request gets exactly one response and that all invariants hold.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Write as _;

use strandline_coordinator::testing::{self, Period};
use strandline_coordinator::{
    Append, AppendError, CoordinatorRecord, Machine, Now, Producer, RequestId,
};
use strandline_transaction_coordinator::{
    Action, AddPartitionsRequest, Effects, EndTxnRequest, InitProducerIdRequest, Loader, Markers,
    Reply, Request, Transaction, TransactionConfig, TransactionError, TransactionShard,
    TransactionState, TransactionVersion,
};
use strandline_types::{TopicName, TopicPartition};

pub(crate) const ID: &str = "orders";
pub(crate) const TIMEOUT_MS: i32 = 60_000;
pub(crate) const V0: TransactionVersion = TransactionVersion::V0;
pub(crate) const V2: TransactionVersion = TransactionVersion::V2;

pub(crate) struct Harness {
    pub(crate) shard: TransactionShard,
    /// A test may change the wall-clock time to simulate a clock adjustment.
    pub(crate) now: Now,
    /// The committed records, in order.
    pub(crate) log: Vec<CoordinatorRecord>,
    pub(crate) appends: VecDeque<Append>,
    /// Whether appends commit immediately.
    pub(crate) commits_immediately: bool,
    /// Markers that are not written yet.
    pub(crate) markers: VecDeque<Markers>,
    /// Whether markers are written immediately.
    pub(crate) writes_markers_immediately: bool,
    config: TransactionConfig,
    coordinator_epoch: i32,
    last_id: u64,
    next_producer_id: i64,
    unanswered: BTreeSet<RequestId>,
    replies: BTreeMap<RequestId, Reply>,
    deadline_ms: Option<i64>,
    /// All output of the shard.
    pub(crate) transcript: String,
}

pub(crate) fn topic_partition(partition: i32) -> TopicPartition {
    TopicPartition::new(TopicName::new("t").unwrap(), partition)
}

impl Harness {
    pub(crate) fn new() -> Self {
        Self::with(TransactionConfig::default())
    }

    pub(crate) fn with(config: TransactionConfig) -> Self {
        let mut harness = Self {
            shard: TransactionShard::new(config.clone()),
            now: testing::START,
            log: Vec::new(),
            appends: VecDeque::new(),
            commits_immediately: true,
            markers: VecDeque::new(),
            writes_markers_immediately: true,
            config,
            coordinator_epoch: 3,
            last_id: 0,
            next_producer_id: 1000,
            unanswered: BTreeSet::new(),
            replies: BTreeMap::new(),
            deadline_ms: None,
            transcript: String::new(),
        };
        let effects = harness
            .shard
            .start(Loader::new(), harness.coordinator_epoch, harness.now);
        harness.carry_out(effects);
        harness
    }

    pub(crate) fn send(&mut self, request: Request) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        self.unanswered.insert(id);
        let fresh = self.shard.wants_producer_id(&request).then(|| {
            self.next_producer_id += 1;
            self.next_producer_id
        });
        let effects = self.shard.handle(id, request, fresh, self.now);
        self.carry_out(effects);
        id
    }

    pub(crate) fn carry_out(&mut self, effects: Effects) {
        writeln!(self.transcript, "{effects:?}").unwrap();
        for (id, reply) in effects.replies {
            assert!(
                self.unanswered.remove(&id),
                "{id:?} was not waiting for {reply:?}"
            );
            self.replies.insert(id, reply);
        }
        for append in effects.appends {
            assert!(!append.batch.records().is_empty());
            if let Some(last) = self.appends.back() {
                assert!(last.token < append.token, "tokens must increase");
            }
            self.appends.push_back(append);
        }
        for action in self.shard.take_actions() {
            writeln!(self.transcript, "{action:?}").unwrap();
            if let Action::WriteMarkers(markers) = action {
                self.markers.push_back(markers);
            }
        }
        self.deadline_ms = effects.next_deadline_ms;
        assert_eq!(self.deadline_ms, self.shard.next_deadline_ms());
        self.shard.check().unwrap();
        if self.commits_immediately {
            self.commit_all();
        }
        if self.writes_markers_immediately {
            self.write_all_markers();
        }
    }

    pub(crate) fn commit_all(&mut self) {
        while self.commit_one() {}
    }

    pub(crate) fn commit_one(&mut self) -> bool {
        let Some(append) = self.appends.pop_front() else {
            return false;
        };
        self.log.extend_from_slice(append.batch.records());
        let effects = self.shard.on_append_result(append.token, Ok(()), self.now);
        self.carry_out(effects);
        true
    }

    /// Fails all pending appends, but not the new appends that these failures cause.
    pub(crate) fn fail_all(&mut self, error: AppendError) {
        for append in std::mem::take(&mut self.appends) {
            let effects = self
                .shard
                .on_append_result(append.token, Err(error), self.now);
            self.carry_out(effects);
        }
    }

    pub(crate) fn write_all_markers(&mut self) {
        while let Some(markers) = self.markers.pop_front() {
            for partition in markers.partitions.clone() {
                self.write_marker(&markers, &partition);
            }
        }
    }

    pub(crate) fn write_marker(&mut self, markers: &Markers, partition: &TopicPartition) {
        let effects = self.shard.on_marker_written(
            &markers.transactional_id,
            markers.end.producer,
            partition,
            self.now,
        );
        self.carry_out(effects);
    }

    /// Advances the time and calls `on_tick` at each deadline.
    pub(crate) fn run_for(&mut self, ms: i64) {
        let mut period = Period::new(self.now, ms, 100_000);
        while period.advance(&mut self.now, self.deadline_ms) {
            let effects = self.shard.on_tick(self.now);
            self.carry_out(effects);
        }
    }

    /// Replaces the shard with a new one that has loaded the committed log.
    pub(crate) fn fail_over(&mut self) {
        let effects = self.shard.unload();
        self.appends.clear();
        self.markers.clear();
        self.carry_out(effects);
        assert!(
            self.unanswered.is_empty(),
            "unload must fail all pending requests"
        );
        self.coordinator_epoch += 1;
        let mut loader = Loader::new();
        for record in &self.log {
            loader.feed(&record.key, record.value.as_deref()).unwrap();
        }
        self.shard = TransactionShard::new(self.config.clone());
        let effects = self.shard.start(loader, self.coordinator_epoch, self.now);
        self.carry_out(effects);
    }

    pub(crate) fn has_reply(&self, id: RequestId) -> bool {
        self.replies.contains_key(&id)
    }

    pub(crate) fn reply(&mut self, id: RequestId) -> Reply {
        self.replies
            .remove(&id)
            .unwrap_or_else(|| panic!("{id:?} has no response yet"))
    }

    pub(crate) fn init(&mut self) -> Result<Producer, TransactionError> {
        self.init_with(None)
    }

    pub(crate) fn init_with(
        &mut self,
        expected: Option<Producer>,
    ) -> Result<Producer, TransactionError> {
        let id = self.send(init(expected));
        let Reply::InitProducerId(result) = self.reply(id) else {
            panic!("expected an InitProducerId response")
        };
        result
    }

    pub(crate) fn add(
        &mut self,
        producer: Producer,
        partitions: &[i32],
    ) -> Result<(), TransactionError> {
        self.add_as(producer, partitions, V0)
    }

    pub(crate) fn add_as(
        &mut self,
        producer: Producer,
        partitions: &[i32],
        client_version: TransactionVersion,
    ) -> Result<(), TransactionError> {
        let id = self.send(add(producer, partitions, client_version));
        let Reply::AddPartitions(result) = self.reply(id) else {
            panic!("expected an AddPartitions response")
        };
        result
    }

    pub(crate) fn end(
        &mut self,
        producer: Producer,
        committed: bool,
    ) -> Result<Option<Producer>, TransactionError> {
        self.end_as(producer, committed, V0)
    }

    pub(crate) fn end_as(
        &mut self,
        producer: Producer,
        committed: bool,
        client_version: TransactionVersion,
    ) -> Result<Option<Producer>, TransactionError> {
        let id = self.send(end(producer, committed, client_version));
        let Reply::EndTxn(result) = self.reply(id) else {
            panic!("expected an EndTxn response")
        };
        result
    }

    pub(crate) fn transaction(&self) -> Transaction {
        self.shard.describe(ID).unwrap().clone()
    }

    pub(crate) fn state(&self) -> TransactionState {
        self.transaction().state
    }
}

pub(crate) fn init(expected: Option<Producer>) -> Request {
    Request::InitProducerId(InitProducerIdRequest {
        transactional_id: ID.to_owned(),
        timeout_ms: TIMEOUT_MS,
        expected,
    })
}

pub(crate) fn add(
    producer: Producer,
    partitions: &[i32],
    client_version: TransactionVersion,
) -> Request {
    Request::AddPartitions(AddPartitionsRequest {
        transactional_id: ID.to_owned(),
        producer,
        partitions: partitions.iter().map(|p| topic_partition(*p)).collect(),
        client_version,
    })
}

pub(crate) fn end(
    producer: Producer,
    committed: bool,
    client_version: TransactionVersion,
) -> Request {
    Request::EndTxn(EndTxnRequest {
        transactional_id: ID.to_owned(),
        producer,
        committed,
        client_version,
    })
}

pub(crate) fn with_epoch(producer: Producer, epoch: i16) -> Producer {
    Producer { epoch, ..producer }
}
