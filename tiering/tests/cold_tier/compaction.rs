//! Tests of compaction in the bucket.

mod history;

use std::path::Path;
use std::sync::Arc;

use strandline_records::{Batch, Compacted, Compression, DecompressedBatch, DeleteHorizon};
use strandline_simulation::Random;
use strandline_tiering::{
    CompactionOptions, CompactionPolicy, CompactionReport, RemoteTierOptions, TieringError,
};
use strandline_types::{BrokerId, Offset};

use crate::keyed::{KeyedLog, RETENTION_MS, committed, decoded, options, state, tiered};
use crate::released::copy;
use crate::support::{Leader, bucket, id, lead, small, tier};

const PLAIN: Compression = Compression::None;
const POLICY: CompactionPolicy = CompactionPolicy {
    limit: i64::MAX,
    min_dirty_ratio: 0.5,
    min_lag_ms: 0,
    max_wait_ms: i64::MAX,
};

async fn start() -> (Leader, KeyedLog) {
    let options =
        RemoteTierOptions::new(bucket("memory:"), "cluster", BrokerId(1), "/nowhere".into());
    (lead(&tier(options), id(0), 0).await, KeyedLog::default())
}

async fn upload(leader: &Leader, log: &KeyedLog) {
    let source = log.source(leader.view().end_offset().unwrap_or(0)..log.end());
    leader.upload(Arc::new(source), log.end(), 0).await.unwrap();
}

async fn round(leader: &Leader, options: CompactionOptions) -> CompactionReport {
    let epoch = leader.leadership.epoch().unwrap();
    leader
        .compactor()
        .compact(Offset::MAX, &options, &|| true, epoch, options.confirmed_ms)
        .await
        .unwrap()
}

async fn offsets(leader: &Leader) -> Vec<Offset> {
    tiered(leader)
        .await
        .iter()
        .flat_map(decoded)
        .map(|record| record.offset)
        .collect()
}

#[tokio::test]
#[allow(clippy::print_stdout, reason = "the manual quotes these figures")]
async fn rounds_read_four_bytes_and_write_two_per_byte_produced_at_most() {
    const KEYS: usize = 2000;
    for memory_bytes in [1 << 20, KEYS * 24 / 10] {
        let (leader, mut log) = start().await;
        let mut random = Random::new(1);
        let mut reports = Vec::new();
        for _ in 0..100 {
            for _ in 0..6 {
                log.write(None, PLAIN, &[(); 50].map(|()| (random.below(KEYS), true)));
            }
            upload(&leader, &log).await;
            if leader
                .compactor()
                .plan(POLICY, 0)
                .await
                .unwrap()
                .due_end
                .is_some()
            {
                reports.push(
                    round(
                        &leader,
                        CompactionOptions {
                            memory_bytes,
                            ..options(0)
                        },
                    )
                    .await,
                );
            }
        }
        let share = |of: fn(&CompactionReport) -> u64| {
            reports.iter().map(of).sum::<u64>() as f64 / leader.uploader().uploaded_bytes() as f64
        };
        let read = share(|report| report.read_bytes);
        let written = share(|report| report.written_bytes);
        println!(
            "{memory_bytes} bytes of memory, {} rounds: read {read:.2}, written {written:.2}",
            reports.len()
        );
        assert!((2.0..=4.0).contains(&read) && written <= 2.0);
        assert_eq!(
            share(|report| report.spilled_bytes) > 0.0,
            memory_bytes < KEYS * 24
        );
        let found = committed(&tiered(&leader).await, &[], 0);
        assert!(found.len() < 3 * KEYS);
        assert_eq!(state(&found), state(&committed(&log.batches, &[], 0)));
    }
}

#[tokio::test]
async fn a_round_without_disk_space_for_its_keys_reads_more_often() {
    let (leader, mut log) = start().await;
    log.write(
        None,
        PLAIN,
        &Vec::from_iter((0..400).map(|at| (at % 200, true))),
    );
    upload(&leader, &log).await;
    let report = round(
        &leader,
        CompactionOptions {
            memory_bytes: 2000,
            scratch_bytes: 0,
            ..options(0)
        },
    )
    .await;
    assert!(
        report.spilled_bytes == 0 && report.read_bytes > 3 * leader.uploader().uploaded_bytes()
    );
    assert_eq!(offsets(&leader).await, Vec::from_iter(200..400));
    assert_eq!(round(&leader, options(0)).await.written_bytes, 0);
}

// K-5: a rebuild aborts a transaction whose marker the bucket lacks.
#[tokio::test]
async fn a_transaction_overwrites_nothing_until_its_marker_is_tiered() {
    let (leader, mut log) = start().await;
    log.write(None, PLAIN, &[(1, true), (1, true)]);
    log.write(Some(7), PLAIN, &[(1, true)]);
    upload(&leader, &log).await;
    log.end_transaction(7, true);
    round(&leader, options(0)).await;
    assert_eq!(offsets(&leader).await, [1, 2]);
    upload(&leader, &log).await;
    round(&leader, options(0)).await;
    assert_eq!(offsets(&leader).await, [2, 3]);
}

