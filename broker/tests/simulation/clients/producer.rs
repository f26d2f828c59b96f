//! An idempotent producer, with several batches in flight.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_wire::{ErrorCode, messages as m};

use super::Workload;
use super::client::{Client, KeyType, TIMEOUT_MS, succeeded, text};
use crate::cluster::NODE_IDS;
use crate::oracle::ledger::{Delivery, Number, PRODUCER_LIFE, Write};
use crate::oracle::topics::Place;
use crate::world::{chance, draw, one_of, system};

/// A client's default of `delivery.timeout.ms`.
const DELIVERY_TIME: Duration = Duration::from_mins(2);

pub(super) fn draw_key() -> String {
    format!("key-{}", draw(0..12))
}

pub(super) async fn produce(workload: &Workload, place: Place) {
    let mut producer = Producer::new(workload, None, 12);
    while workload.continues_after(0..500).await {
        if producer.init().await.is_some() {
            // Now and then, a partition is quiet for longer than the interval of the cuts.
            let percent = if workload.mix.is_quiet { 50 } else { 3 };
            let pause_ms = || if chance(percent) { 0..60_000 } else { 0..3000 };
            while producer.write(place, None).await.is_some()
                && workload.continues_after(pause_ms()).await
            {}
        }
    }
}

struct Batch {
    numbers: Vec<Number>,
    request: m::ProduceRequest,
}

pub(super) struct Producer<'a> {
    pub(super) workload: &'a Workload,
    pub(super) client: Client,
    pub(super) id: m::ProducerId,
    pub(super) epoch: i16,
    transactional_id: Option<&'static str>,
    produce_version: i16,
    sequences: BTreeMap<Place, i32>,
    /// When the last acknowledged write to each partition began.
    written_at: BTreeMap<Place, Duration>,
    /// The number of disasters before this producer got its id.
    pub(super) earlier_disasters: u32,
}

impl<'a> Producer<'a> {
    pub(super) fn new(
        workload: &'a Workload,
        transactional_id: Option<&'static str>,
        produce_version: i16,
    ) -> Self {
        Self {
            workload,
            client: Client::default(),
            id: m::ProducerId(-1),
            epoch: -1,
            transactional_id,
            produce_version,
            sequences: BTreeMap::new(),
            written_at: BTreeMap::new(),
            earlier_disasters: 0,
        }
    }

    pub(super) fn adopt(&mut self, id: m::ProducerId, epoch: i16) {
        self.id = id;
        self.epoch = epoch;
        self.sequences.clear();
    }

