//! Tests of the format, the layout of a rebuilt partition, and the life cycle of the cuts.

mod day;
mod history;
mod late_sweeps;

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, BucketOptions};
use strandline_env::Background;
use strandline_tiering::{FindingKind, Findings};
use strandline_types::{Retention, TopicId, TopicName};
use uuid::Uuid;

use crate::{
    ChainRange, Content, Cut, CutError, CutLog, CutStore, CutTopic, Layout, ObjectId, Packer,
    Piece, verify_cuts,
};

const TOPIC: TopicId = TopicId(Uuid::from_u128(7));
const DAY_MS: i64 = 86_400_000;

fn cut_store() -> CutStore {
    let bucket = Bucket::open(
        "memory:",
        BucketOptions::default(),
        &mut Registry::default(),
    );
    CutStore::new(bucket.unwrap(), "cluster")
}

/// Commits a cut that adds one piece to each of two partitions. Offset n holds the byte n.
async fn advance(cut_store: &CutStore, previous: &Cut) -> Cut {
    let mut cut = previous.clone();
    cut.number += 1;
    cut.taken_ms = cut.taken_ms.max(cut_store.bucket.clock().now_ms());
    let background = Background::default();
    let mut packer = Packer::new(cut_store, cut.number, &background);
    let topic = cut.topics.entry(TOPIC).or_insert_with(|| CutTopic {
        name: TopicName::new("t").unwrap(),
        partitions: vec![CutLog::default(); 2],
    });
    for log in &mut topic.partitions {
        let at = log.end_offset;
        log.push(packer.add(vec![at as u8].into(), at..at + 1).await.unwrap());
        log.end_offset += 1;
    }
    let written = packer.finish().await.unwrap();
    cut.objects
        .extend(written.iter().map(|object| (object.id, *object)));
    let id = ObjectId {
        cut: cut.number,
        random: 0,
    };
    cut.metadata = cut_store
        .put(id, vec![Bytes::from_static(b"image")])
        .await
        .unwrap();
    cut_store
        .repack(&mut cut, &mut HashSet::new(), &background)
        .await
        .unwrap();
    cut_store.index_topics(previous, &cut).await.unwrap();
    cut_store.commit(&cut).await.unwrap();
    cut
}

async fn content(cut_store: &CutStore, cut: &Cut, index: i32) -> Vec<u8> {
    let mut all = Vec::new();
    for piece in &cut.log(TOPIC, index).unwrap().pieces {
        let object = cut_store.get(&cut.objects[&piece.object]).await.unwrap();
        all.extend(&object[piece.position as usize..][..piece.bytes as usize]);
    }
    all
}

fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.truncate(bytes.len() - 4);
    bytes.extend(crc32c::crc32c(&bytes).to_be_bytes());
    bytes
}

#[tokio::test]
async fn a_cut_survives_encoding_and_any_damage_is_detected() {
    let cut_store = cut_store();
    let mut cut = advance(&cut_store, &advance(&cut_store, &Cut::default()).await).await;
    cut.retention = Retention { ms: -1, bytes: 9 };
    cut.logs_mut().for_each(|log| log.stale_since_ms = Some(5));
    assert_eq!(cut.encode()[8..12], [0, 2, 0, 1]);
    let log = cut.logs_mut().last().unwrap();
    log.leader_epoch = Some(7);
    log.is_final = true;
    log.complete_ms = Some(9);
    let bytes = cut.encode().to_vec();
    assert_eq!(Cut::decode("k", &bytes).unwrap(), cut);
    for at in 0..bytes.len() {
        assert!(Cut::decode("k", &bytes[..at]).unwrap_err().is_loss());
        let mut changed = bytes.clone();
        changed[at] ^= 0x55;
        assert!(Cut::decode("k", &changed).unwrap_err().is_loss());
        let _ = Cut::decode("k", &with_checksum(changed));
    }
    let mut newer = [&bytes[..], b"field"].concat();
    newer[9] = 3;
    assert_eq!(
        Cut::decode("k", &with_checksum(newer.clone())).unwrap(),
        cut
    );
    newer[11] = 3;
    let error = Cut::decode("k", &with_checksum(newer)).unwrap_err();
    assert!(matches!(error, CutError::Newer { version: 3, .. }));
}

