//! Tests of the manifest chain on each kind of store: commits, races, fencing and deletion.

use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::testing::{Fault, On};
use strandline_tiering::{ExpireRequest, TieringError};
use strandline_types::ArrivalGrace;

use crate::support::{
    Leader, Log, MemorySegment, Spec, assert_reads, faulty, id, lead, small, stores, tier,
};

async fn open(bucket: &Arc<strandline_bucket::Bucket>, epoch: i32) -> Leader {
    lead(&tier(small(bucket)), id(0), epoch).await
}

#[tokio::test]
async fn r6_committed_segments_are_visible_to_the_next_process() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(11, 3);
        let first = open(&bucket, 0).await;
        assert_eq!(first.highest_offset(), None);
        log.upload(&first).await;
        let second = open(&bucket, 1).await;
        assert_eq!(second.highest_offset(), Some(log.next - 1));
        let view = second.view();
        // The entries of every four segments move from the manifest to a sealed list.
        assert_eq!(
            (view.manifest().sealed.len(), view.manifest().inline.len()),
            (2, 3)
        );
        assert_eq!(view.segment_count(), 11);
        let bytes: usize = log.batches().map(|b| b.size_in_bytes()).sum();
        assert_eq!(view.size_in_bytes(), bytes as u64);
        assert_eq!(view.manifest(), first.view().manifest());
        // Each offset maps to the segment that contains it, including segments in sealed lists.
        for offset in 0..log.next {
            let entry = view.segment_for_offset(offset).await.unwrap().unwrap();
            assert!(entry.base_offset <= offset && offset <= entry.last_offset);
        }
        assert_eq!(view.segment_for_offset(log.next).await.unwrap(), None);
    }
}

// T-1
#[tokio::test]
async fn k2_overlaps_and_gaps_are_rejected() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(4, 2);
        let partition = open(&bucket, 0).await;
        let up = |at: usize| partition.upload(Arc::new(log.source(at)), log.next, 0);
        up(1).await.unwrap();
        assert!(matches!(up(1).await, Err(TieringError::Overlap { .. })));
        assert!(matches!(up(0).await, Err(TieringError::Overlap { .. })));
        assert!(matches!(up(3).await, Err(TieringError::Gap { .. })));
        up(2).await.unwrap();
        // T-2
        let above = partition
            .upload(Arc::new(log.source(3)), log.next - 1, 0)
            .await;
        assert!(matches!(above, Err(TieringError::AboveLimit { .. })));
        assert_eq!(partition.view().log_start_offset(), log.source(1).base);
    }
}

// T-3
#[tokio::test]
async fn r19_deposed_leader_is_fenced() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(4, 2);
        let old = open(&bucket, 3).await;
        old.upload(Arc::new(log.source(0)), log.next, 0)
            .await
            .unwrap();
        let new = open(&bucket, 4).await;
        new.take_over(1).await.unwrap();
        let fenced = old.upload(Arc::new(log.source(1)), log.next, 0).await;
        assert!(
            matches!(
                fenced,
                Err(TieringError::Fenced {
                    epoch: 3,
                    by_epoch: 4,
                    ..
                })
            ),
            "{fenced:?}"
        );
        new.upload(Arc::new(log.source(1)), log.next, 0)
            .await
            .unwrap();
        // Fencing is permanent and applies to every kind of change.
        assert!(matches!(
            old.take_over(9).await,
            Err(TieringError::Fenced { .. })
        ));
        assert_eq!(new.view().manifest().leader_epoch, 4);
        // A leader may come back with a greater epoch.
        old.leadership.begin(5);
        old.upload(Arc::new(log.source(2)), log.next, 0)
            .await
            .unwrap();
        assert_eq!(old.view().end_offset(), Some(log.source(2).next));
    }
}

#[tokio::test]
async fn k2_r20_new_leader_adopts_a_late_commit_of_the_old_leader() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(4, 2);
        let old = open(&bucket, 0).await;
        let new = open(&bucket, 1).await;
        old.upload(Arc::new(log.source(0)), log.next, 0)
            .await
            .unwrap();
        // `new` has not seen that commit, so its upload of the same segment overlaps.
        let late = new.upload(Arc::new(log.source(0)), log.next, 0).await;
        assert!(
            matches!(late, Err(TieringError::Overlap { .. })),
            "{late:?}"
        );
        new.upload(Arc::new(log.source(1)), log.next, 0)
            .await
            .unwrap();
        assert!(matches!(
            old.upload(Arc::new(log.source(2)), log.next, 0).await,
            Err(TieringError::Fenced { .. })
        ));
    }
}

