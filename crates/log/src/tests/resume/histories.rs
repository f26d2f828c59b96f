//! Compares a start from resume points with a full read of a copy, over random histories (L-28).

use proptest::prelude::*;

use super::*;
use crate::index::{IndexEntry, decode_all};
use crate::tests::batches::marker_batch;
use crate::time_index::TimeEntry;

#[derive(Debug, Clone)]
enum Step {
    /// Producer 0 has no id, 1 is idempotent, and the others are transactional.
    Append {
        producer: i64,
        count: i32,
        size: usize,
        timestamp: i64,
    },
    End {
        producer: i64,
        is_abort: bool,
    },
    NewEpoch,
    Roll,
    Flush,
    /// Raises the high watermark to this percentage of the log.
    Commit(i64),
    /// Keeps this percentage of the log.
    Truncate(i64),
    Save,
    /// Leaves this many bytes of an unfinished write.
    Kill(usize),
    Stop,
}

fn step() -> impl Strategy<Value = Step> {
    let append = (0..4_i64, 1..4, 1..300_usize, 900..1100_i64);
    prop_oneof![
        24 => append.prop_map(|(producer, count, size, timestamp)| Step::Append { producer, count, size, timestamp }),
        8 => (2..4_i64, any::<bool>()).prop_map(|(producer, is_abort)| Step::End { producer, is_abort }),
        2 => Just(Step::NewEpoch),
        1 => Just(Step::Roll),
        1 => Just(Step::Flush),
        2 => (0..=100_i64).prop_map(Step::Commit),
        2 => (50..100_i64).prop_map(Step::Truncate),
        6 => Just(Step::Save),
        3 => prop_oneof![Just(0), 1..70_usize].prop_map(Step::Kill),
        1 => Just(Step::Stop),
    ]
}

/// Returns all that a start derives from the batches.
fn describe(log: &Log) -> Vec<String> {
    let mut lines = Vec::new();
    let mut producers: Vec<_> = log.producers().entries().into_iter().collect();
    producers.sort_by_key(|(id, _)| *id);
    for (id, entry) in producers {
        let mut batches = entry.batches().to_vec();
        // The snapshot of a stop or a roll has the producer's last timestamp in place of its last batch's.
        batches.iter_mut().for_each(|batch| batch.timestamp = 0);
        let epochs = (entry.epoch, entry.coordinator_epoch);
        let open = entry.current_txn_first_offset;
        let last = entry.last_timestamp;
        lines.push(format!("{id} {epochs:?} {open} {last} {batches:?}"));
    }
    let offsets = log.offsets();
    let aborted = log.aborts().aborted_transactions(0, Offset::MAX).unwrap();
    lines.push(format!("{offsets:?} {}", log.recovery_point()));
    lines.push(format!("{aborted:?} {:?}", log.epochs().history()));
    lines.push(format!("{:?}", log.producers().open_transactions()));
    for segment in log.local.lock_state().segments().iter() {
        let times = [segment.max_timestamp, segment.first_timestamp];
        let sizes = [segment.size, segment.bytes_since_index_entry];
        let max_at = segment.offset_of_max_timestamp;
        lines.push(format!("{times:?} {sizes:?} {max_at}"));
        for kind in [SegmentFile::OffsetIndex, SegmentFile::TransactionIndex] {
            lines.push(format!("{:?}", read(log, segment.base_offset, kind)));
        }
    }
    lines
}

fn read(log: &Log, base: Offset, kind: SegmentFile) -> Vec<u8> {
    fs::read(kind.path(&log.folder(), base)).unwrap_or_default()
}

/// A stop or a truncation adds a correct entry to a time index, which a full read drops.
fn compare_time_indexes(resumed: &Log, full: &Log) {
    for extent in full.local.extents() {
        let entries = |log| read(log, extent.base, SegmentFile::TimeIndex);
        let own = entries(resumed);
        let own_entries: Vec<TimeEntry> = decode_all(&own).unwrap();
        assert!(crate::time_index::is_sane(&own_entries, u64::MAX));
        for entry in entries(full).chunks(TimeEntry::BYTES) {
            assert!(own_entries.contains(&TimeEntry::decode(entry)));
        }
    }
}

fn kill_and_compare(broker: Broker, torn_bytes: usize, after_stop: bool) -> Broker {
    broker.settle();
    broker.dir.checkpoint().unwrap();
    let log = &broker.logs[0];
    let end = log.log_end_offset();
    let active = SegmentFile::Log.path(&log.folder(), log.segments().active_base_offset());
    let other = TempDir::new().unwrap();
    let (resumed, _) = broker.restart_after(|root| {
        if torn_bytes > 0 {
            let mut batch = BatchSpec::default().build();
            batch.set_offset_and_epoch(end, 0);
            let whole = [batch.head(), &batch.body()[..]].concat();
            edit(&active, |bytes| bytes.extend(&whole[..torn_bytes]));
        }
        copy(root, other.path());
    });
    let full = Broker::open(other.path(), &resumed.config);
    let logs = [&resumed.logs[0], &full.logs[0]];
    assert_eq!(logs[0].log_end_offset(), end);
    if after_stop {
        // A snapshot lacks the ended transactions whose markers are above the high watermark.
        for log in logs {
            log.set_high_watermark(end);
        }
    }
    assert_eq!(describe(logs[0]), describe(logs[1]));
    compare_time_indexes(logs[0], logs[1]);
    resumed
}

fn run(steps: &[Step]) {
    let root = TempDir::new().unwrap();
    let config = LogConfig {
        segment_bytes: 12_000,
        index_interval_bytes: 300,
        ..LogConfig::default()
    };
    let mut broker = Broker::open(root.path(), &config).add_logs(1);
    let mut epoch = 0;
    let mut after_stop = false;
    for step in steps {
        let log = &broker.logs[0];
        let append = |batch| log.appender().append_as_leader(batch, epoch, 0).unwrap();
        match *step {
            Step::Append {
                producer,
                count,
                size,
                timestamp,
            } => {
                let known = log.producers().entries().get(&producer).copied();
                let sequence = known.map_or(0, |entry| entry.last_sequence() + 1);
                let spec = BatchSpec {
                    count,
                    size,
                    timestamp: timestamp + log.log_end_offset(),
                    producer: (producer > 0).then_some((producer, 0, sequence)),
                    transactional: producer > 1,
                };
                append(spec.build());
            }
            Step::End { producer, is_abort } => {
                append(marker_batch(producer, 0, is_abort, epoch));
            }
            Step::NewEpoch => epoch += 1,
            Step::Roll => drop(log.appender().roll(0).unwrap()),
            Step::Flush => log.flusher().flush_appended().unwrap(),
            Step::Commit(percent) => {
                log.set_high_watermark(log.log_end_offset() * percent / 100);
            }
            Step::Truncate(percent) => {
                let end = log.log_end_offset() * percent / 100;
                log.truncator().truncate_to(end).unwrap();
            }
            Step::Save => drop(broker.save(0)),
            Step::Kill(torn_bytes) => broker = kill_and_compare(broker, torn_bytes, after_stop),
            Step::Stop => {
                broker.dir.close().unwrap();
                broker = broker.restart().0;
                after_stop = true;
            }
        }
    }
    kill_and_compare(broker, 0, after_stop);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_resumed_start_finds_what_a_full_read_finds(steps in prop::collection::vec(step(), 1..150)) {
        run(&steps);
    }
}