    pub(super) async fn init(&mut self) -> Option<()> {
        self.earlier_disasters = self.workload.disasters.get();
        let request = m::InitProducerIdRequest::default()
            .with_transactional_id(self.transactional_id.map(|id| text(id).into()))
            .with_transaction_timeout_ms(one_of(&[60_000, 900_000]));
        let response = match self.transactional_id {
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

    /// Sends some batches until they are acknowledged. After `None`, the producer needs a new id or epoch.
    pub(super) async fn write(&mut self, place: Place, transaction: Option<usize>) -> Option<()> {
        let count = one_of(&[1, 1, 2, 3]);
        let batches = VecDeque::from_iter((0..count).map(|_| self.batch(place, transaction)));
        let numbers = Vec::from_iter(batches.iter().flat_map(|batch| batch.numbers.clone()));
        let delivered = self.deliver(place, batches).await;
        let writes = &mut self.workload.ledger.borrow_mut().writes;
        numbers.into_iter().for_each(|at| writes[at].end_delivery());
        delivered
    }

    async fn deliver(&mut self, place: Place, mut batches: VecDeque<Batch>) -> Option<()> {
        let began = system::wall_time();
        let is_new = self.workload.ledger.borrow().known_end(place) == 0;
        if is_new && let Some(second) = batches.get(1) {
            self.overtake(place, second).await?;
        }
        while system::wall_time() - began < DELIVERY_TIME {
            match self.send(place, &mut batches).await {
                _ if batches.is_empty() => {
                    self.written_at.insert(place, began);
                    return Some(());
                }
                Some(error) if !error.is_retriable() => {
                    // It stops librdkafka's producer for good.
                    assert!(
                        error != ErrorCode::OutOfOrderSequenceNumber
                            || self.may_be_forgotten(place),
                        "out of order: {place:?} refuses the writes {:?}, whose predecessors it has acknowledged",
                        batches[0].numbers
                    );
                    return None;
                }
                _ => self.client.back_off().await,
            }
        }
        None
    }

    /// After a producer has expired (P-59), a repeated marker makes the partition expect sequence 0, as in Kafka.
    fn may_be_forgotten(&self, place: Place) -> bool {
        let has_expired = (self.written_at.get(&place))
            .is_some_and(|at| system::may_seem_past(*at + PRODUCER_LIFE));
        self.workload.disasters.get() > self.earlier_disasters
            || has_expired && self.transactional_id.is_some()
    }

    /// Sends a batch before its predecessor, as a client does whose first request went to a broker that did not
    /// know the new partition yet. Returns `None` if it may be stored, because Kafka accepts any first sequence
    /// of a producer in a partition with records (P-55).
    async fn overtake(&self, place: Place, second: &Batch) -> Option<()> {
        let mut client = Client::default();
        let leader = client.leader(place).await?;
        let response = client
            .call(leader, self.produce_version, &second.request)
            .await?;
        let partition = &response.responses[0].partition_responses[0];
        assert!(
            partition.error_code != 0 || partition.base_offset > 0,
            "out of order: {place:?} begins with a producer's second batch"
        );
        let error = ErrorCode::from_code(partition.error_code);
        (error == Some(ErrorCode::NotEnoughReplicas)).then_some(())
    }

    fn batch(&mut self, place: Place, transaction: Option<usize>) -> Batch {
        let numbers = Vec::from_iter((0..draw(1..3)).map(|_| {
            self.workload.ledger.borrow_mut().add(Write {
                place,
                key: draw_key(),
                is_tombstone: place.topic.is_compacted && chance(20),
                time: system::wall_time(),
                transaction,
                position: None,
                delivery: Delivery::Ongoing,
            })
        }));
        let data = PartitionProduceData::default()
            .with_index(place.partition)
            .with_records(Some(self.encode(place, &numbers)));
        let topic = TopicProduceData::default().with_name(text(place.topic.name).into());
        let request = m::ProduceRequest::default()
            .with_transactional_id(self.transactional_id.map(|id| text(id).into()))
            .with_acks(-1)
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic.with_partition_data(vec![data])]);
        Batch { numbers, request }
    }

    fn encode(&mut self, place: Place, numbers: &[Number]) -> Bytes {
        let sequence = self.sequences.entry(place).or_default();
        let compression = one_of(&[Compression::None, Compression::Lz4]);
        let mut batch = BatchBuilder::new(compression, TimestampType::CreateTime, 0)
            .with_producer(self.id.0, self.epoch, *sequence);
        *sequence += numbers.len() as i32;
        if self.transactional_id.is_some() {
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

    /// Sends all batches once, and removes those before the first failure. Returns its error, if it has one.
    async fn send(&mut self, place: Place, batches: &mut VecDeque<Batch>) -> Option<ErrorCode> {
        // A client that has lost its other connections returns to a former leader.
        let leader = match chance(10) {
            true => one_of(&NODE_IDS),
            false => self.client.leader(place).await?,
        };
        let requests = Vec::from_iter(batches.iter().map(|batch| &batch.request));
        for response in self
            .client
            .pipeline(leader, self.produce_version, &requests)
            .await?
        {
            let partition = &response.responses[0].partition_responses[0];
            if partition.error_code != 0 {
                return ErrorCode::from_code(partition.error_code);
            }
            let mut ledger = self.workload.ledger.borrow_mut();
            for (offset, number) in (partition.base_offset..).zip(batches.pop_front()?.numbers) {
                ledger.locate(number, place, offset);
            }
        }
        None
    }
}