// K-1
#[tokio::test]
async fn an_imported_tombstone_gets_a_new_horizon_and_then_forces_one_round() {
    let (leader, mut log) = start().await;
    log.write(None, PLAIN, &[(1, true)]);
    log.write(None, PLAIN, &[(1, false)]);
    let open = DecompressedBatch::new(log.batches.pop().unwrap(), 1000).unwrap();
    let Ok(Compacted::Rewritten(expired)) = open.compact(
        |_| true,
        Some(DeleteHorizon {
            at_ms: 1,
            is_for_marker: false,
        }),
    ) else {
        panic!("no horizon")
    };
    log.push(expired);
    upload(&leader, &log).await;
    for (now_ms, is_due, left) in [
        (10, true, 1),
        (RETENTION_MS, false, 1),
        (2 * RETENTION_MS, true, 0),
        (i64::MAX, false, 0),
    ] {
        assert_eq!(
            leader
                .compactor()
                .plan(POLICY, now_ms)
                .await
                .unwrap()
                .due_end
                .is_some(),
            is_due
        );
        round(&leader, options(now_ms)).await;
        assert_eq!(offsets(&leader).await.len(), left);
    }
    assert_eq!(tiered(&leader).await[0].header().next_offset(), 2);
}

// K-1
#[tokio::test]
async fn tombstones_stay_after_a_batch_that_cannot_be_read() {
    let (leader, mut log) = start().await;
    log.write(None, Compression::Gzip, &[(1, true); 3]);
    log.write(None, PLAIN, &[(1, false)]);
    upload(&leader, &log).await;
    for now_ms in [0, 2 * RETENTION_MS] {
        let report = round(
            &leader,
            CompactionOptions {
                max_decompressed_bytes: 50,
                ..options(now_ms)
            },
        )
        .await;
        assert_eq!(
            (report.opaque_batches, offsets(&leader).await.len()),
            (1, 4)
        );
    }
}

#[tokio::test]
async fn a_round_that_is_no_longer_wanted_removes_nothing() {
    let (leader, mut log) = start().await;
    log.write(None, PLAIN, &[(1, true); 2]);
    upload(&leader, &log).await;
    let ended = leader
        .compactor()
        .compact(2, &options(0), &|| false, 0, 0)
        .await;
    assert!(matches!(ended, Err(TieringError::SegmentsChanged)));
    assert_eq!(offsets(&leader).await, [0, 1]);
}

// K-4
#[tokio::test]
async fn a_cleaned_log_replaces_the_chain_only_if_it_covers_all_offsets() {
    let (leader, mut log) = start().await;
    (0..3).for_each(|key| log.write(None, PLAIN, &[(key, true)]));
    upload(&leader, &log).await;
    log.write(None, PLAIN, &[(1, false)]);
    log.write(None, PLAIN, &[(9, true)]);
    log.batches
        .retain(|batch: &Batch| batch.header().base_offset % 2 == 0);
    let mut staged = Vec::new();
    for range in [0..1, 1..5] {
        staged.push(
            leader
                .replacer()
                .stage(Arc::new(log.source(range)), 0, 0)
                .await
                .unwrap(),
        );
    }
    for part in staged.chunks(1) {
        assert!(leader.replacer().replace_all(part, 0, 0).await.is_err());
    }
    assert_eq!(offsets(&leader).await, [0, 1, 2]);
    leader.replacer().replace_all(&staged, 0, 0).await.unwrap();
    assert_eq!(offsets(&leader).await, [0, 2, 4]);
}

/// The sample has a sealed list, an abort marker and a tombstone. If it is missing, the test writes it and fails.
#[tokio::test]
async fn a_stored_chain_of_version_3_can_be_read_and_compacted() {
    let open = async |path: &Path, epoch| {
        lead(
            &tier(small(&bucket(&format!("file://{}", path.display())))),
            id(0),
            epoch,
        )
        .await
    };
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compacted/version-3");
    if !sample.exists() {
        let leader = open(&sample, 0).await;
        let mut log = KeyedLog::default();
        log.write(Some(7), PLAIN, &[(1, true)]);
        log.end_transaction(7, false);
        for row in [(1, true), (2, true), (1, false), (3, true), (3, true)] {
            log.write(None, PLAIN, &[row]);
            upload(&leader, &log).await;
        }
        round(&leader, options(0)).await;
        panic!("the sample was missing");
    }
    let folder = tempfile::tempdir().unwrap();
    copy(&sample, folder.path());
    let leader = open(folder.path(), 1).await;
    assert_eq!(
        (
            leader.view().manifest().cleaned_end(),
            offsets(&leader).await
        ),
        (6, vec![1, 3, 4, 6])
    );
    round(&leader, options(2 * RETENTION_MS)).await;
    assert_eq!(offsets(&leader).await, [3, 6]);
}
