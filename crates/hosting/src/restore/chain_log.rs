//! Compares a partition's local log with the bucket and replaces a log that lacks tiered records.
//! The new log starts at the *tiered end*: the offset after the last record in the bucket.

use std::path::PathBuf;
use std::sync::Arc;

use strandline_cut::invariants;
use strandline_log::{Log, LogConfig, RemoteStart};
use strandline_metadata::PartitionImage;
use strandline_partition::ChainHandle;
use strandline_tiering::{RemotePartition, TieringError};
use strandline_types::{Offset, TopicId, TopicPartition};

use crate::disks::log_dirs::LogDirs;
use crate::partition::chain::Chain;
use crate::restore_state::error::RestoreError;
use crate::tier_state::lineage::{epochs_of, has_tiered_records};

/// The state that a log needs to start after a chain's records.
#[derive(Debug)]
pub struct TieredEnd {
    /// It has no producers if `lost_producers` is set.
    pub start: RemoteStart,
    /// Set if the last object is missing or damaged. See `producers.rs` before you continue.
    pub lost_producers: Option<TieringError>,
    /// Set if a producer object is. The start then lacks idle producers, but no open transaction.
    pub lost_idle_producers: Option<TieringError>,
}

impl TieredEnd {
    /// Returns the start, and logs the loss of the producers.
    pub fn accept(self, id: &TopicPartition) -> RemoteStart {
        if let Some(error) = self.lost_producers.or(self.lost_idle_producers) {
            tracing::error!(
                topic = %id.topic, partition = id.partition, %error,
                once = tracing::field::Empty,
                "the state of the producers is lost: batches that idempotent producers retry now may be stored twice"
            );
        }
        self.start
    }
}

/// Fences earlier leaders. A paused broker may still believe that it leads, and could otherwise
/// upload more records after this broker has compared its log with the bucket.
pub(crate) async fn take_over(
    remote: &Chain,
    image: &PartitionImage,
    now_ms: i64,
) -> Result<(), RestoreError> {
    let chain = remote.open().await?;
    let ours = image.leader_epoch;
    let bucket = chain.view().manifest().leader_epoch;
    if !image.had_other_replicas() {
        // No other broker has led this partition, so there is no leader to fence.
        return match bucket < ours {
            true => Ok(()),
            false => Err(RestoreError::OlderMetadata { bucket, ours }),
        };
    }
    remote.set_write_epoch(Some(ours));
    let taken = chain.chain().take_over(ours, now_ms).await;
    remote.set_write_epoch(None);
    match taken {
        Err(TieringError::Fenced { by_epoch, .. }) => Err(RestoreError::OlderMetadata {
            bucket: by_epoch,
            ours,
        }),
        // A tombstone already stops all writers.
        Err(TieringError::Deleted) => Ok(()),
        taken => Ok(taken?),
    }
}

/// Returns the state needed to start a log at the tiered end, or `None` if nothing was tiered.
pub async fn remote_start(remote: &Chain) -> Result<Option<TieredEnd>, RestoreError> {
    start_after_chain(&*remote.open().await?).await
}

/// Returns the state needed to start a log after the chain's records, or `None` if it has none.
pub async fn start_after_chain(
    remote: &RemotePartition,
) -> Result<Option<TieredEnd>, RestoreError> {
    let (view, next_offset, state) = loop {
        let view = remote.view();
        // Even if all segments have expired, offsets below the log start must not be reused.
        let next_offset = view.end_offset().unwrap_or(view.log_start_offset());
        if next_offset == 0 {
            return Ok(None);
        }
        let state = remote.producers().snapshot_at(next_offset).await;
        if matches!(&state, Err(error) | Ok(Some((_, Some(error)))) if error.is_gone()) {
            // The leader may have merged or deleted the object since the manifest was read.
            remote.chain().refresh().await?;
            if remote.view().manifest().number != view.manifest().number {
                continue;
            }
        }
        break (view, next_offset, state);
    };
    let ((snapshot, lost_idle_producers), lost_producers) = match state {
        Ok(found) => (found.unwrap_or_default(), None),
        Err(error) if error.is_gone() || error.is_corruption() => (Default::default(), Some(error)),
        Err(error) => return Err(error.into()),
    };
    let start = RemoteStart {
        next_offset,
        log_start_offset: view.log_start_offset(),
        leader_epochs: epochs_of(&view),
        producer_snapshot: snapshot,
    };
    Ok(Some(TieredEnd {
        start,
        lost_producers,
        lost_idle_producers,
    }))
}