// Two clusters that share a bucket by mistake have leaders with the same epoch.
#[tokio::test]
async fn another_writer_of_the_same_epoch_is_fenced() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(2, 2);
        let one = open(&bucket, 3).await;
        let other = open(&bucket, 3).await;
        one.upload(Arc::new(log.source(0)), log.next, 0)
            .await
            .unwrap();
        let fenced = other.take_over(0).await;
        assert!(
            matches!(fenced, Err(TieringError::Fenced { by_epoch: 3, .. })),
            "{fenced:?}"
        );
        assert!(one.chain().has_written() && !other.chain().has_written());
    }
}

#[tokio::test]
async fn newest_leader_wins_a_race_and_each_range_is_committed_once() {
    for (bucket, _dir) in stores() {
        let log = Arc::new(Log::regular(6, 2));
        let mut tasks = Vec::new();
        for epoch in 0..4 {
            let log = Arc::clone(&log);
            let writer = open(&bucket, epoch).await;
            tasks.push(tokio::spawn(async move {
                let mut won = Vec::new();
                for at in 0..log.segments.len() {
                    match writer.upload(Arc::new(log.source(at)), log.next, 0).await {
                        Ok(uploaded) => won.push(uploaded.entry.uuid),
                        Err(TieringError::Overlap { .. }) => {}
                        Err(TieringError::Fenced { .. }) if epoch < 3 => break,
                        Err(other) => panic!("{other:?}"),
                    }
                }
                won
            }));
        }
        let mut won = Vec::new();
        for task in tasks {
            won.push(task.await.unwrap());
        }
        let view = open(&bucket, 4).await.view();
        assert_eq!(view.segment_count(), 6);
        assert_eq!(view.end_offset(), Some(log.next));
        let mut committed = vec![Vec::new(); won.len()];
        for at in 0..log.segments.len() {
            let found = view.segment_for_offset(log.source(at).base).await;
            let entry = found.unwrap().unwrap();
            committed[usize::try_from(entry.leader_epoch).unwrap()].push(entry.uuid);
        }
        assert_eq!(committed[3], won[3]);
        for (committed, won) in committed.iter().zip(&won) {
            // A leader can be fenced before it has confirmed its last commit.
            assert!(committed.starts_with(won) && committed.len() <= won.len() + 1);
        }
    }
}

// T-11
#[tokio::test]
async fn commit_stays_if_its_leader_is_fenced_before_the_confirmation() {
    let (store, bucket) = faulty();
    let log = Log::regular(2, 2);
    let old = open(&bucket, 1).await;
    // The old leader stalls before it repeats the listing that confirms its manifest.
    store.plan(On::List, "", [Some(Fault::Before)]);
    let mut first = std::pin::pin!(old.upload(Arc::new(log.source(0)), log.next, 0));
    while !store.all_faults_injected() {
        assert!(futures::poll!(&mut first).is_pending());
        tokio::task::yield_now().await;
    }
    let new = open(&bucket, 2).await;
    let second = new.upload(Arc::new(log.source(1)), log.next, 0).await;
    let first = first.await;
    assert!(
        matches!(first, Err(TieringError::Fenced { by_epoch: 2, .. })),
        "{first:?}"
    );
    second.unwrap();
    let last = open(&bucket, 3).await;
    assert_eq!(last.view().segment_count(), 2);
    assert_reads(&last, &log, 0, usize::MAX, true).await;
    // A free number just below the head would let a stale writer's manifest look like a fork.
    let listed = bucket.list("", None).await.unwrap();
    let manifests = listed
        .iter()
        .filter(|object| object.key.contains("/manifest/"));
    assert_eq!(manifests.count(), 2);
}

