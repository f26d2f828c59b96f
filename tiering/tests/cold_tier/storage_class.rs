//! Tests of moving old objects to another storage class.

use strandline_bucket::Op;

use crate::support::{Log, Spec, bucket, id, lead, small, tier};

#[tokio::test]
async fn large_objects_move_once_when_they_are_old_enough() {
    let bucket = bucket("memory:");
    // Segment n is uploaded at about n seconds.
    let log = Log::new(
        &[200_000, 10, 200_000, 200_000, 200_000].map(|bytes| vec![Spec::plain(1, bytes, 0)]),
    );
    let first = lead(&tier(small(&bucket)), id(0), 0).await;
    for at in 0..5 {
        first
            .upload(std::sync::Arc::new(log.source(at)), 5, at as i64 * 1000)
            .await
            .unwrap();
    }
    // Each step has a new leader. It sends one request per object and one for the manifest.
    let steps = [
        ("STANDARD_IA", 99, 0),
        ("STANDARD_IA", 2100, 3),
        ("STANDARD_IA", 2100, 0),
        ("STANDARD_IA", 9000, 3),
        ("GLACIER_IR", 9000, 5),
    ];
    for (epoch, (class, now_ms, requests)) in (1..).zip(steps) {
        let leader = lead(&tier(small(&bucket)), id(0), epoch).await;
        let before = bucket.metrics().requests(Op::Put, "ok");
        assert!(
            !leader
                .storage_classes()
                .move_to_class(class, 100, epoch, now_ms)
                .await
                .unwrap()
        );
        assert_eq!(
            bucket.metrics().requests(Op::Put, "ok") - before,
            requests,
            "step {epoch}"
        );
    }
}