/// Deletes a log whose records the bucket has up to `copied_end`. Without that, it sets the log aside
/// and returns its new folder. So does `accepts_loss` if the bucket's records are not enough.
pub(super) fn remove_log(
    dirs: &LogDirs,
    log: &Log,
    copied_end: Option<Offset>,
    accepts_loss: bool,
) -> Result<Option<PathBuf>, RestoreError> {
    let local = log.local_log_start_offset()..log.log_end_offset();
    match copied_end.map(|end| invariants::check_discard(local, end)) {
        Some(Ok(())) => return Ok(log.lifecycle().delete().map(|()| None)?),
        Some(Err(violation)) if !accepts_loss => return Err(violation.into()),
        Some(Err(_)) | None => {}
    }
    let folder = log.lifecycle().set_aside()?;
    dirs.remove_strays(&|_| false);
    Ok(Some(folder))
}

/// Removes the local log so that a new log can start at the tiered end.
fn discard_local_log(
    dirs: &LogDirs,
    log: &Log,
    start: &RemoteStart,
    accepts_loss: bool,
) -> Result<(), RestoreError> {
    let partition = log.partition();
    let local = log.log_end_offset();
    let tiered = start.next_offset;
    let is_in_bucket = |epoch| {
        let there = start.leader_epochs.end_offset_for(epoch, tiered);
        there.epoch == epoch && there.end_offset >= local
    };
    let newest = log.epochs().history().latest_before(local);
    let copied_end = newest.is_none_or(is_in_bucket).then_some(tiered);
    match remove_log(dirs, log, copied_end, accepts_loss)? {
        None => {
            tracing::warn!(%partition, local, tiered, "the bucket is ahead of the disk: continuing at its end")
        }
        Some(folder) => tracing::error!(
            %partition, local, tiered, folder = %folder.display(),
            "the local log and the bucket have different records: continuing at the end of the bucket, the local records are set aside"
        ),
    }
    Ok(())
}

/// Opens the local log, or recreates it at the tiered end. Blocks on the disk.
pub(crate) fn open_log(
    dirs: &LogDirs,
    id: &TopicPartition,
    topic_id: TopicId,
    config: LogConfig,
    start: Option<RemoteStart>,
    accepts_loss: bool,
) -> Result<Arc<Log>, RestoreError> {
    let dir = dirs.dir_for(id, topic_id)?;
    match (dirs.log(id, topic_id), start) {
        (Some(log), Some(mut start))
            if !has_tiered_records(&log, &start.leader_epochs, start.next_offset) =>
        {
            if log.start().is_known() {
                // The bucket may not reflect the latest DeleteRecords yet.
                let known = log.start().stored_offset().min(start.next_offset);
                start.log_start_offset = start.log_start_offset.max(known);
            }
            discard_local_log(dirs, &log, &start, accepts_loss)?;
            let log = dir.create_log_at(id.clone(), topic_id, config, &start)?;
            log.start().persist()?;
            Ok(log)
        }
        (Some(log), Some(start)) => {
            if !log.start().is_known() {
                // S-20: if the bucket ends before the local log starts, the records in between were
                // deleted while tiering was disabled. The tiered records are then no longer part of
                // the log.
                let local_start = log.local_log_start_offset();
                let is_joined = start.next_offset >= local_start;
                let log_start = if is_joined {
                    start.log_start_offset
                } else {
                    let tiered = start.next_offset;
                    tracing::warn!(partition = %id, tiered, local_start, "the tiered records end before the local log starts: only the local records stay readable");
                    local_start
                };
                log.start().restore(log_start)?;
            }
            if start.next_offset >= log.local_log_start_offset() {
                // L-23: skip epochs below the log start, which the bucket may still have.
                let known = start
                    .leader_epochs
                    .between(log.start().stored_offset(), Offset::MAX);
                log.epochs().restore(&known)?;
            }
            Ok(log)
        }
        (Some(log), None) => {
            // Nothing is tiered, so the local log start is correct.
            log.start().restore(log.log_start_offset())?;
            Ok(log)
        }
        (None, Some(start)) => Ok(dir.create_log_at(id.clone(), topic_id, config, &start)?),
        (None, None) => Ok(dir.create_log(id.clone(), topic_id, config)?),
    }
}

