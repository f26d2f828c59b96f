//! Tests of merging small segments. The model covers concurrent writers and faults.

use std::sync::Arc;

use strandline_tiering::{AbortedTransaction, MergeLimits, PartitionKeys};

use crate::support::{
    Log, Spec, assert_reads, bucket, expire_below, id, lead, merge_limits, small, tier,
};

#[tokio::test]
async fn r18_x2_merged_segment_has_the_records_and_indexes_of_its_parts() {
    let bucket = bucket("memory:");
    let leader = lead(&tier(small(&bucket)), id(0), 5).await;
    let log = Log::new(&[(1, 100), (1, 300), (4, 200)].map(|(epoch, time)| {
        vec![
            Spec {
                epoch,
                ..Spec::plain(5, 90, time)
            };
            2
        ]
    }));
    let aborted = AbortedTransaction {
        producer_id: 7,
        first_offset: 5,
        last_offset: 19,
        last_stable_offset: 20,
    };
    for at in 0..3 {
        let mut source = log.source(at);
        source.aborted.extend((at == 1).then_some(aborted));
        leader.upload(Arc::new(source), 30, 0).await.unwrap();
    }
    let follower = lead(&tier(small(&bucket)), id(0), 0).await;
    let state = leader.producers().state_at(30).await.unwrap();
    leader.merger().merge(merge_limits(3), 5, 0).await.unwrap();
    assert_eq!(leader.view().segment_count(), 1);
    // The parts stay readable during the grace period.
    assert_reads(&follower, &log, 0, 1, true).await;
    leader.expire(0, expire_below(0)).await.unwrap();
    let gone = follower.reader().read(20, 1, true).await.unwrap_err();
    let (key, last) = gone.missing_segment().unwrap();
    assert!(!leader.view().references(key, last));
    for offset in 0..30 {
        assert_eq!(assert_reads(&leader, &log, offset, 1 << 20, true).await, 30);
    }
    assert_eq!(leader.producers().state_at(30).await.unwrap(), state);
    assert_eq!(
        leader.reader().aborted_transactions(0, 10).await.unwrap().0,
        [aborted]
    );
    assert_eq!(
        leader
            .reader()
            .offset_for_timestamp(200, 0)
            .await
            .unwrap()
            .unwrap()
            .offset,
        10
    );
}

#[tokio::test]
async fn merge_respects_its_limits_and_never_repeats() {
    let leader = lead(&tier(small(&bucket("memory:"))), id(0), 0).await;
    Log::regular(3, 1).upload(&leader).await;
    let two = merge_limits(2);
    for (limits, segments) in [
        (merge_limits(4), 3),
        (MergeLimits { bytes: 500, ..two }, 3),
        (MergeLimits { span_ms: 99, ..two }, 3),
        (two, 2),
        (two, 2),
    ] {
        leader.merger().merge(limits, 0, 0).await.unwrap();
        assert_eq!(leader.view().segment_count(), segments, "{limits:?}");
    }
}

#[tokio::test]
async fn x2_fewer_segments_are_merged_if_the_time_span_is_short() {
    // Three segments are not worth a merge. An old segment must not make the newer ones merge early.
    for (first_ms, span_ms, segments) in [(9000, 200, 11), (9000, 400, 3), (0, 2000, 11)] {
        let mut options = small(&bucket("memory:"));
        options.seal_segments = 1000;
        let leader = lead(&tier(options), id(0), 0).await;
        let times = std::iter::once(first_ms).chain((9100..=10_000).step_by(100));
        let log = Log::new(&Vec::from_iter(
            times.map(|ms| vec![Spec::plain(10, 20, ms)]),
        ));
        let limits = MergeLimits {
            span_ms,
            ..merge_limits(24)
        };
        for at in 0..11 {
            let source = Arc::new(log.source(at));
            leader.upload(source, log.next, 0).await.unwrap();
            leader.merger().merge(limits, 0, 0).await.unwrap();
        }
        assert_eq!(leader.view().segment_count(), segments);
        for offset in (0..log.next).step_by(10) {
            assert_reads(&leader, &log, offset, 1 << 20, true).await;
        }
    }
}

#[tokio::test]
async fn damaged_segment_is_not_merged() {
    let bucket = bucket("memory:");
    let leader = lead(&tier(small(&bucket)), id(0), 0).await;
    Log::regular(2, 1).upload(&leader).await;
    let keys = PartitionKeys::new("cluster", id(0).topic_id, 0).unwrap();
    let key = keys.segment(&leader.view().manifest().inline[0].name());
    let mut bytes = bucket.get(&key).await.unwrap().to_vec();
    // The batch's own checksum does not cover its leader epoch.
    bytes[15] ^= 1;
    bucket.put(&key, bytes::Bytes::from(bytes)).await.unwrap();
    assert!(
        leader
            .merger()
            .merge(merge_limits(2), 0, 0)
            .await
            .unwrap_err()
            .is_corruption()
    );
    assert_eq!(leader.view().segment_count(), 2);
}
