//! The state machine of one producer in the transaction benchmark.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use strandline_bench::{Connection, Outcome, Values, decode_response, frame, now_ms};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;
use strandline_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_wire::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, EndTxnRequest, EndTxnResponse,
    FindCoordinatorRequest, FindCoordinatorResponse, InitProducerIdRequest, InitProducerIdResponse,
    ProduceRequest, ProduceResponse, TopicName, TransactionalId,
};
use strandline_wire::{ErrorCode, Request, StrBytes};

use crate::options::Options;

const FIND_COORDINATOR: i16 = 3;
const INIT_PRODUCER_ID: i16 = 4;
const ADD_PARTITIONS: i16 = 3;
/// Produce and EndTxn versions, indexed by the `--generation` option.
const PRODUCE: [i16; 3] = [9, 11, 12];
const END: [i16; 3] = [3, 3, 5];
/// Delay before a retry.
const BACKOFF: Duration = Duration::from_millis(20);

/// The kind of request that is waiting for a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pending {
    Nothing,
    Coordinator,
    ProducerId,
    AddPartitions,
    Produce,
    End,
}

/// A producer and its connection.
#[derive(Debug)]
pub(crate) struct Producer {
    pub(crate) connection: Connection,
    /// Number of retries, by request kind and error code.
    pub(crate) retries: BTreeMap<(Pending, i16), u64>,
    transactional_id: TransactionalId,
    topic: TopicName,
    partition: i32,
    id: i64,
    epoch: i16,
    next_sequence: i32,
    pending: Pending,
    /// The pending request, kept for a retry at `retry_at`.
    request: Option<Bytes>,
    retry_at: Option<Instant>,
    correlation_id: i32,
    batch: Bytes,
}

impl Producer {
    /// Connects and starts to obtain a producer id.
    pub(crate) fn new(options: &Options, number: u32) -> Outcome<Self> {
        let text = |value: String| StrBytes::from_string(value);
        let id = format!("{}-{number}", options.topic);
        let mut producer = Self {
            connection: Connection::open(options.broker)?,
            retries: BTreeMap::new(),
            transactional_id: TransactionalId(text(id)),
            topic: TopicName(text(options.topic.clone())),
            partition: i32::try_from(number % options.partitions)?,
            id: -1,
            epoch: -1,
            next_sequence: 0,
            pending: Pending::Nothing,
            request: None,
            retry_at: None,
            correlation_id: 0,
            batch: Bytes::new(),
        };
        if options.generation == 0 {
            producer.send_init_producer_id(None)?;
        } else {
            let key = producer.transactional_id.0.clone();
            let request = FindCoordinatorRequest::default();
            let request = request.with_key(key).with_key_type(1);
            producer.send(Pending::Coordinator, FIND_COORDINATOR, &request, 64)?;
        }
        Ok(producer)
    }

    /// Returns whether no request is pending.
    pub(crate) fn is_idle(&self) -> bool {
        self.pending == Pending::Nothing
    }

    /// Returns the time of the next retry, if any.
    pub(crate) fn next_retry_at(&self) -> Option<Instant> {
        self.retry_at
    }

    /// Resends the pending request if its retry is due.
    pub(crate) fn retry_if_due(&mut self) -> Outcome<()> {
        if self.retry_at.is_some_and(|at| at <= Instant::now()) {
            self.retry_at = None;
            if let Some(request) = self.request.clone() {
                self.connection.send(request)?;
            }
        }
        Ok(())
    }

