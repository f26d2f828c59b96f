//! Model steps that produce valid and invalid batches.

use bytes::Bytes;
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{Offset, TimestampType};

use crate::tests::model::client::Code;
use crate::tests::model::expected::{ModelBatch, ModelRecord, Transaction};
use crate::tests::model::history::{History, Sent};
use crate::tests::model::plan::{APPEND_TIME, RecordSpec, Writer, plain_spec};

/// The Produce versions for transaction versions 1 and 2.
const PRODUCE: [i16; 2] = [11, 12];

impl History {
    /// Initializes a producer if needed. For a transactional producer, also adds the topic to its
    /// transaction.
    pub(super) async fn begin(&mut self, writer: Writer, to: usize) {
        match writer {
            Writer::Plain => {}
            Writer::Idempotent(which) => {
                if self.idempotent[which].pid.is_none() {
                    self.idempotent[which].pid = Some(self.world.init_idempotent().await);
                }
            }
            Writer::Transactional(which) => {
                self.init(which).await;
                let pid = self.transactional[which].pid.unwrap();
                let is_in = self.transactional[which]
                    .open
                    .is_some_and(|n| self.transactions[n].topics.contains(&to));
                if !is_in && which == 0 {
                    assert_eq!(
                        self.world.add(which, pid, to).await,
                        0,
                        "AddPartitionsToTxn"
                    );
                }
                self.note_added(which, to);
            }
        }
    }

    pub(super) async fn init(&mut self, which: usize) {
        if self.transactional[which].pid.is_none() {
            let pid = self.world.init(which).await;
            self.transactional[which].reset(Some(pid));
        }
    }

    /// Records that the topic is part of the producer's transaction.
    fn note_added(&mut self, which: usize, to: usize) {
        let producer = &mut self.transactional[which];
        let number = *producer.open.get_or_insert_with(|| {
            self.transactions.push(Transaction {
                which,
                pid: producer.pid.unwrap(),
                start_ms: self.world.now_ms(),
                topics: Vec::new(),
                outcome: None,
            });
            self.transactions.len() - 1
        });
        let topics = &mut self.transactions[number].topics;
        if !topics.contains(&to) {
            topics.push(to);
        }
    }

    /// Builds a batch with unique values, after skipping `skipped` sequence numbers.
    pub(super) fn batch(
        &mut self,
        writer: Writer,
        to: usize,
        specs: &[RecordSpec],
        codec: u8,
        skipped: i32,
    ) -> (Bytes, Vec<ModelRecord>) {
        let now_ms = self.world.now_ms();
        let codecs = [
            Compression::None,
            Compression::Gzip,
            Compression::Snappy,
            Compression::Lz4,
            Compression::Zstd,
        ];
        let codec = codecs[usize::from(codec)];
        let mut builder = BatchBuilder::new(codec, TimestampType::CreateTime, 0);
        if let Some(producer) = self.producer(writer) {
            let (id, epoch) = producer.pid.unwrap();
            let sequence = producer.next.get(&to).copied().unwrap_or(0);
            builder = builder.with_producer(id, epoch, sequence + skipped);
        }
        if let Writer::Transactional(_) = writer {
            builder = builder.transactional();
        }
        let mut records = Vec::new();
        for (spec, offset) in specs.iter().zip(0..) {
            self.serial += 1;
            let key = Bytes::from(format!("key-{}", spec.key));
            let value = format!("{}-{}", self.serial, "x".repeat(spec.padding));
            let value = (!spec.is_tombstone).then(|| Bytes::from(value));
            let timestamp = now_ms - spec.age_ms;
            builder
                .append(timestamp, Some(&key), value.as_deref(), &[])
                .unwrap();
            records.push(ModelRecord {
                offset,
                timestamp,
                key,
                value,
            });
        }
        (builder.build().unwrap().to_bytes(), records)
    }

    /// Sends a batch with this producer's request version and transactional id.
    pub(super) async fn send(
        &self,
        writer: Writer,
        to: usize,
        records: Bytes,
    ) -> (Code, (Offset, i64)) {
        let (version, which) = match writer {
            Writer::Transactional(which) => (PRODUCE[usize::from(which > 0)], Some(which)),
            _ => (9, None),
        };
        self.world.produce(version, which, to, records).await
    }

