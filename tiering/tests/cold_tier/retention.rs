//! Tests of retention: the manifest changes first, objects are deleted later, and none leak (S-21,
//! S-22).

use std::sync::Arc;

use proptest::prelude::*;
use strandline_tiering::{ExpireRequest, RemotePartition, TieringError};
use strandline_types::ArrivalGrace;

use crate::support::{Log, assert_reads, faulty, id, lead, small, stores, tier};

const KEEP: ExpireRequest = ExpireRequest {
    log_start_offset: 0,
    retention_ms: -1,
    arrival_grace: ArrivalGrace::NONE,
    retention_bytes: -1,
    local_unuploaded_bytes: 0,
    without_grace: false,
};

async fn objects(bucket: &strandline_bucket::Bucket) -> (usize, usize) {
    let all = bucket.list("", None).await.unwrap();
    let manifests = all.iter().filter(|o| o.key.contains("/manifest/")).count();
    (all.len() - manifests, manifests)
}

#[tokio::test]
async fn expired_objects_are_deleted_after_the_grace_period() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(10, 2);
        let mut options = small(&bucket);
        options.delete_grace_ms = 1000;
        let partition = lead(&tier(options.clone()), id(0), 0).await;
        log.upload(&partition).await;
        // Ten segment objects and two sealed lists.
        assert_eq!(objects(&bucket).await.0, 12);
        let before = partition.view();
        let request = ExpireRequest {
            log_start_offset: 105,
            ..KEEP
        };
        let expired = partition.expire(5000, request).await.unwrap();
        assert_eq!((expired.log_start_offset, expired.segments), (105, 5));
        assert_eq!(partition.view().log_start_offset(), 105);
        assert_eq!(partition.view().base_offset(), Some(100));
        assert_eq!(partition.view().segment_count(), 5);
        assert_eq!(partition.view().size_in_bytes(), before.size_in_bytes() / 2);
        // The objects remain for readers with an older view.
        assert_eq!(objects(&bucket).await.0, 12);
        assert!(matches!(
            partition.reader().read(104, 100, true).await,
            Err(TieringError::OutOfRange { .. })
        ));
        for offset in [105, 119, 120, 199] {
            assert_reads(&partition, &log, offset, 10_000, true).await;
        }
        // The grace period has not ended, so no new manifest is written.
        let number = partition.view().manifest().number;
        partition.expire(5999, request).await.unwrap();
        assert_eq!(partition.view().manifest().number, number);
        partition.expire(6000, request).await.unwrap();
        // Five segments and the first list are gone.
        assert_eq!(objects(&bucket).await.0, 6);
        let again = lead(&tier(options), id(0), 0).await;
        assert_eq!(again.view().manifest(), partition.view().manifest());
        assert!(again.view().manifest().pending_deletes.is_empty());
        for offset in 105..200 {
            assert_reads(&again, &log, offset, 1000, true).await;
        }
    }
}

// The last objects of an inactive topic must also be deleted.
#[tokio::test]
async fn objects_are_deleted_when_no_segment_is_left() {
    let (_, bucket) = faulty();
    let log = Log::regular(2, 2);
    let mut options = small(&bucket);
    options.delete_grace_ms = 1000;
    let partition = lead(&tier(options), id(0), 0).await;
    log.upload(&partition).await;
    let request = ExpireRequest {
        retention_ms: 0,
        ..KEEP
    };
    partition.expire(1 << 40, request).await.unwrap();
    assert_eq!(partition.view().base_offset(), None);
    assert!(!partition.retention().has_due_deletes((1 << 40) + 999));
    assert!(partition.retention().has_due_deletes((1 << 40) + 1000));
    partition.expire((1 << 40) + 1000, request).await.unwrap();
    assert_eq!(objects(&bucket).await.0, 0);
}

#[tokio::test]
async fn a_clock_that_was_ahead_does_not_postpone_deletions() {
    let (_, bucket) = faulty();
    let log = Log::regular(3, 2);
    let mut options = small(&bucket);
    options.delete_grace_ms = 1000;
    let partition = lead(&tier(options), id(0), 0).await;
    log.upload(&partition).await;
    let request = ExpireRequest {
        log_start_offset: 20,
        ..KEEP
    };
    let ahead = 1 << 40;
    partition.expire(ahead, request).await.unwrap();
    // The clock is right again.
    assert!(partition.retention().has_due_deletes(5000));
    partition.expire(5000, request).await.unwrap();
    assert!(!partition.retention().has_due_deletes(5999));
    assert_eq!(objects(&bucket).await.0, 3);
    partition.expire(6000, request).await.unwrap();
    assert_eq!(objects(&bucket).await.0, 2);
}

