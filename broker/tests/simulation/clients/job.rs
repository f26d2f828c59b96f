//! A transactional producer. Each transaction also commits an offset of a group, with its own number as the metadata.

use std::collections::BTreeSet;
use std::fmt::Debug;

use strandline_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use strandline_wire::{ErrorCode, Request, messages as m};

use super::Workload;
use super::client::{KeyType, succeeded, text};
use super::producer::Producer;
use crate::oracle::topics::{BRIEF, EVENTS, Place, ROWS, STATE};
use crate::oracle::transactions::Outcome;
use crate::world::{chance, draw, one_of, pause};

pub(crate) const JOBS: [Job; 3] = [
    Job {
        name: "job",
        bumps_epoch: true,
    },
    Job {
        name: "older-job",
        bumps_epoch: false,
    },
    Job {
        name: "third-job",
        bumps_epoch: false,
    },
];
/// The partition of the groups' offsets.
pub(crate) const JOB_PLACE: Place = STATE.place(0);
const PLACES: [Place; 5] = [
    EVENTS.place(0),
    EVENTS.place(1),
    STATE.place(0),
    ROWS.place(0),
    BRIEF.place(1),
];
/// They outlast the restart of all nodes.
const MAX_ATTEMPTS: u32 = 200;

#[derive(Clone, Copy)]
pub(crate) struct Job {
    /// Its transactional id, and its group.
    pub(crate) name: &'static str,
    /// It has KIP-890's second version. Otherwise it adds its partitions itself, like librdkafka.
    bumps_epoch: bool,
}

impl Job {
    /// After any failure, the producer starts again, which aborts its open transaction.
    pub(super) async fn run(self, workload: &Workload) {
        let version = if self.bumps_epoch { 12 } else { 11 };
        let producer = Producer::new(workload, Some(self.name), version);
        let mut instance = Instance {
            job: self,
            producer,
        };
        loop {
            pause(0..500).await;
            if instance.producer.init().await.is_some() {
                if workload.is_ending.get() {
                    return;
                }
                while workload.continues_after(0..1500).await && instance.transact().await.is_some()
                {
                }
            }
        }
    }
}

struct Instance<'a> {
    job: Job,
    producer: Producer<'a>,
}

impl Instance<'_> {
    async fn transact(&mut self) -> Option<()> {
        let ledger = &self.producer.workload.ledger;
        let transaction = ledger.borrow_mut().transactions.begin(self.job.name);
        let decide = |outcome| {
            ledger
                .borrow_mut()
                .transactions
                .decide(transaction, outcome, "its producer")
        };
        for place in BTreeSet::from_iter((0..draw(1..4)).map(|_| one_of(&PLACES))) {
            self.add_partition(place).await?;
            self.producer.write(place, Some(transaction)).await?;
        }
        self.commit_offset(transaction).await?;
        pause(if chance(10) { 0..30_000 } else { 0..1500 }).await;
        let is_commit = chance(70);
        let request = m::EndTxnRequest::default()
            .with_transactional_id(text(self.job.name).into())
            .with_producer_id(self.producer.id)
            .with_producer_epoch(self.producer.epoch)
            .with_committed(is_commit);
        decide(if is_commit {
            Outcome::InDoubt
        } else {
            Outcome::Aborted
        });
        let version = if self.job.bumps_epoch { 5 } else { 3 };
        let response = self.ask(version, &request, |it| it.error_code).await?;
        decide(if is_commit {
            Outcome::Committed
        } else {
            Outcome::Aborted
        });
        if self.job.bumps_epoch {
            self.producer
                .adopt(response.producer_id, response.producer_epoch);
        }
        Some(())
    }

    /// Repeats a request to the coordinator while it may still succeed.
    async fn ask<Q: Request<Response: Debug>>(
        &mut self,
        version: i16,
        request: &Q,
        code_of: fn(&Q::Response) -> i16,
    ) -> Option<Q::Response> {
        let client = &mut self.producer.client;
        for _ in 0..MAX_ATTEMPTS {
            if let Some(coordinator) = client
                .coordinator(self.job.name, KeyType::Transaction)
                .await
            {
                match client.call(coordinator, version, request).await {
                    Some(response) if code_of(&response) == 0 => return Some(response),
                    Some(response) => {
                        let error = ErrorCode::from_code(code_of(&response))?;
                        (error.is_retriable() || error == ErrorCode::ConcurrentTransactions)
                            .then_some(())?;
                    }
                    // Without a new epoch, the request could still arrive during the next transaction. A disaster
                    // ends all connections, and fences the producer.
                    None => {
                        let had_disaster = self.producer.workload.disasters.get()
                            > self.producer.earlier_disasters;
                        (self.job.bumps_epoch || had_disaster).then_some(())?;
                    }
                }
            }
            client.back_off().await;
        }
        None
    }

    async fn add_partition(&mut self, place: Place) -> Option<()> {
        if self.job.bumps_epoch {
            return Some(());
        }
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(text(place.topic.name).into())
            .with_partitions(vec![place.partition]);
        let request = m::AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(text(self.job.name).into())
            .with_v3_and_below_producer_id(self.producer.id)
            .with_v3_and_below_producer_epoch(self.producer.epoch)
            .with_v3_and_below_topics(vec![topic]);
        let added = self.ask(3, &request, |response| {
            response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        });
        added.await.map(drop)
    }

    async fn commit_offset(&mut self, transaction: usize) -> Option<()> {
        let name = self.job.name;
        if !self.job.bumps_epoch {
            let request = m::AddOffsetsToTxnRequest::default()
                .with_transactional_id(text(name).into())
                .with_producer_id(self.producer.id)
                .with_producer_epoch(self.producer.epoch)
                .with_group_id(text(name).into());
            self.ask(3, &request, |it| it.error_code).await?;
        }
        // A rewind would lower any other offset than 0.
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(JOB_PLACE.partition)
            .with_committed_offset(0)
            .with_committed_metadata(Some(text(&transaction.to_string())));
        let topic =
            TxnOffsetCommitRequestTopic::default().with_name(text(JOB_PLACE.topic.name).into());
        let request = m::TxnOffsetCommitRequest::default()
            .with_transactional_id(text(name).into())
            .with_group_id(text(name).into())
            .with_producer_id(self.producer.id)
            .with_producer_epoch(self.producer.epoch)
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        let client = &mut self.producer.client;
        let coordinator = client.coordinator(name, KeyType::Group).await?;
        let version = if self.job.bumps_epoch { 5 } else { 3 };
        let response = client.call(coordinator, version, &request).await?;
        succeeded(response.topics[0].partitions[0].error_code)
    }
}
