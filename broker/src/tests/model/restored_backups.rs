//! Tests of restoring a log directory or the metadata directory from a backup.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{Offset, TimestampType};

use crate::tests::model::plan::TIERED;
use crate::tests::model::situations::{SETUP, tier_all, world_of, write};
use crate::tests::model::world::{World, copy};

/// A copy of a directory of the broker, made after a clean stop.
struct Backup {
    name: &'static str,
    folder: tempfile::TempDir,
}

impl Backup {
    async fn take(world: &mut World, name: &'static str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let take = |data_dir: &Path| copy(&data_dir.join(name), folder.path());
        world.restart_with(take).await;
        world.restore().await;
        Self { name, folder }
    }

    async fn put_back(&self, world: &mut World) {
        let put = |data_dir: &Path| {
            let target = data_dir.join(self.name);
            std::fs::remove_dir_all(&target).unwrap();
            copy(self.folder.path(), &target);
        };
        world.restart_with(put).await;
    }
}

/// Builds a single-record batch of an idempotent producer.
fn idempotent(producer_id: i64, sequence: i32) -> Bytes {
    let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0)
        .with_producer(producer_id, 0, sequence);
    batch.append(1, Some(b"k"), Some(b"v"), &[]).unwrap();
    batch.build().unwrap().to_bytes()
}

/// Returns the base offsets of all batches that a consumer reads from the tiered topic.
pub(super) async fn offsets(world: &World) -> Vec<Offset> {
    let mut offsets = Vec::new();
    let mut from = 0;
    loop {
        let read = world.fetch(TIERED, false, from, 1 << 20).await;
        let Some(last) = read.batches.last() else {
            return offsets;
        };
        from = last.header().next_offset();
        offsets.extend(read.batches.iter().map(|b| b.header().base_offset));
    }
}

#[tokio::test]
async fn records_that_are_tiered_survive_an_old_copy_of_the_log_directory() {
    for local_retention_bytes in [0, -1] {
        let mut world = world_of(crate::tests::model::plan::Setup {
            local_retention_bytes,
            ..SETUP
        })
        .await;
        write(&world, TIERED, 3).await;
        let backup = Backup::take(&mut world, "log").await;
        write(&world, TIERED, 4).await;
        assert_eq!(tier_all(&world, TIERED).await, Some(6));
        backup.put_back(&mut world).await;
        // The partitions accept no writes until they have been compared with the bucket.
        assert!(world.broker().replicas.led().is_empty());
        world.restore().await;
        assert_eq!(write(&world, TIERED, 5).await, 7);
        assert_eq!(tier_all(&world, TIERED).await, Some(11));
        assert_eq!(offsets(&world).await, (0..12).collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn restored_metadata_does_not_reuse_producer_ids_or_epochs() {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 1).await;
    let backup = Backup::take(&mut world, "metadata").await;
    let mut used = Vec::new();
    for _ in 0..3 {
        // Each run begins a new leadership, and takes a new block of producer ids.
        world.restart().await;
        let broker = world.broker().clone();
        let id = broker.producer_ids.next(&broker.metadata).await.unwrap();
        assert_eq!(world.produce(9, None, TIERED, idempotent(id, 0)).await.0, 0);
        assert_eq!(tier_all(&world, TIERED).await, Some(used.len() as i64 + 1));
        used.push(id);
    }
    let epoch = world.partition(TIERED).leader_epoch();
    let broker_epoch = world.broker().broker_epoch;
    backup.put_back(&mut world).await;
    world.restore().await;
    let broker = world.broker().clone();
    assert!(broker.broker_epoch > broker_epoch);
    assert!(world.partition(TIERED).leader_epoch() > epoch);
    let id = broker.producer_ids.next(&broker.metadata).await.unwrap();
    assert!(!used.contains(&id), "{id} is already in {used:?}");
    // With a reused producer id, this batch would be treated as a duplicate.
    let (code, (offset, _)) = world.produce(9, None, TIERED, idempotent(id, 0)).await;
    assert_eq!((code, offset), (0, 4));
    assert_eq!(tier_all(&world, TIERED).await, Some(4));
    assert_eq!(offsets(&world).await, [0, 1, 2, 3, 4]);
}

#[tokio::test]
async fn restored_metadata_without_logs_does_not_reuse_ids_or_epochs_in_the_bucket() {
    let mut world = world_of(SETUP).await;
    write(&world, TIERED, 1).await;
    let backup = Backup::take(&mut world, "metadata").await;
    let mut used = Vec::new();
    for _ in 0..3 {
        world.restart().await;
        write(&world, TIERED, 1).await;
        let broker = world.broker().clone();
        let id = broker.producer_ids.next(&broker.metadata).await.unwrap();
        assert_eq!(world.produce(9, None, TIERED, idempotent(id, 0)).await.0, 0);
        used.push(id);
        tier_all(&world, TIERED).await;
    }
    let epoch = world.partition(TIERED).leader_epoch();
    let log: PathBuf = "log".into();
    let lose = |data_dir: &Path| {
        std::fs::remove_dir_all(data_dir.join(&log)).unwrap();
        std::fs::remove_dir_all(data_dir.join(backup.name)).unwrap();
        copy(backup.folder.path(), &data_dir.join(backup.name));
    };
    world.restart_with(lose).await;
    // A producer may request an id before the bucket has been read.
    let broker = world.broker().clone();
    let id = broker.producer_ids.next(&broker.metadata).await.unwrap();
    assert!(!used.contains(&id), "{id} is already in {used:?}");
    world.consent_and_restore().await;
    assert!(world.partition(TIERED).leader_epoch() > epoch);
    assert_eq!(write(&world, TIERED, 2).await, 7);
    assert_eq!(tier_all(&world, TIERED).await, Some(8));
}