#[tokio::test]
async fn full_store_deletes_expired_objects_without_the_grace_period() {
    for (bucket, _dir) in stores() {
        let log = Log::regular(10, 2);
        let partition = lead(&tier(small(&bucket)), id(0), 0).await;
        log.upload(&partition).await;
        let request = ExpireRequest {
            log_start_offset: 105,
            ..KEEP
        };
        partition.expire(5000, request).await.unwrap();
        partition.expire(5000, request).await.unwrap();
        assert_eq!(objects(&bucket).await.0, 12);
        let request = ExpireRequest {
            without_grace: true,
            ..request
        };
        partition.expire(5000, request).await.unwrap();
        assert_eq!(objects(&bucket).await.0, 6);
        assert!(partition.view().manifest().pending_deletes.is_empty());
    }
}

// The limit exists because every manifest lists the pending deletes.
#[tokio::test]
async fn expiry_pauses_at_the_limit_of_pending_deletes() {
    let (_, bucket) = faulty();
    let log = Log::regular(10, 2);
    let mut options = small(&bucket);
    options.delete_grace_ms = 1000;
    options.max_pending_deletes = 3;
    let partition = lead(&tier(options), id(0), 0).await;
    log.upload(&partition).await;
    let at = |log_start_offset| ExpireRequest {
        log_start_offset,
        ..KEEP
    };
    let expire = async |request, now_ms| {
        let expired = partition.expire(now_ms, request).await.unwrap();
        let base = partition.view().base_offset();
        (expired.segments, expired.has_more, base)
    };
    assert_eq!(expire(at(105), 0).await, (3, true, Some(60)));
    assert_eq!(partition.view().log_start_offset(), 105);
    assert_eq!(expire(at(105), 999).await, (0, true, Some(60)));
    assert_reads(&partition, &log, 105, 10_000, true).await;
    assert_eq!(expire(at(105), 1000).await, (2, false, Some(100)));
    // The limit does not apply once the log start offset is past all tiered records.
    assert_eq!(expire(at(log.next), 1001).await, (5, false, None));
}

#[tokio::test]
async fn uploads_continue_after_all_segments_expire() {
    let (_, bucket) = faulty();
    let log = Log::regular(6, 2);
    let partition = lead(&tier(small(&bucket)), id(0), 0).await;
    for at in 0..5 {
        partition
            .upload(Arc::new(log.source(at)), log.next, 0)
            .await
            .unwrap();
    }
    let all = ExpireRequest {
        retention_ms: 0,
        ..KEEP
    };
    let expired = partition.expire(1 << 40, all).await.unwrap();
    assert_eq!((expired.log_start_offset, expired.segments), (100, 5));
    assert_eq!(partition.highest_offset(), None);
    // Segments below the log start are not uploaded again.
    let old = partition.upload(Arc::new(log.source(4)), log.next, 0).await;
    assert!(matches!(old, Err(TieringError::Overlap { .. })));
    partition
        .upload(Arc::new(log.source(5)), log.next, 0)
        .await
        .unwrap();
    assert_eq!(partition.view().base_offset(), Some(100));
}

#[tokio::test]
async fn k23_old_manifests_are_pruned_after_their_grace() {
    let (_, bucket) = faulty();
    let log = Log::regular(60, 1);
    let mut options = small(&bucket);
    options.keep_manifests = 5;
    let partition = lead(&tier(options), id(0), 0).await;
    let hour = 3_600_000;
    for at in 0..30 {
        partition
            .upload(Arc::new(log.source(at)), log.next, 0)
            .await
            .unwrap();
    }
    assert_eq!(objects(&bucket).await.1, 30);
    partition
        .upload(Arc::new(log.source(30)), log.next, hour)
        .await
        .unwrap();
    let (_, manifests) = objects(&bucket).await;
    assert!(manifests <= 7, "{manifests}");
    // A new process still sees all segments.
    let again = lead(&tier(small(&bucket)), id(0), 0).await;
    assert_eq!(again.view().segment_count(), 31);
}

/// An operation on a partition.
#[derive(Debug, Clone, Copy)]
enum Step {
    Upload,
    DeleteTo(u8),
    KeepBytes(u8),
    KeepTime(u8),
    Reopen,
    Read(u8),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => Just(Step::Upload),
        1 => any::<u8>().prop_map(Step::DeleteTo),
        1 => any::<u8>().prop_map(Step::KeepBytes),
        1 => any::<u8>().prop_map(Step::KeepTime),
        1 => Just(Step::Reopen),
        3 => any::<u8>().prop_map(Step::Read),
    ]
}

/// The expected state of a partition: its tiered segments and log start offset.
struct Model {
    log: Log,
    first: usize,
    uploaded: usize,
    log_start: i64,
}

impl Model {
    fn new() -> Self {
        Self {
            log: Log::regular(40, 2),
            first: 0,
            uploaded: 0,
            log_start: 0,
        }
    }