#[cfg(test)]
mod tests {
    use strandline_log::{LeaderEpochs, LogDirOptions, TailBudget};
    use strandline_records::{BatchBuilder, Compression};
    use strandline_types::{BrokerId, TimestampType, TopicName};

    use super::*;

    fn start(log_start_offset: i64, next_offset: i64) -> RemoteStart {
        RemoteStart {
            next_offset,
            log_start_offset,
            leader_epochs: LeaderEpochs::default(),
            producer_snapshot: bytes::Bytes::new(),
        }
    }

    /// A log directory with one partition.
    struct Fixture {
        folder: tempfile::TempDir,
        id: TopicPartition,
        topic_id: TopicId,
        config: LogConfig,
    }

    impl Fixture {
        fn new() -> Self {
            Self {
                folder: tempfile::tempdir().unwrap(),
                id: TopicPartition::new(TopicName::new("t").unwrap(), 0),
                topic_id: TopicId::random(),
                config: LogConfig {
                    remote: true,
                    ..LogConfig::default()
                },
            }
        }

        fn open(&self) -> LogDirs {
            let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
            let mut dirs = LogDirs::open(&[self.folder.path().to_path_buf()], &options).unwrap();
            dirs.load(&|_, _| Some(self.config.clone())).unwrap();
            dirs
        }

        /// Creates a local log that starts at offset 1000, with tiered records from offset 40.
        fn make(&self, dirs: &LogDirs) -> Arc<Log> {
            let dir = dirs.dir_for(&self.id, self.topic_id).unwrap();
            let id = self.id.clone();
            dir.create_log_at(id, self.topic_id, self.config.clone(), &start(40, 1000))
                .unwrap()
        }

        fn restore(&self, dirs: &LogDirs, start: RemoteStart) -> Arc<Log> {
            let config = self.config.clone();
            open_log(dirs, &self.id, self.topic_id, config, Some(start), false).unwrap()
        }
    }

    // S-20: tiered records before a gap are not part of the log.
    #[test]
    fn unknown_log_start_is_taken_from_the_bucket_unless_there_is_a_gap() {
        for (tiered_end, log_start) in [(1000, 40), (1200, 40), (900, 1000)] {
            let fixture = Fixture::new();
            let dirs = fixture.open();
            fixture.make(&dirs);
            dirs.close();
            drop(dirs);
            std::fs::remove_file(fixture.folder.path().join("log-start-offset-checkpoint"))
                .unwrap();
            let dirs = fixture.open();
            let log = fixture.restore(&dirs, start(40, tiered_end));
            assert_eq!(log.log_start_offset(), log_start, "tiered to {tiered_end}");
            assert!(log.start().is_known());
            assert_eq!(log.log_end_offset(), tiered_end.max(1000));
        }
    }

