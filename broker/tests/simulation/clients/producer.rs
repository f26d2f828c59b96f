//! Idempotent and transactional producers.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{Offset, TimestampType};
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use strandline_wire::{ErrorCode, messages as m};

use super::Workload;
use super::client::{Client, KeyType, TIMEOUT_MS, succeeded, text};
use crate::oracle::ledger::{Number, Outcome, Write};
use crate::oracle::topics::{EVENTS, Place, ROWS, STATE};
use crate::world::{chance, draw, one_of, pause, system};

/// Each transaction commits its own number as this group's offset.
pub(crate) const JOB_GROUP: &str = "job";
pub(crate) const JOB_PLACE: Place = ROWS.place(0);
const TRANSACTIONAL_ID: &str = "job";
const TRANSACTION_PLACES: [Place; 4] = [
    EVENTS.place(0),
    EVENTS.place(1),
    STATE.place(0),
    ROWS.place(0),
];
/// A client's default of `delivery.timeout.ms`.
const DELIVERY_TIME: Duration = Duration::from_mins(2);

pub(super) fn draw_key() -> String {
    format!("key-{}", draw(0..12))
}

pub(super) async fn produce(workload: &Workload, place: Place) {
    let mut producer = Producer::new(workload);
    while workload.continues_after(0..500).await {
        if producer.init(None).await.is_some() {
            while workload.continues_after(0..3000).await
                && producer.write(place, None).await.is_some()
            {}
        }
    }
}

/// After any failure, the producer starts again, which aborts its open transaction.
pub(super) async fn transact(workload: &Workload) {
    let mut producer = Producer::new(workload);
    loop {
        pause(0..500).await;
        if producer.init(Some(TRANSACTIONAL_ID)).await.is_some() {
            if workload.is_ending.get() {
                return;
            }
            while workload.continues_after(0..2000).await && producer.transaction().await.is_some()
            {
            }
        }
    }
}

struct Producer<'a> {
    workload: &'a Workload,
    client: Client,
    id: m::ProducerId,
    epoch: i16,
    sequences: BTreeMap<Place, i32>,
}

impl<'a> Producer<'a> {
    fn new(workload: &'a Workload) -> Self {
        Self {
            workload,
            client: Client::default(),
            id: m::ProducerId(-1),
            epoch: -1,
            sequences: BTreeMap::new(),
        }
    }

    fn adopt(&mut self, id: m::ProducerId, epoch: i16) {
        self.id = id;
        self.epoch = epoch;
        self.sequences.clear();
    }

    async fn init(&mut self, transactional_id: Option<&str>) -> Option<()> {
        let request = m::InitProducerIdRequest::default()
            .with_transactional_id(transactional_id.map(|id| text(id).into()))
            .with_transaction_timeout_ms(60_000);
        let response = match transactional_id {
            None => self.client.call_any(4, &request).await?,
            Some(id) => {
                let coordinator = self.client.coordinator(id, KeyType::Transaction).await?;
                self.client.call(coordinator, 4, &request).await?
            }
        };
        succeeded(response.error_code)?;
        self.adopt(response.producer_id, response.producer_epoch);
        Some(())
    }