    pub(super) async fn produce(
        &mut self,
        writer: Writer,
        to: usize,
        specs: &[RecordSpec],
        codec: u8,
    ) {
        self.begin(writer, to).await;
        let (bytes, records) = self.batch(writer, to, specs, codec, 0);
        let (code, (base, append_ms)) = self.send(writer, to, bytes.clone()).await;
        assert_eq!(code, 0, "Produce");
        let stamp = (to == APPEND_TIME).then(|| self.world.now_ms());
        assert_eq!(append_ms, stamp.unwrap_or(-1), "P-83");
        let transaction = match writer {
            Writer::Transactional(which) => self.transactional[which].open,
            _ => None,
        };
        let records = records.into_iter().map(|r| ModelRecord {
            offset: base + r.offset,
            timestamp: stamp.unwrap_or(r.timestamp),
            ..r
        });
        let records: Vec<_> = records.collect();
        let count = records.len();
        self.model[to].insert(ModelBatch {
            base,
            last: base + count as i64 - 1,
            size: bytes.len(),
            transaction,
            is_control: false,
            records,
            cleaned_ms: None,
        });
        if let Some(producer) = self.producer(writer) {
            *producer.next.entry(to).or_insert(0) += count as i32;
            let records = bytes;
            producer.last.insert(to, Sent { records, base });
        }
    }

    /// Produces several batches without a producer id.
    pub(super) async fn burst(&mut self, to: usize, ages_ms: &[i64]) {
        for (age_ms, turn) in ages_ms.iter().zip(0_u8..) {
            let spec = |at| RecordSpec {
                key: (turn + at) % 7,
                is_tombstone: at == turn,
                padding: 120,
                age_ms: *age_ms,
            };
            let specs: Vec<_> = (0..8).map(spec).collect();
            self.produce(Writer::Plain, to, &specs, 0).await;
        }
    }

    /// Checks that a resent batch gets its original offset (P-50).
    pub(super) async fn resend(&mut self, writer: Writer, to: usize) {
        let Some(sent) = self.producer(writer).and_then(|p| p.last.get(&to).cloned()) else {
            return;
        };
        let (code, (base, _)) = self.send(writer, to, sent.records).await;
        assert_eq!((code, base), (0, sent.base), "P-50");
        self.coverage.duplicates += 1;
    }

    /// Checks that a sequence gap is rejected (P-53).
    pub(super) async fn gap(&mut self, writer: Writer, to: usize) {
        if self
            .producer(writer)
            .is_some_and(|p| p.last.contains_key(&to))
        {
            let (bytes, _) = self.batch(writer, to, &[plain_spec()], 0, 3);
            assert_eq!(self.send(writer, to, bytes).await.0, 45, "P-53");
        }
    }

    /// Checks that a new epoch is accepted and fences the old one (P-51, P-52).
    pub(super) async fn new_epoch(&mut self, which: usize, to: usize) {
        let writer = Writer::Idempotent(which);
        self.begin(writer, to).await;
        let producer = &mut self.idempotent[which];
        let (id, epoch) = producer.pid.unwrap();
        producer.reset(Some((id, epoch + 1)));
        self.produce(writer, to, &[plain_spec()], 0).await;
        self.idempotent[which].pid = Some((id, epoch));
        let (bytes, _) = self.batch(writer, to, &[plain_spec()], 0, 0);
        assert_eq!(self.send(writer, to, bytes).await.0, 47, "P-51");
        self.idempotent[which].pid = Some((id, epoch + 1));
    }

    /// Adds a partition without writing to it. It must still get a marker (T-11).
    pub(super) async fn add_only(&mut self, which: usize, to: usize) {
        if which == 0 {
            self.begin(Writer::Transactional(which), to).await;
        }
    }

    /// Checks that a write to a partition outside the transaction is rejected (P-70).
    pub(super) async fn produce_without_add(&mut self, to: usize) {
        self.init(0).await;
        let open = self.transactional[0].open;
        if open.is_some_and(|n| self.transactions[n].topics.contains(&to)) {
            return;
        }
        let writer = Writer::Transactional(0);
        let (bytes, _) = self.batch(writer, to, &[plain_spec()], 0, 0);
        assert_eq!(self.send(writer, to, bytes).await.0, 120, "P-70");
    }

    /// Checks that a non-transactional batch is rejected during a transaction (P-57).
    pub(super) async fn produce_outside_transaction(&mut self, which: usize, to: usize) {
        let producer = &self.transactional[which];
        let Some((id, epoch)) = producer.pid else {
            return;
        };
        let Some(number) = producer.open else {
            return;
        };
        if !self.model[to].open.contains_key(&number) {
            return;
        }
        let sequence = producer.next[&to];
        let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0)
            .with_producer(id, epoch, sequence);
        let key = b"key-0";
        let now_ms = self.world.now_ms();
        builder
            .append(now_ms, Some(key), Some(b"outside"), &[])
            .unwrap();
        let bytes = builder.build().unwrap().to_bytes();
        assert_eq!(self.send(Writer::Plain, to, bytes).await.0, 48, "P-57");
    }
}
