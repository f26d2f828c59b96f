//! Tests that upload ranges of a real local log and read them back.

use std::sync::Arc;

use strandline_log::{LogConfig, LogDir, LogDirOptions, TailBudget};
use strandline_records::{
    BatchBuilder, CheckDepth, Compression, TargetCompression, ValidateOptions, validate_produce,
};
use strandline_tiering::{JoinedRange, SegmentSource};
use strandline_types::{BrokerId, TimestampType, TopicName, TopicPartition};

use crate::support::{Spec, batch, id, lead, small, stores, tier};

#[tokio::test]
async fn r2_uploaded_ranges_read_back_unchanged() {
    let dir = tempfile::tempdir().unwrap();
    let tail = TailBudget::new(1 << 20);
    let logs = LogDir::open(dir.path(), LogDirOptions::new("cluster", BrokerId(1), tail)).unwrap();
    let config = LogConfig {
        segment_bytes: 4096,
        remote: true,
        ..LogConfig::default()
    };
    let name = TopicPartition::new(TopicName::new("flights").unwrap(), 0);
    let log = logs.create_log(name, id(0).topic_id, config).unwrap();
    let mut expected = Vec::new();
    for i in 0..60 {
        let compression = if i % 2 == 0 {
            Compression::None
        } else {
            Compression::Zstd
        };
        let spec = Spec {
            compression,
            ..Spec::plain(7, 60, i * 10)
        };
        let appended = log
            .appender()
            .append_as_leader(batch(0, spec), 3, i)
            .unwrap();
        let mut stored = batch(0, spec);
        stored.set_offset_and_epoch(appended.base_offset, 3);
        expected.push(stored);
    }
    let end = log.log_end_offset();
    while log.written_end_offset() < end {
        tokio::task::yield_now().await;
    }
    for (bucket, _dir) in stores() {
        let partition = lead(&tier(small(&bucket)), id(0), 3).await;
        // Use ranges that end inside local segments. This happens after a leader change, because
        // replicas have different segment boundaries.
        let mut from = 0;
        let mut ranges = 0;
        while from < end {
            let limit = (from + 7 * (1 + ranges % 9)).min(end);
            let range = strandline_log::LogRange::of(&log, from, limit)
                .unwrap()
                .unwrap();
            from = range.next_offset;
            ranges += 1;
            partition.upload(Arc::new(range), limit, 0).await.unwrap();
        }
        assert!(ranges > 10 && log.segments().count() > 3);
        assert_eq!(partition.highest_offset(), Some(end - 1));
        assert!(
            strandline_log::LogRange::of(&log, end, end)
                .unwrap()
                .is_none()
        );
        let mut offset = 0;
        let mut got = Vec::new();
        while offset < end {
            let read = partition.reader().read(offset, 1500, true).await.unwrap();
            got.extend(read.parts.concat());
            offset = read.end_offset;
        }
        let all: Vec<u8> = expected.iter().flat_map(|batch| batch.to_bytes()).collect();
        assert!(got == all, "{} bytes of {}", got.len(), all.len());
        assert_eq!(partition.view().epoch_for_offset(5), Some(3));
        let (snapshot, _) = partition.producers().state_at(end).await.unwrap().unwrap();
        assert!(!snapshot.is_empty());
    }
    logs.close().unwrap();
}

// S-4, S-8
#[test]
fn a_joined_range_reads_like_its_segments() {
    let dir = tempfile::tempdir().unwrap();
    let tail = TailBudget::new(1 << 20);
    let logs = LogDir::open(dir.path(), LogDirOptions::new("cluster", BrokerId(1), tail)).unwrap();
    let config = LogConfig {
        segment_bytes: 300,
        remote: true,
        ..LogConfig::default()
    };
    let name = TopicPartition::new(TopicName::new("flights").unwrap(), 0);
    let log = logs.create_log(name, id(0).topic_id, config).unwrap();
    let mut batches = Vec::new();
    for at in 0..12 {
        let mut stored = batch(0, Spec::plain(1, 20, at));
        let epoch = at as i32 / 5;
        let appender = log.appender();
        appender.append_as_leader(stored.clone(), epoch, 0).unwrap();
        stored.set_offset_and_epoch(at, epoch);
        batches.push(stored.to_bytes());
    }
    while log.written_end_offset() < 12 {
        std::thread::yield_now();
    }
    assert!(log.segments().count() > 3);
    let range = JoinedRange::of(&log, 1, 12, true).unwrap().unwrap();
    let expected = batches[1..].concat();
    assert_eq!(range.size_in_bytes(), expected.len() as u64);
    for start in (0..expected.len()).step_by(7) {
        for end in (start..=expected.len()).rev().step_by(31) {
            let mut read = vec![0; end - start];
            range.read_at(start as u64, &mut read).unwrap();
            assert_eq!(read, expected[start..end]);
        }
    }
    let epochs = range.leader_epochs().into_iter();
    let epochs = Vec::from_iter(epochs.map(|start| (start.epoch, start.start_offset)));
    assert_eq!(epochs, [(0, 1), (1, 5), (2, 10)]);
    let sealed = JoinedRange::of(&log, 1, 12, false).unwrap().unwrap();
    assert_eq!(sealed.next_offset(), log.segments().active_base_offset());
    assert!(sealed.ends_segment() && !range.ends_segment());
    logs.close().unwrap();
}

// S-9
#[test]
fn a_range_knows_its_lateness_only_if_this_leader_has_validated_all_its_batches() {
    let dir = tempfile::tempdir().unwrap();
    let tail = TailBudget::new(1 << 20);
    let logs = LogDir::open(dir.path(), LogDirOptions::new("cluster", BrokerId(1), tail)).unwrap();
    let name = TopicPartition::new(TopicName::new("flights").unwrap(), 0);
    let log = logs
        .create_log(name, id(0).topic_id, LogConfig::default())
        .unwrap();
    let unchecked = |base_offset, epoch| {
        let builder = BatchBuilder::new(Compression::Lz4, TimestampType::CreateTime, base_offset);
        let mut builder = builder.with_leader_epoch(epoch);
        for time in [100, 93] {
            builder.append(time, None, None, &[]).unwrap();
        }
        builder.build().unwrap()
    };
    let options = ValidateOptions {
        max_message_bytes: 1 << 20,
        compacted: false,
        timestamp_type: TimestampType::CreateTime,
        before_max_ms: i64::MAX,
        after_max_ms: i64::MAX,
        compression: TargetCompression::Producer,
        max_decompressed_bytes: 1 << 20,
        check: CheckDepth::Full,
        allow_control: false,
    };
    let checked = || validate_produce(unchecked(0, 0).to_bytes(), &options, 0).unwrap();
    let lateness = |from, limit| {
        while log.written_end_offset() < limit {
            std::thread::yield_now();
        }
        let range = JoinedRange::of(&log, from, limit, true).unwrap();
        range.unwrap().max_lateness_ms()
    };
    for batch in [checked(), unchecked(0, 0), checked(), checked()] {
        log.appender().append_as_leader(batch, 1, 0).unwrap();
    }
    assert_eq!(
        [lateness(0, 8), lateness(2, 8), lateness(4, 8)],
        [None, None, Some(7)]
    );
    log.truncator().truncate_to(6).unwrap();
    log.appender()
        .append_as_follower(unchecked(6, 2), 0)
        .unwrap();
    assert_eq!([lateness(4, 8), lateness(6, 8)], [None, None]);
    logs.close().unwrap();
}