    /// Starts the next batch and its transaction.
    pub(crate) fn begin(&mut self, options: &Options, values: &mut Values) -> Outcome<()> {
        self.batch = self.build(options, values)?;
        if options.generation != 1 {
            return self.send_produce(options);
        }
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(self.topic.clone())
            .with_partitions(vec![self.partition]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.transactional_id.clone())
            .with_v3_and_below_producer_id(self.id.into())
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![topic]);
        self.send(Pending::AddPartitions, ADD_PARTITIONS, &request, 256)
    }

    fn build(&mut self, options: &Options, values: &mut Values) -> Outcome<Bytes> {
        let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0)
            .with_producer(self.id, self.epoch, self.next_sequence);
        if options.generation > 0 {
            batch = batch.transactional();
        }
        let now_ms = now_ms();
        for _ in 0..options.records {
            batch.append(now_ms, None, Some(values.next_value()), &[])?;
        }
        let records = i32::try_from(options.records)?;
        self.next_sequence = self.next_sequence.wrapping_add(records) & i32::MAX;
        Ok(batch.build()?.to_bytes())
    }

    fn send<Q: Request>(
        &mut self,
        pending: Pending,
        version: i16,
        request: &Q,
        size: usize,
    ) -> Outcome<()> {
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let frame = frame(self.correlation_id, version, request, size)?;
        self.pending = pending;
        self.request = Some(frame.clone());
        self.connection.send(frame)
    }

    fn send_init_producer_id(&mut self, transactional_id: Option<TransactionalId>) -> Outcome<()> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(transactional_id)
            .with_transaction_timeout_ms(60_000)
            .with_producer_id((-1).into())
            .with_producer_epoch(-1);
        self.send(Pending::ProducerId, INIT_PRODUCER_ID, &request, 128)
    }

    fn send_produce(&mut self, options: &Options) -> Outcome<()> {
        let size = self.batch.len();
        let partition = PartitionProduceData::default()
            .with_index(self.partition)
            .with_records(Some(self.batch.clone()));
        let topic = TopicProduceData::default()
            .with_name(self.topic.clone())
            .with_partition_data(vec![partition]);
        let id = (options.generation > 0).then(|| self.transactional_id.clone());
        let request = ProduceRequest::default()
            .with_transactional_id(id)
            .with_acks(-1)
            .with_timeout_ms(60_000)
            .with_topic_data(vec![topic]);
        let version = version_of(&PRODUCE, options);
        self.send(Pending::Produce, version, &request, size)
    }

    fn send_end(&mut self, options: &Options) -> Outcome<()> {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.transactional_id.clone())
            .with_producer_id(self.id.into())
            .with_producer_epoch(self.epoch)
            .with_committed(true);
        self.send(Pending::End, version_of(&END, options), &request, 128)
    }

    /// Handles all received responses.
    pub(crate) fn handle_responses(&mut self, options: &Options) -> Outcome<()> {
        while let Some(frame) = self.connection.next_frame()? {
            let code = self.handle_response(options, frame)?;
            if code == 0 {
                continue;
            }
            if !is_retriable(code) {
                return Err(format!("{:?}: error {code}", self.pending).into());
            }
            *self.retries.entry((self.pending, code)).or_default() += 1;
            self.retry_at = Some(Instant::now() + BACKOFF);
        }
        Ok(())
    }

    /// Handles a response and returns its error code. On success, sends the next request, if any.
    fn handle_response(&mut self, options: &Options, frame: Bytes) -> Outcome<i16> {
        let number = self.correlation_id;
        let code = match self.pending {
            Pending::Nothing => return Err("unexpected response".into()),
            Pending::Coordinator => {
                let response: FindCoordinatorResponse =
                    decode_response(frame, number, FIND_COORDINATOR)?;
                if response.error_code == 0 {
                    self.send_init_producer_id(Some(self.transactional_id.clone()))?;
                }
                response.error_code
            }
            Pending::ProducerId => {
                let response: InitProducerIdResponse =
                    decode_response(frame, number, INIT_PRODUCER_ID)?;
                if response.error_code == 0 {
                    self.id = response.producer_id.0;
                    self.epoch = response.producer_epoch;
                    self.pending = Pending::Nothing;
                }
                response.error_code
            }
            Pending::AddPartitions => {
                let response: AddPartitionsToTxnResponse =
                    decode_response(frame, number, ADD_PARTITIONS)?;
                let topics = response.results_by_topic_v3_and_below.iter();
                let mut codes = topics.flat_map(|t| &t.results_by_partition);
                let code = codes.next().ok_or("empty response")?.partition_error_code;
                if code == 0 {
                    self.send_produce(options)?;
                }
                code
            }
            Pending::Produce => {
                let version = version_of(&PRODUCE, options);
                let response: ProduceResponse = decode_response(frame, number, version)?;
                let mut topics = response
                    .responses
                    .iter()
                    .flat_map(|t| &t.partition_responses);
                let code = topics.next().ok_or("empty response")?.error_code;
                if code == 0 && options.generation == 0 {
                    self.pending = Pending::Nothing;
                } else if code == 0 {
                    self.send_end(options)?;
                }
                code
            }
            Pending::End => {
                let response: EndTxnResponse =
                    decode_response(frame, number, version_of(&END, options))?;
                if response.error_code == 0 {
                    self.pending = Pending::Nothing;
                    if options.generation == 2 {
                        self.id = response.producer_id.0;
                        self.epoch = response.producer_epoch;
                        self.next_sequence = 0;
                    }
                }
                response.error_code
            }
        };
        Ok(code)
    }
}

fn version_of(versions: &[i16; 3], options: &Options) -> i16 {
    let version = versions.get(usize::from(options.generation));
    version.copied().unwrap_or(versions[0])
}

fn is_retriable(code: i16) -> bool {
    let retriable = [
        ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::CoordinatorNotAvailable,
        ErrorCode::NotCoordinator,
        ErrorCode::ConcurrentTransactions,
        ErrorCode::NotEnoughReplicas,
    ];
    retriable.iter().any(|error| error.code() == code)
}