#[test]
fn the_first_format_stays_readable() {
    let cut = Cut::decode(
        "seed",
        include_bytes!("../../../fuzz/seeds/recovery_cut/version-1"),
    )
    .unwrap();
    assert!(
        cut.topics
            .values()
            .any(|topic| topic.partitions.iter().any(|log| !log.pieces.is_empty()))
    );
}

#[test]
fn the_second_format_stays_readable() {
    let sample = include_bytes!("../../../fuzz/seeds/recovery_cut/version-2");
    let cut = Cut::decode("seed", sample).unwrap();
    assert!(
        cut.logs()
            .all(|log| log.is_final_in(7) && log.complete_ms == Some(9))
    );
    assert_eq!(cut.encode(), &sample[..]);
}

#[tokio::test]
async fn repacking_and_sweeping_keep_the_cuts_small_and_every_remaining_one_complete() {
    let cut_store = cut_store();
    let mut cut = Cut::default();
    for _ in 0..100 {
        cut = advance(&cut_store, &cut).await;
        if cut.number % 7 == 0 {
            assert!(cut_store.sweep(&cut, i64::MAX).await.unwrap().is_empty());
            assert_eq!(
                cut_store.numbers().await.unwrap(),
                [cut.number - 1, cut.number]
            );
        }
        for number in cut_store.numbers().await.unwrap() {
            let kept = cut_store.read(number).await.unwrap();
            assert_eq!(
                content(&cut_store, &kept, 1).await,
                (0..number as u8).collect::<Vec<_>>()
            );
        }
        assert!(cut.log(TOPIC, 0).unwrap().pieces.len() <= 8);
    }
    assert!(cut_store.list_objects().await.unwrap().len() < 25);
    let before = cut_store.numbers().await.unwrap();
    cut_store.sweep(&cut, 0).await.unwrap();
    assert_eq!(
        cut_store.numbers().await.unwrap(),
        before,
        "young cuts stay"
    );
}

#[tokio::test]
async fn deleted_records_leave_the_bucket_after_a_day() {
    let cut_store = cut_store();
    let mut cut = advance(&cut_store, &Cut::default()).await;
    let shared = *cut.objects.keys().next().unwrap();
    cut.logs_mut().next().unwrap().pieces.clear();
    cut = advance(&cut_store, &cut).await;
    assert!(cut.objects.contains_key(&shared));
    cut.taken_ms += 2 * DAY_MS;
    cut = advance(&cut_store, &advance(&cut_store, &cut).await).await;
    cut_store.sweep(&cut, i64::MAX).await.unwrap();
    assert!(!cut_store.list_objects().await.unwrap().contains(&shared));
    assert_eq!(content(&cut_store, &cut, 1).await, [0, 1, 2, 3]);
}

#[tokio::test]
async fn a_stale_writer_cannot_commit_even_under_a_swept_number() {
    let cut_store = cut_store();
    let mut cut = Cut::default();
    for _ in 0..5 {
        cut = advance(&cut_store, &cut).await;
    }
    cut_store.sweep(&cut, i64::MAX).await.unwrap();
    for number in [2, 5] {
        let stale = Cut {
            number,
            ..Cut::default()
        };
        assert!(matches!(
            cut_store.commit(&stale).await,
            Err(CutError::Outpaced(_))
        ));
    }
    cut_store.sweep(&cut, i64::MAX).await.unwrap();
    assert_eq!(cut_store.numbers().await.unwrap(), [4, 5]);
    assert_eq!(content(&cut_store, &cut, 0).await, [0, 1, 2, 3, 4]);
}

#[tokio::test]
async fn higher_numbers_do_not_stand_for_a_later_cut_of_another_copy() {
    let cut_store = cut_store();
    let first = advance(&cut_store, &Cut::default()).await;
    let mut cut = first.clone();
    for _ in 0..4 {
        cut = advance(&cut_store, &cut).await;
    }
    cut_store.sweep(&cut, i64::MAX).await.unwrap();
    assert_eq!(cut_store.numbers().await.unwrap(), [4, 5]);
    assert!(cut_store.has_reached(1, first.taken_ms).await.unwrap());
    assert!(cut_store.has_reached(5, cut.taken_ms).await.unwrap());
    for number in [1, 5, 6] {
        let has_reached = cut_store.has_reached(number, cut.taken_ms + 1).await;
        assert!(!has_reached.unwrap(), "cut {number}");
    }
}

