//! Tests of kept cuts, erasure, and a cluster's signs of life.

use std::collections::HashSet;

use bytes::Bytes;
use strandline_tiering::LastRun;
use strandline_types::BrokerId;

use super::{TOPIC, advance, content, cut_store};
use crate::{
    BrokerRun, Cut, CutLog, Heartbeat, KeptCuts, Liveness, LivenessCheck, Update, Voters, Writer,
};

const BEAT: Heartbeat = Heartbeat {
    timeout_ms: 600_000,
    cut: 1,
    confirmed_ms: 2,
    writer: Some(Writer {
        number: 9,
        broker_id: 3,
        broker_epoch: 4,
        generation: 5,
        place: 6,
    }),
};

// H-4
#[tokio::test]
async fn a_kept_cut_keeps_its_objects_until_it_is_removed() {
    let cut_store = cut_store();
    let kept = KeptCuts(&cut_store);
    let better = advance(&cut_store, &Cut::default()).await;
    kept.add(&better).await.unwrap();
    let mut cut = Cut {
        number: better.number,
        ..Cut::default()
    };
    for _ in 0..3 {
        cut = advance(&cut_store, &cut).await;
    }
    cut_store.sweep(&cut, i64::MAX).await.unwrap();
    assert_eq!(cut_store.numbers().await.unwrap(), [3, 4]);
    assert_eq!(kept.numbers().await.unwrap(), [1]);
    assert_eq!(kept.read(1).await.unwrap(), better);
    assert_eq!(content(&cut_store, &better, 0).await, [0]);

    kept.remove(1).await.unwrap();
    cut_store.sweep(&cut, i64::MAX).await.unwrap();
    let left = cut_store.list_objects().await.unwrap();
    assert!(
        better
            .all_objects()
            .all(|object| !left.contains(&object.id))
    );
}

// H-4
#[tokio::test]
async fn a_cut_is_better_than_an_update_that_loses_its_records() {
    let cut_store = cut_store();
    let cut = advance(&cut_store, &advance(&cut_store, &Cut::default()).await).await;
    let is_better = |log_start_offset, end_offset, goes_back| {
        cut.log(TOPIC, 0).unwrap().is_better_than(&Update {
            joined_from: None,
            is_continued: false,
            log: CutLog {
                log_start_offset,
                end_offset,
                ..CutLog::default()
            },
            goes_back,
            must_erase: false,
        })
    };
    assert!(is_better(0, 1, false), "the log is shorter");
    assert!(is_better(0, 9, true), "the log has other records");
    assert!(!is_better(0, 2, false) && !is_better(2, 2, false));
}

#[tokio::test]
async fn an_object_marked_for_erasure_leaves_with_the_next_cut() {
    let cut_store = cut_store();
    let mut cut = advance(&cut_store, &Cut::default()).await;
    let shared = *cut.objects.keys().next().unwrap();
    cut.logs_mut().next().unwrap().pieces.clear();
    assert!(!cut.awaits_erasure());
    cut.mark_for_erasure(&HashSet::from([shared]));
    // The mark must survive a change of the cut coordinator.
    cut = Cut::decode("k", &cut.encode()).unwrap();
    assert!(cut.awaits_erasure());
    cut = advance(&cut_store, &cut).await;
    assert!(!cut.awaits_erasure() && !cut.objects.contains_key(&shared));
    assert_eq!(content(&cut_store, &cut, 1).await, [0, 1]);
}

#[tokio::test]
async fn a_heartbeat_is_readable_with_and_without_its_writer() {
    let cut_store = cut_store();
    for writer in [BEAT.writer, None] {
        let beat = Heartbeat { writer, ..BEAT };
        cut_store.beat(beat, &Voters::default()).await.unwrap();
        assert_eq!(cut_store.heartbeat().await.unwrap().unwrap().0, Some(beat));
    }
}

#[tokio::test]
async fn the_voters_follow_the_fields_that_earlier_releases_read() {
    let cut_store = cut_store();
    assert_eq!(cut_store.voters().await.unwrap(), Voters::default());
    let voters = Voters {
        members: vec![BrokerId(1), BrokerId(2)],
        removed: vec!["3@host:9093".parse().unwrap()],
    };
    cut_store.beat(BEAT, &voters).await.unwrap();
    let text = cut_store.bucket.get(&cut_store.key("heartbeat")).await;
    let sample = b" 9 voter=1 voter=2 removed=3@host:9093";
    assert!(text.unwrap().ends_with(sample));
    assert_eq!(cut_store.voters().await.unwrap(), voters);
    assert_eq!(cut_store.heartbeat().await.unwrap().unwrap().0, Some(BEAT));
}

// H-6
#[tokio::test]
async fn a_cluster_is_alive_if_its_heartbeat_advances_and_stopped_once_it_expires() {
    let cut_store = cut_store();
    cut_store.beat(BEAT, &Voters::default()).await.unwrap();
    let liveness_check = LivenessCheck::take(&cut_store, &[]).await.unwrap();
    assert_eq!(liveness_check.check().await.unwrap(), Liveness::Unknown);
    let next = Heartbeat {
        timeout_ms: 0,
        ..BEAT
    };
    cut_store.beat(next, &Voters::default()).await.unwrap();
    assert_eq!(
        liveness_check.check().await.unwrap(),
        Liveness::Alive(Some(next))
    );
    let liveness_check = LivenessCheck::take(&cut_store, &[]).await.unwrap();
    assert_eq!(liveness_check.decide().await.unwrap(), Liveness::Stopped);
}

// H-6
#[tokio::test]
async fn only_a_clean_stop_after_the_last_heartbeat_ends_the_wait() {
    let cut_store = cut_store();
    cut_store.beat(BEAT, &Voters::default()).await.unwrap();
    let beat_ms = cut_store.heartbeat().await.unwrap().unwrap().1;
    let take = async |has_ended, modified_ms| {
        let run = BrokerRun {
            key: "last-run".to_owned(),
            run: Some(LastRun {
                broker_epoch: 1,
                has_ended,
            }),
            modified_ms,
        };
        LivenessCheck::take(&cut_store, &[run]).await.unwrap()
    };
    let stopped = take(true, beat_ms).await;
    assert_eq!(stopped.check().await.unwrap(), Liveness::Stopped);
    for mut liveness_check in [take(true, beat_ms - 1).await, take(false, beat_ms).await] {
        cut_store
            .bucket
            .put("last-run", Bytes::from("1 ended"))
            .await
            .unwrap();
        assert_eq!(liveness_check.check().await.unwrap(), Liveness::Unknown);
        cut_store
            .bucket
            .put("last-run", Bytes::from("2"))
            .await
            .unwrap();
        assert_eq!(
            liveness_check.check().await.unwrap(),
            Liveness::Alive(Some(BEAT))
        );
        liveness_check.ignore_starts();
        assert_eq!(liveness_check.check().await.unwrap(), Liveness::Unknown);
    }
}