    // Deleted records stay deleted even if the bucket does not reflect the deletion yet.
    #[test]
    fn a_recreated_log_keeps_its_advanced_log_start() {
        let fixture = Fixture::new();
        let dirs = fixture.open();
        fixture.make(&dirs).start().delete_records_to(700).unwrap();
        let log = fixture.restore(&dirs, start(40, 1200));
        assert_eq!((log.log_start_offset(), log.log_end_offset()), (700, 1200));
        // Drop without closing, as in a crash.
        drop((log, dirs));
        let dirs = fixture.open();
        let log = fixture.restore(&dirs, start(40, 1200));
        assert_eq!((log.log_start_offset(), log.log_end_offset()), (700, 1200));
    }

    /// Appends three records, each in a batch of its own, as the leader with this epoch.
    fn append(log: &Log, epoch: i32) {
        for _ in 0..3 {
            let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
            batch.append(1, None, Some(b"v"), &[]).unwrap();
            let batch = batch.build().unwrap();
            log.appender().append_as_leader(batch, epoch, 1).unwrap();
        }
        log.flusher().flush_appended().unwrap();
    }

    fn tiered(epochs: &[(i32, i64)], next_offset: i64) -> RemoteStart {
        RemoteStart {
            leader_epochs: LeaderEpochs::new(epochs.iter().copied()),
            ..start(40, next_offset)
        }
    }

    // Both tiers match, so the log and its un-tiered records are kept.
    #[test]
    fn a_log_that_has_the_tiered_records_stays() {
        let fixture = Fixture::new();
        let dirs = fixture.open();
        let log = fixture.make(&dirs);
        append(&log, 4);
        append(&log, 5);
        for (epochs, end) in [
            (&[(4, 1000)][..], 1002),
            (&[(4, 1000), (5, 1003)], 1005),
            (&[(4, 1000), (5, 1003), (6, 1006)], 1006),
        ] {
            let log = fixture.restore(&dirs, tiered(epochs, end));
            assert_eq!(log.log_end_offset(), 1006);
        }
    }

    // The log was restored from a backup and then received new records. It can be long enough and
    // still differ from the bucket.
    #[test]
    fn a_diverging_log_is_set_aside_and_recreated_at_the_tiered_end() {
        for (epochs, end) in [
            (&[(4, 1000), (5, 1003)][..], 1005),
            (&[(4, 1000), (5, 1003)], 2000),
            (&[(3, 900)], 1005),
        ] {
            let fixture = Fixture::new();
            let dirs = fixture.open();
            let log = fixture.make(&dirs);
            append(&log, 4);
            append(&log, 6);
            let log = fixture.restore(&dirs, tiered(epochs, end));
            let offsets = log.offsets();
            assert_eq!((offsets.local_log_start, offsets.log_end), (end, end));
            let names = std::fs::read_dir(fixture.folder.path()).unwrap();
            let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
            assert_eq!(names.filter(|name| name.ends_with("-stray")).count(), 1);
        }
    }

    // The log is a restored backup, and all its records are also in the bucket.
    #[test]
    fn a_log_that_lacks_the_newest_tiered_records_is_replaced() {
        let fixture = Fixture::new();
        let dirs = fixture.open();
        append(&fixture.make(&dirs), 4);
        let log = fixture.restore(&dirs, tiered(&[(4, 1000), (5, 1005)], 1010));
        assert_eq!(log.log_end_offset(), 1010);
        let names = std::fs::read_dir(fixture.folder.path()).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        assert_eq!(names.filter(|name| name.ends_with("-stray")).count(), 0);
    }

    // L-23, O-22: epochs below the log start are not restored.
    #[test]
    fn epochs_are_restored_from_the_log_start() {
        let fixture = Fixture::new();
        let dirs = fixture.open();
        fixture.make(&dirs).start().delete_records_to(700).unwrap();
        let epochs = LeaderEpochs::decode("0\n3\n0 40\n2 500\n3 800\n").unwrap();
        let log = fixture.restore(
            &dirs,
            RemoteStart {
                leader_epochs: epochs,
                ..start(40, 1000)
            },
        );
        assert_eq!(log.epochs().history().encode(), "0\n2\n2 700\n3 800\n");
    }
}