#[tokio::test]
async fn lost_objects_are_reported() {
    let cut_store = cut_store();
    let mut cut = advance(&cut_store, &advance(&cut_store, &Cut::default()).await).await;
    let ids: Vec<_> = cut.objects.keys().copied().collect();
    let bucket = Arc::clone(&cut_store.bucket);
    bucket
        .delete_many(&[cut_store.object_key(ids[0])])
        .await
        .unwrap();
    let other = Bytes::from_static(b"xy");
    bucket
        .put(&cut_store.object_key(ids[1]), other)
        .await
        .unwrap();
    let mut findings = Findings::default();
    verify_cuts(&bucket, &mut findings).await;
    let kinds: Vec<_> = findings.listed.iter().map(|finding| finding.kind).collect();
    assert_eq!(kinds, [FindingKind::Missing, FindingKind::Corrupt]);
    let missing = cut_store.sweep(&cut, 0).await.unwrap();
    assert_eq!(missing, HashSet::from([ids[0]]));
    let before = cut.clone();
    let mut lost = HashSet::new();
    cut.mark_for_erasure(&ids.iter().copied().collect());
    let errors = cut_store
        .repack(&mut cut, &mut lost, &Background::default())
        .await;
    assert_eq!((errors.unwrap().len(), lost.len()), (2, 2));
    assert!(cut.stale_since_ms().is_some());
    assert!(
        cut.logs()
            .zip(before.logs())
            .all(|(a, b)| a.pieces == b.pieces)
    );
}

#[test]
fn a_layout_uses_every_record_that_continues_the_log() {
    let piece = |base_offset: i64| Piece {
        object: ObjectId {
            cut: base_offset as u64,
            random: 0,
        },
        position: 0,
        bytes: 1,
        base_offset,
        next_offset: base_offset + 10,
    };
    let log = CutLog {
        content: Content::Untiered,
        log_start_offset: 5,
        tiered_end: 25,
        end_offset: 50,
        pieces: [20, 30, 40].map(piece).into(),
        ..CutLog::default()
    };
    let layout = |log: &CutLog, log_start_offset, end_offset, lost| {
        let chain = ChainRange {
            log_start_offset,
            end_offset,
            shared_epoch: None,
        };
        let layout = Layout::of(log, chain, |id| id.cut == lost);
        let missing: Vec<_> = layout
            .missing()
            .map(|range| (range.start, range.end))
            .collect();
        (
            (
                layout.log_start_offset,
                layout.local_start_offset,
                layout.end_offset,
            ),
            missing,
            layout.is_damaged,
        )
    };
    // The chain is as in the cut, further, and beyond the cut.
    assert_eq!(layout(&log, 0, Some(25), 0), ((5, 25, 50), vec![], false));
    assert_eq!(layout(&log, 9, Some(40), 30), ((9, 40, 50), vec![], false));
    assert_eq!(layout(&log, 0, Some(70), 40), ((5, 70, 70), vec![], false));
    // All segments have expired.
    assert_eq!(layout(&log, 70, None, 0), ((70, 70, 70), vec![], false));
    // An object is lost, the chain is too short, or the chain is lost.
    assert_eq!(
        layout(&log, 0, Some(25), 30),
        ((5, 25, 30), vec![(30, 50)], true)
    );
    assert_eq!(
        layout(&log, 0, Some(10), 0),
        ((5, 20, 50), vec![(10, 20)], true)
    );
    assert_eq!(
        layout(&log, 0, None, 0),
        ((20, 20, 50), vec![(5, 20)], true)
    );
    assert_eq!(
        layout(&log, 0, None, 20),
        ((50, 50, 50), vec![(5, 20), (20, 50)], true)
    );
    // The un-tiered records were not in the cut.
    let mut log = CutLog {
        pieces: Vec::new(),
        ..log
    };
    assert_eq!(
        layout(&log, 0, Some(25), 0),
        ((5, 25, 25), vec![(25, 50)], false)
    );
    log.tiered_end = 0;
    assert_eq!(
        layout(&log, 0, None, 0),
        ((50, 50, 50), vec![(5, 50)], false)
    );
}