    /// Sends one batch until it is acknowledged. After `None`, the producer needs a new id or epoch.
    async fn write(&mut self, place: Place, transaction: Option<usize>) -> Option<()> {
        let began = system::wall_time();
        let numbers = Vec::from_iter((0..draw(1..4)).map(|_| {
            self.workload.ledger.borrow_mut().add(Write {
                place,
                key: draw_key(),
                is_tombstone: place.topic.is_compacted && chance(20),
                time: began,
                transaction,
                position: None,
            })
        }));
        let data = PartitionProduceData::default()
            .with_index(place.partition)
            .with_records(Some(self.batch(place, &numbers, transaction.is_some())));
        let topic = TopicProduceData::default().with_name(text(place.topic.name).into());
        let request = m::ProduceRequest::default()
            .with_transactional_id(transaction.map(|_| text(TRANSACTIONAL_ID).into()))
            .with_acks(-1)
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic.with_partition_data(vec![data])]);
        while system::wall_time() - began < DELIVERY_TIME {
            match self.send(place, &request).await {
                Some(Ok(base_offset)) => {
                    let mut ledger = self.workload.ledger.borrow_mut();
                    for (offset, number) in (base_offset..).zip(numbers) {
                        ledger.locate(number, place, offset);
                    }
                    return Some(());
                }
                Some(Err(error)) if !error.is_retriable() => return None,
                _ => self.client.back_off().await,
            }
        }
        None
    }

    fn batch(&mut self, place: Place, numbers: &[Number], is_transactional: bool) -> Bytes {
        let sequence = self.sequences.entry(place).or_default();
        let compression = one_of(&[Compression::None, Compression::Lz4]);
        let mut batch = BatchBuilder::new(compression, TimestampType::CreateTime, 0)
            .with_producer(self.id.0, self.epoch, *sequence);
        *sequence += numbers.len() as i32;
        if is_transactional {
            batch = batch.transactional();
        }
        for number in numbers {
            let write = &self.workload.ledger.borrow().writes[*number];
            let number = number.to_string();
            let value = (!write.is_tombstone).then_some(number.as_bytes());
            let headers = [(&b"number"[..], Some(number.as_bytes()))];
            let time_ms = write.time.as_millis() as i64;
            (batch.append(time_ms, Some(write.key.as_bytes()), value, &headers)).unwrap();
        }
        batch.build().unwrap().to_bytes()
    }

    async fn send(
        &mut self,
        place: Place,
        request: &m::ProduceRequest,
    ) -> Option<Result<Offset, ErrorCode>> {
        let leader = self.client.leader(place).await?;
        let response = self.client.call(leader, 12, request).await?;
        let partition = &response.responses[0].partition_responses[0];
        Some(match partition.error_code {
            0 => Ok(partition.base_offset),
            code => Err(ErrorCode::from_code(code).unwrap()),
        })
    }

    async fn transaction(&mut self) -> Option<()> {
        let ledger = &self.workload.ledger;
        let transaction = ledger.borrow_mut().begin_transaction();
        for _ in 0..draw(1..4) {
            self.write(one_of(&TRANSACTION_PLACES), Some(transaction))
                .await?;
        }
        self.commit_offset(transaction as Offset).await?;
        pause(0..1500).await;
        let (asked, answered) = match chance(75) {
            true => (Outcome::InDoubt, Outcome::Committed),
            false => (Outcome::Aborted, Outcome::Aborted),
        };
        let coordinator = (self
            .client
            .coordinator(TRANSACTIONAL_ID, KeyType::Transaction))
        .await?;
        let request = m::EndTxnRequest::default()
            .with_transactional_id(text(TRANSACTIONAL_ID).into())
            .with_producer_id(self.id)
            .with_producer_epoch(self.epoch)
            .with_committed(answered == Outcome::Committed);
        ledger
            .borrow_mut()
            .decide(transaction, asked, "its producer");
        let response = self.client.call(coordinator, 5, &request).await?;
        succeeded(response.error_code)?;
        ledger
            .borrow_mut()
            .decide(transaction, answered, "its producer");
        self.adopt(response.producer_id, response.producer_epoch);
        Some(())
    }

    async fn commit_offset(&mut self, offset: Offset) -> Option<()> {
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(JOB_PLACE.partition)
            .with_committed_offset(offset);
        let topic =
            TxnOffsetCommitRequestTopic::default().with_name(text(JOB_PLACE.topic.name).into());
        let request = m::TxnOffsetCommitRequest::default()
            .with_transactional_id(text(TRANSACTIONAL_ID).into())
            .with_group_id(text(JOB_GROUP).into())
            .with_producer_id(self.id)
            .with_producer_epoch(self.epoch)
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        let coordinator = self.client.coordinator(JOB_GROUP, KeyType::Group).await?;
        let response = self.client.call(coordinator, 5, &request).await?;
        succeeded(response.topics[0].partitions[0].error_code)
    }
}
