//! A property test of the transaction coordinator against a simple model of the data partitions.
//!
//! The random histories mix clients with and without KIP-890, slow appends, slow markers, failovers
//! and timeouts. Each model partition tracks producer epochs, the open transaction and its outcome.
//! The model does not know the coordinator's states. It sees only the writes, the markers and the
//! responses to clients.

use std::collections::BTreeMap;

use proptest::prelude::*;
use strandline_coordinator::{AppendError, Producer};
use strandline_transaction_coordinator::{Reply, TransactionConfig, TransactionError};

use crate::harness::{Harness, ID, V0, V2, add, end, init, topic_partition};

const PARTITIONS: i32 = 3;
const CLIENTS: usize = 3;

#[derive(Debug, Clone)]
enum Step {
    /// A client restarts and sends InitProducerId.
    Init(usize),
    /// A client adds a partition and writes to it if that succeeds.
    Write(usize, i32),
    /// A client ends its transaction.
    End(usize, bool),
    /// A client retries its last EndTxn after a lost response.
    RetryEnd(usize),
    /// One append commits, or fails.
    Append(bool),
    /// One marker reaches its partition.
    Mark,
    FailOver,
    RunFor(i64),
}

fn step() -> impl Strategy<Value = Step> {
    let client = 0..CLIENTS;
    prop_oneof![
        2 => client.clone().prop_map(Step::Init),
        6 => (client.clone(), 0..PARTITIONS).prop_map(|(c, p)| Step::Write(c, p)),
        4 => (client.clone(), any::<bool>()).prop_map(|(c, commit)| Step::End(c, commit)),
        2 => client.prop_map(Step::RetryEnd),
        8 => prop::bool::weighted(0.9).prop_map(Step::Append),
        8 => Just(Step::Mark),
        1 => Just(Step::FailOver),
        1 => (1_i64..90_000).prop_map(Step::RunFor),
    ]
}

/// The model of one data partition. All clients in this test share one transactional id.
#[derive(Debug, Default, Clone)]
struct Partition {
    /// The producer of the open transaction and the ids of its writes.
    open: Option<(Producer, Vec<u64>)>,
    newest: BTreeMap<i64, i16>,
    coordinator_epoch: i32,
    /// The ids of finished writes, grouped by the outcome of their transaction.
    committed: Vec<u64>,
    aborted: Vec<u64>,
}

#[derive(Debug, Clone, Default)]
struct Client {
    bumps: bool,
    producer: Option<Producer>,
    /// The writes of the transaction that the client considers open.
    writes: Vec<(i32, u64)>,
    last_end: Option<(Producer, bool)>,
}

struct World {
    harness: Harness,
    partitions: Vec<Partition>,
    clients: Vec<Client>,
    next_write: u64,
    /// The writes whose commit or abort was acknowledged to the client.
    must_commit: Vec<(i32, u64)>,
    must_abort: Vec<(i32, u64)>,
}

impl World {
    fn new() -> Self {
        let mut harness = Harness::with(TransactionConfig::default());
        harness.commits_immediately = false;
        harness.writes_markers_immediately = false;
        let clients = (0..CLIENTS).map(|number| Client {
            bumps: number != 0,
            ..Client::default()
        });
        Self {
            harness,
            partitions: vec![Partition::default(); PARTITIONS as usize],
            clients: clients.collect(),
            next_write: 0,
            must_commit: Vec::new(),
            must_abort: Vec::new(),
        }
    }

    fn run(&mut self, step: &Step) {
        match *step {
            Step::Init(client) => {
                let id = self.harness.send(init(None));
                self.harness.commit_all();
                if let Reply::InitProducerId(Ok(producer)) = self.harness.reply(id) {
                    let client = &mut self.clients[client];
                    client.producer = Some(producer);
                    client.writes.clear();
                    client.last_end = None;
                }
            }
            Step::Write(client, partition) => self.write(client, partition),
            Step::End(client, committed) => {
                if let Some(producer) = self.clients[client].producer {
                    self.end(client, producer, committed);
                }
            }
            Step::RetryEnd(client) => {
                if let Some((producer, committed)) = self.clients[client].last_end {
                    self.retry_end(client, producer, committed);
                }
            }
            Step::Append(true) => drop(self.harness.commit_one()),
            Step::Append(false) => self.harness.fail_all(AppendError::NotEnoughReplicas),
            Step::Mark => self.write_next_marker(),
            Step::FailOver => self.harness.fail_over(),
            Step::RunFor(ms) => self.harness.run_for(ms),
        }
    }

    fn write(&mut self, client: usize, index: i32) {
        let Client {
            producer: Some(producer),
            bumps,
            ..
        } = self.clients[client]
        else {
            return;
        };
        let version = if bumps { V2 } else { V0 };
        let id = self.harness.send(add(producer, &[index], version));
        self.harness.commit_all();
        if self.harness.reply(id) != Reply::AddPartitions(Ok(())) {
            return;
        }
        let write = self.next_write;
        self.next_write += 1;
        let partition = &mut self.partitions[index as usize];
        let newest = partition
            .newest
            .entry(producer.id)
            .or_insert(producer.epoch);
        assert!(
            producer.epoch >= *newest,
            "an admitted producer has a stale epoch"
        );
        *newest = producer.epoch;
        let open = partition.open.get_or_insert((producer, Vec::new()));
        assert_eq!(
            open.0, producer,
            "two producers are admitted at the same time"
        );
        open.1.push(write);
        self.clients[client].writes.push((index, write));
    }

