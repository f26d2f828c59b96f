//! Tests of uploads that join and compress batches. Rules: K-6.

use std::sync::Arc;

use strandline_records::{Batch, BatchBuilder, Compression, Recompression};
use strandline_simulation::Random;
use strandline_tiering::{Recompressed, TieringError};
use strandline_types::TimestampType;

use crate::keyed::{KeyedLog, decoded, tiered};
use crate::support::{bucket, faulty, id, lead, small, tier};

const OPTIONS: Recompression = Recompression {
    max_batch_bytes: 500,
    level: 1,
};

/// Returns all that a consumer learns about each record.
fn seen(batches: &[Batch]) -> Vec<impl PartialEq + use<>> {
    let of_batch = |batch: &Batch| {
        let header = batch.header();
        let flags = batch.header().attributes;
        let shared = (
            header.partition_leader_epoch,
            flags.timestamp_type(),
            flags.is_control(),
            flags.is_transactional().then_some(header.producer_id),
        );
        decoded(batch)
            .into_iter()
            .map(move |record| (shared, record))
    };
    batches.iter().flat_map(of_batch).collect()
}

#[tokio::test]
async fn records_epochs_and_transactions_stay_the_same() {
    let mut log = KeyedLog::default();
    let mut random = Random::new(1);
    for _ in 0..200 {
        let producer = Some(random.below(4) as i64).filter(|id| *id < 2);
        let has_append_time = random.below(4) == 0;
        for key in 0..random.below(12) {
            log.epoch += i32::from(random.below(20) == 0);
            log.write(
                producer,
                [Compression::None, Compression::Snappy, Compression::Zstd][random.below(3)],
                &[(key, key != 3)],
            );
            if has_append_time {
                log.batches
                    .last_mut()
                    .unwrap()
                    .set_timestamps(TimestampType::LogAppendTime, key as i64 / 3);
            }
        }
        if let Some(id) = producer.filter(|_| random.below(2) == 0) {
            log.end_transaction(id, random.below(2) == 0);
        }
    }
    let leader = lead(&tier(small(&bucket("memory:"))), id(0), 0).await;
    let source = log.source(0..log.end());
    let bytes = source.bytes.len() as u64;
    leader
        .upload(Arc::new(Recompressed(source, OPTIONS)), log.end(), 0)
        .await
        .unwrap();
    let stored = tiered(&leader).await;
    assert!(seen(&stored) == seen(&log.batches));
    assert!(leader.size_in_bytes() < bytes / 2);
    assert!(stored.iter().all(|batch| {
        strandline_records::records(batch, OPTIONS.max_batch_bytes)
            .unwrap()
            .all(|record| record.is_ok())
    }));
}

#[tokio::test]
async fn no_damage_gets_a_new_checksum() {
    let leader = lead(&tier(small(&bucket("memory:"))), id(0), 0).await;
    let mut log = KeyedLog::default();
    (0..3).for_each(|key| log.write(None, Compression::None, &[(key, true)]));
    let size = log.batches[0].size_in_bytes();
    // Nothing protects a batch's leader epoch.
    for at in (0..3 * size).filter(|at| !(12..16).contains(&(at % size))) {
        let mut source = log.source(0..3);
        let mut bytes = source.bytes.to_vec();
        bytes[at] ^= 1;
        source.bytes = bytes.into();
        let uploaded = leader
            .upload(Arc::new(Recompressed(source, OPTIONS)), 3, 0)
            .await;
        assert!(
            matches!(uploaded, Err(TieringError::DamagedSource { .. })),
            "byte {at}"
        );
    }
}

#[tokio::test]
async fn a_large_range_is_sent_in_equal_parts() {
    let (store, bucket) = faulty();
    let mut log = KeyedLog::default();
    let mut random = Random::new(1);
    let mut value: Vec<_> = (0..300_000).map(|_| random.below(256) as u8).collect();
    value.resize(400_000, 0);
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    builder.append(0, None, Some(&value), &[]).unwrap();
    let batch = builder.build().unwrap();
    (0..60).for_each(|_| log.push(batch.clone()));
    let mut options = small(&bucket);
    options.block_bytes = 1 << 18;
    options.upload_memory_bytes = 32 << 20;
    options.max_put_bytes = 16 << 20;
    let leader = lead(&tier(options), id(0), 0).await;
    leader
        .upload(Arc::new(Recompressed(log.source(0..60), OPTIONS)), 60, 0)
        .await
        .unwrap();
    let mut parts = store.part_sizes();
    parts.sort_unstable();
    assert!(leader.size_in_bytes() < 19_000_000);
    assert!(
        matches!(parts[..], [(_, a), .., (_, b), (_, c)] if a == b && c <= b),
        "{parts:?}"
    );
    assert!(seen(&tiered(&leader).await) == seen(&log.batches));
}