    fn held(&self) -> std::ops::Range<usize> {
        self.first..self.uploaded
    }

    fn end(&self) -> i64 {
        if self.held().is_empty() {
            self.log_start
        } else {
            self.log.source(self.uploaded - 1).next
        }
    }

    fn drop_while(&mut self, mut gone: impl FnMut(&Self, usize) -> bool) {
        while self.first < self.uploaded && gone(self, self.first) {
            self.log_start = self.log_start.max(self.log.source(self.first).next);
            self.first += 1;
        }
    }

    fn expire(&mut self, request: &ExpireRequest, now_ms: i64) {
        self.log_start = self.log_start.max(request.log_start_offset);
        let size = |at: usize, model: &Self| model.log.source(at).bytes.len() as i64;
        let total: i64 = self.held().map(|at| size(at, self)).sum();
        let mut excess = if request.retention_bytes < 0 {
            0
        } else {
            (total - request.retention_bytes).max(0)
        };
        let request = *request;
        self.drop_while(|model, at| {
            let source = model.log.source(at);
            let newest = model.log.segments[at]
                .iter()
                .map(|b| b.header().max_timestamp)
                .max();
            let old = request.retention_ms >= 0 && newest.unwrap() <= now_ms - request.retention_ms;
            let gone = source.next <= model.log_start || old || excess >= size(at, model);
            if gone {
                excess = (excess - size(at, model)).max(0);
            }
            gone
        });
    }

    async fn check(&self, partition: &RemotePartition) {
        let view = partition.view();
        assert_eq!(view.segment_count() as usize, self.held().len());
        assert_eq!(view.log_start_offset(), self.log_start);
        assert_eq!(view.end_offset().unwrap_or(self.log_start), self.end());
        let bytes: usize = self.held().map(|at| self.log.source(at).bytes.len()).sum();
        assert_eq!(view.size_in_bytes() as usize, bytes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]

    #[test]
    fn random_operations_match_the_model(steps in prop::collection::vec(step(), 1..60)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(run(steps));
    }
}

async fn run(steps: Vec<Step>) {
    let (_, bucket) = faulty();
    let mut model = Model::new();
    let mut options = small(&bucket);
    options.delete_grace_ms = 50;
    let mut epoch = 0;
    let mut partition = lead(&tier(options.clone()), id(0), epoch).await;
    for (now, step) in steps.into_iter().enumerate() {
        let now_ms = 10_000 + now as i64 * 10;
        let request = match step {
            Step::Upload if model.uploaded < 40 => {
                let source = Arc::new(model.log.source(model.uploaded));
                let below = source.next <= model.log_start;
                let uploaded = partition
                    .upload(source.clone(), model.log.next, now_ms)
                    .await;
                if model.held().is_empty() && below {
                    assert!(matches!(uploaded, Err(TieringError::Overlap { .. })));
                    model.first = model.uploaded + 1;
                } else {
                    uploaded.unwrap();
                    model.log_start = if model.held().is_empty() {
                        model.log_start.max(source.base)
                    } else {
                        model.log_start
                    };
                }
                model.uploaded += 1;
                model.check(&partition).await;
                continue;
            }
            Step::Upload => continue,
            Step::Reopen => {
                epoch += 1;
                partition = lead(&tier(options.clone()), id(0), epoch).await;
                model.check(&partition).await;
                continue;
            }
            Step::Read(at) => {
                let span = model.end() - model.log_start;
                if span > 0 {
                    let offset = model.log_start + i64::from(at) % span;
                    let mut held = model.log.clone();
                    held.segments.truncate(model.uploaded);
                    assert_reads(&partition, &held, offset, 3000, true).await;
                }
                continue;
            }
            // The log start offset is never above the end of the log.
            Step::DeleteTo(to) => ExpireRequest {
                log_start_offset: (i64::from(to) * 4).min(model.end()),
                ..KEEP
            },
            Step::KeepBytes(bytes) => ExpireRequest {
                retention_bytes: i64::from(bytes) * 100,
                ..KEEP
            },
            Step::KeepTime(ms) => ExpireRequest {
                retention_ms: now_ms - i64::from(ms) * 30,
                ..KEEP
            },
        };
        model.expire(&request, now_ms);
        let expired = partition.expire(now_ms, request).await.unwrap();
        assert_eq!(expired.log_start_offset, model.log_start);
        model.check(&partition).await;
    }
    // In the end, exactly the expired objects are deleted.
    partition.expire(1 << 40, KEEP).await.unwrap();
    let lists = partition.view().manifest().sealed.len();
    let segments = model.held().len();
    let (objects, _) = objects(&bucket).await;
    assert_eq!(objects, lists + segments);
}