    fn end(&mut self, client: usize, producer: Producer, committed: bool) {
        let version = if self.clients[client].bumps { V2 } else { V0 };
        let id = self.harness.send(end(producer, committed, version));
        self.harness.commit_all();
        let Reply::EndTxn(Ok(next)) = self.harness.reply(id) else {
            return;
        };
        let client = &mut self.clients[client];
        let writes = std::mem::take(&mut client.writes);
        if committed {
            self.must_commit.extend(writes);
        } else {
            self.must_abort.extend(writes);
        }
        assert_eq!(next.is_some(), client.bumps);
        client.producer = next.or(client.producer);
        client.last_end = Some((producer, committed));
    }

    /// Retries an EndTxn. It must get the same response unless the state has changed since (T-33).
    fn retry_end(&mut self, client: usize, producer: Producer, committed: bool) {
        let bumps = self.clients[client].bumps;
        if !bumps && !self.clients[client].writes.is_empty() {
            return; // without KIP-890, this would end the next transaction
        }
        let version = if bumps { V2 } else { V0 };
        let id = self.harness.send(end(producer, committed, version));
        self.harness.commit_all();
        match self.harness.reply(id) {
            Reply::EndTxn(Ok(Some(next))) => {
                assert_eq!(Some(next), self.clients[client].producer);
            }
            Reply::EndTxn(Ok(None)) => assert!(!bumps),
            Reply::EndTxn(Err(
                TransactionError::ConcurrentTransactions
                | TransactionError::ProducerFenced
                | TransactionError::InvalidProducerIdMapping
                | TransactionError::InvalidTxnState,
            )) => {}
            other => panic!("{other:?}"),
        }
    }

    /// Writes the first pending marker to its partition.
    fn write_next_marker(&mut self) {
        let Some(mut markers) = self.harness.markers.pop_front() else {
            return;
        };
        let partition = markers.partitions.remove(0);
        self.apply(markers.end, partition.partition);
        self.harness.write_marker(&markers, &partition);
        if !markers.partitions.is_empty() {
            self.harness.markers.push_front(markers);
        }
    }

    fn apply(&mut self, end: strandline_coordinator::TransactionEnd, index: i32) {
        let partition = &mut self.partitions[index as usize];
        assert!(
            end.coordinator_epoch >= partition.coordinator_epoch,
            "the marker has a stale coordinator epoch"
        );
        partition.coordinator_epoch = end.coordinator_epoch;
        let newest = partition.newest.entry(end.producer.id).or_insert(-1);
        assert!(
            end.producer.epoch >= *newest,
            "the marker has a stale producer epoch"
        );
        *newest = end.producer.epoch;
        let is_same_producer = |open: &mut (Producer, Vec<u64>)| open.0.id == end.producer.id;
        if let Some((producer, writes)) = partition.open.take_if(is_same_producer) {
            if end.raises_epoch {
                assert!(end.producer.epoch > producer.epoch, "T-42");
            }
            if end.committed {
                partition.committed.extend(writes);
            } else {
                partition.aborted.extend(writes);
            }
        }
    }

    /// Finishes all pending work. Then checks that no transaction is open and that every
    /// acknowledged commit or abort has reached its partitions.
    fn settle(&mut self) {
        for _ in 0..20 {
            self.harness.commit_all();
            while !self.harness.markers.is_empty() {
                self.write_next_marker();
                self.harness.commit_all();
            }
            // Let any ongoing transaction time out.
            self.harness.run_for(80_000);
        }
        let state = self.harness.shard.describe(ID).map(|t| t.state);
        let is_settled = state.map(|s| !s.is_prepared() && s.as_str() != "Ongoing");
        assert_ne!(is_settled, Ok(false), "{state:?}");
        for (index, write) in &self.must_commit {
            let partition = &self.partitions[*index as usize];
            assert!(
                partition.committed.contains(write),
                "write {write} must be committed"
            );
        }
        for (index, write) in &self.must_abort {
            let partition = &self.partitions[*index as usize];
            assert!(
                partition.aborted.contains(write),
                "write {write} must be aborted"
            );
        }
        for (index, partition) in self.partitions.iter().enumerate() {
            assert_eq!(
                partition.open, None,
                "partition {index} has a hanging transaction"
            );
            let committed = partition.committed.iter();
            assert!(!committed.clone().any(|w| partition.aborted.contains(w)));
        }
        let _ = topic_partition(0);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]
    // T-3, T-11, T-31 … T-33, T-42, T-50, T-53
    #[test]
    fn acknowledged_outcomes_hold_in_every_history(steps in prop::collection::vec(step(), 1..120)) {
        let mut world = World::new();
        for step in &steps {
            world.run(step);
        }
        world.settle();
    }
}