// An upload that starts in one leader epoch must not commit in the next.
#[tokio::test]
async fn upload_is_rejected_after_its_leadership_ends() {
    let (store, bucket) = faulty();
    let log = Log::regular(2, 2);
    let leader = open(&bucket, 1).await;
    store.plan(
        On::Put,
        "/00000000000000000000-",
        [Some(Fault::Slow(Duration::from_millis(50)))],
    );
    let change = async {
        while !store.all_faults_injected() {
            tokio::task::yield_now().await;
        }
        leader.leadership.end();
        leader.leadership.begin(2);
    };
    let (uploaded, ()) =
        futures::join!(leader.upload(Arc::new(log.source(0)), log.next, 0), change);
    assert!(
        matches!(uploaded, Err(TieringError::LeadershipOver { epoch: 1 })),
        "{uploaded:?}"
    );
    assert_eq!(leader.view().segment_count(), 0);
    leader
        .upload(Arc::new(log.source(0)), log.next, 0)
        .await
        .unwrap();
}

#[tokio::test]
async fn deletion_is_rejected_after_its_leadership_ends() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(4, 2);
        let leader = open(&bucket, 1).await;
        log.upload(&leader).await;
        leader.leadership.end();
        leader.leadership.begin(2);
        let everything = ExpireRequest {
            log_start_offset: log.next,
            retention_ms: -1,
            arrival_grace: ArrivalGrace::NONE,
            retention_bytes: -1,
            local_unuploaded_bytes: 0,
            without_grace: false,
        };
        let expired = leader.partition.retention().expire(everything, 1, 0).await;
        let is_refused = |error| matches!(error, TieringError::LeadershipOver { epoch: 1 });
        assert!(expired.is_err_and(is_refused));
        assert!(
            leader
                .partition
                .deleter()
                .delete_all(1, 0)
                .await
                .is_err_and(is_refused)
        );
        assert_eq!(leader.view().segment_count(), 4);
    }
}

// Readers get the records before and after a gap.
#[tokio::test]
async fn readers_skip_a_gap_and_retention_removes_it() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(12, 2);
        let partition = open(&bucket, 0).await;
        let mut batches = Vec::new();
        let mut lost = 0;
        for at in 0..log.segments.len() {
            let source = log.source(at);
            if at % 5 == 1 {
                partition
                    .uploader()
                    .record_gap(source.base..source.next, Vec::new(), 0, 0)
                    .await
                    .unwrap();
                lost += 1;
                continue;
            }
            batches.extend_from_slice(&source.bytes);
            partition
                .upload(Arc::new(source), log.next, 0)
                .await
                .unwrap();
        }
        assert_eq!((lost, partition.view().segment_count()), (3, 12));
        let again = open(&bucket, 1).await;
        for max_bytes in [1, 1000, usize::MAX] {
            let mut offset = 0;
            let mut got = Vec::new();
            while offset < log.next {
                let read = again.reader().read(offset, max_bytes, true).await.unwrap();
                assert!(read.end_offset > offset);
                got.extend(read.parts.concat());
                offset = read.end_offset;
            }
            assert!(got == batches);
        }
        // Look up offsets and timestamps inside a gap.
        let read = again.reader().read(25, 1, true).await.unwrap();
        assert!(read.parts.is_empty() || read.end_offset > 40);
        let found = again
            .reader()
            .offset_for_timestamp(200, 0)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(found.offset, 40);
        again.reader().max_timestamp(25).await.unwrap().unwrap();
        assert_eq!(again.producers().state_at(40).await.unwrap(), None);
        let request = ExpireRequest {
            log_start_offset: 0,
            retention_ms: -1,
            arrival_grace: ArrivalGrace::NONE,
            retention_bytes: 0,
            local_unuploaded_bytes: 0,
            without_grace: false,
        };
        again.expire(0, request).await.unwrap();
        assert_eq!(again.view().segment_count(), 0);
        again.expire(1 << 40, request).await.unwrap();
        let left = bucket.list("", None).await.unwrap();
        assert!(left.iter().all(|object| object.key.contains("/manifest/")));
    }
}

