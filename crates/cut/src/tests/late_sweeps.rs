//! Tests of a sweep that stalls while the cuts change.

use std::pin::pin;

use strandline_bucket::testing::{Fault, On, faulty};
use uuid::Uuid;

use super::{DAY_MS, TOPIC, advance, content, cut_store};
use crate::{Cut, CutStore, KeptCuts};

/// Commits `count` cuts after `previous`, and returns them.
async fn cuts(cut_store: &CutStore, previous: &Cut, count: usize) -> Vec<Cut> {
    let mut all = Vec::new();
    for _ in 0..count {
        all.push(advance(cut_store, all.last().unwrap_or(previous)).await);
    }
    all
}

async fn assert_whole(cut_store: &CutStore, cut: &Cut) {
    cut_store.get(&cut.metadata).await.unwrap();
    let end = cut.log(TOPIC, 0).unwrap().end_offset as u8;
    assert_eq!(content(cut_store, cut, 0).await, Vec::from_iter(0..end));
}

// H-4
#[tokio::test(start_paused = true)]
async fn a_stalled_sweep_spares_the_cuts_that_were_made_or_kept_since() {
    for stall in [
        None,
        Some((On::Get, "cuts")),
        Some((On::Delete, "")),
        Some((On::List, "objects")),
        Some((On::List, "kept")),
    ] {
        let (store, bucket) = faulty();
        let cut_store = CutStore::new(bucket, "cluster");
        let old = cuts(&cut_store, &Cut::default(), 10).await;
        let mut sweep = pin!(cut_store.sweep(&old[9], i64::MAX));
        // The sweep stalls before the retry of this request, or else before its first request.
        if let Some((on, key)) = stall {
            store.plan(on, key, [Some(Fault::SlowDown)]);
            while !store.all_faults_injected() {
                assert!(futures::poll!(&mut sweep).is_pending());
                tokio::task::yield_now().await;
            }
        }
        KeptCuts(&cut_store).add(&old[9]).await.unwrap();
        let new = cuts(&cut_store, &old[9], 20).await;
        assert!(sweep.await.unwrap().is_empty());
        assert!(cut_store.get(&old[0].metadata).await.is_err());
        assert_eq!(cut_store.numbers().await.unwrap(), Vec::from_iter(9..=30));
        for cut in old[8..].iter().chain(&new) {
            assert_whole(&cut_store, cut).await;
        }
    }
}

#[tokio::test]
async fn a_late_sweep_spares_a_rebuild_from_an_older_cut() {
    let cut_store = cut_store();
    let old = cuts(&cut_store, &Cut::default(), 10).await;
    let rebuilt = Cut {
        number: 11,
        bucket_id: Uuid::from_u128(1),
        ..old[1].clone()
    };
    cut_store.commit(&rebuilt).await.unwrap();
    cut_store.sweep(&old[9], i64::MAX).await.unwrap();
    assert_whole(&cut_store, &rebuilt).await;
}

#[tokio::test]
async fn a_late_sweep_spares_the_index_of_a_new_topic_although_its_clock_is_ahead() {
    let cut_store = cut_store();
    let mut empty = Cut {
        taken_ms: cut_store.bucket.clock().now_ms() + DAY_MS,
        ..Cut::default()
    };
    for number in 1..=2 {
        empty.number = number;
        cut_store.commit(&empty).await.unwrap();
    }
    let next = advance(&cut_store, &empty).await;
    cut_store.sweep(&empty, i64::MAX).await.unwrap();
    let index = cut_store.index_key(&next.topics[&TOPIC].name, TOPIC);
    cut_store.bucket.get(&index).await.unwrap();
}