#[tokio::test]
async fn corrupt_local_segment_is_not_uploaded() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(1, 3);
        let partition = open(&bucket, 0).await;
        let good = log.source(0);
        let mut flipped = good.bytes.to_vec();
        flipped[200] ^= 1;
        let truncated = good.bytes.slice(..good.bytes.len() - 1);
        let damaged = [
            MemorySegment {
                bytes: flipped.into(),
                ..good.clone()
            },
            MemorySegment {
                bytes: truncated,
                ..good.clone()
            },
            MemorySegment {
                next: good.next - 1,
                ..good.clone()
            },
            MemorySegment {
                base: 5,
                ..good.clone()
            },
            MemorySegment {
                bytes: bytes::Bytes::new(),
                ..good.clone()
            },
        ];
        for source in damaged {
            let refused = partition.upload(Arc::new(source), 1 << 40, 0).await;
            assert!(
                matches!(refused, Err(TieringError::DamagedSource { .. })),
                "{refused:?}"
            );
        }
        assert_eq!(partition.view().segment_count(), 0);
        partition.upload(Arc::new(good), 1 << 40, 0).await.unwrap();
    }
}

#[tokio::test]
async fn deleting_a_partition_removes_exactly_its_own_objects() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(6, 2);
        let partition = open(&bucket, 0).await;
        let other = lead(&tier(small(&bucket)), id(1), 0).await;
        other
            .upload(Arc::new(log.source(0)), log.next, 0)
            .await
            .unwrap();
        let stale = open(&bucket, 0).await;
        log.upload(&partition).await;
        partition.delete_all(5).await.unwrap();
        partition.delete_all(5).await.unwrap();
        let left = bucket.list("", None).await.unwrap();
        let (others, own): (Vec<_>, Vec<_>) =
            left.iter().partition(|object| object.key.contains("/1/"));
        assert_eq!(
            (others.len(), own.len()),
            (2, 1),
            "only the tombstone may remain"
        );
        // T-12: a deposed leader neither revives the chain nor leaves an object.
        let late = stale.upload(Arc::new(log.source(0)), log.next, 0).await;
        assert!(late.is_err());
        assert_eq!(bucket.list("", None).await.unwrap(), left);
        stale.delete_all(5).await.unwrap();
    }
}

// S-24
#[tokio::test]
async fn upload_in_progress_leaves_no_object_in_a_deleted_partition() {
    let (store, bucket) = faulty();
    let log = Log::regular(2, 2);
    let partition = open(&bucket, 0).await;
    let up = |at: usize| partition.upload(Arc::new(log.source(at)), log.next, 0);
    up(0).await.unwrap();
    store.plan(
        On::Put,
        "/00000000000000000020-",
        [Some(Fault::Slow(Duration::from_millis(50)))],
    );
    let (uploaded, deleted) = futures::join!(up(1), partition.delete_all(5));
    assert!(matches!(uploaded, Err(TieringError::Deleted)));
    deleted.unwrap();
    assert_eq!(
        bucket.list("", None).await.unwrap().len(),
        1,
        "only the tombstone may remain"
    );
}

#[tokio::test]
async fn large_segments_are_uploaded_in_parts() {
    for (bucket, _dir) in stores() {
        let specs: Vec<Spec> = (0..40).map(|i| Spec::plain(4, 128 << 10, i * 10)).collect();
        let log = Log::new(&[specs]);
        let mut options = small(&bucket);
        options.block_bytes = 64 << 10;
        options.chunk_bytes = 1 << 20;
        let partition = lead(&tier(options), id(0), 0).await;
        assert!(log.source(0).bytes.len() as u64 > strandline_bucket::SINGLE_PUT_BYTES);
        partition
            .upload(Arc::new(log.source(0)), log.next, 0)
            .await
            .unwrap();
        let read = partition.reader().read(0, usize::MAX, true).await.unwrap();
        assert_eq!(read.size_in_bytes, log.source(0).bytes.len());
        assert_eq!(read.end_offset, log.next);
        // A corrupt segment fails during the upload, and nothing is committed.
        let mut bad = log.source(0);
        let mut bytes = bad.bytes.to_vec();
        let at = bytes.len() - 10;
        bytes[at] ^= 1;
        bad.bytes = bytes.into();
        bad.base = 160;
        bad.next = 320;
        let refused = partition.upload(Arc::new(bad), 1 << 40, 0).await;
        assert!(
            matches!(refused, Err(TieringError::DamagedSource { .. })),
            "{refused:?}"
        );
    }
}
