//! A transaction is aborted after its conversion, because its marker was lost with the disks. Rules: T-19.

use std::sync::Arc;

use parking_lot::Mutex;
use rand::SeedableRng;
use rand::rngs::StdRng;
use strandline_lake::{IcebergSettings, RepairOptions, ValueFormat};

use crate::leader::{Leader, World};
use crate::races::start_with;

/// Returns a table in which producer 0 has a file of its own, and shares others. Its commit is not tiered.
async fn converted() -> Arc<World> {
    converted_with(false).await
}

async fn converted_with(has_tiny_segments: bool) -> Arc<World> {
    let (world, leader) = start_with(Some(IcebergSettings {
        format_version: 2,
        snapshot_retention_ms: 0,
    }))
    .await;
    world.settings.lock().decoding.value = ValueFormat::Json;
    {
        let mut log = world.log.lock();
        let mut rng = StdRng::seed_from_u64(1);
        log.has_tiny_segments = has_tiny_segments;
        log.append_batch(0, &mut rng);
        log.end_transaction(0, true);
        for producer in [[0, -1].repeat(10), vec![0; 100], vec![-1, 1]].concat() {
            log.append_batch(producer, &mut rng);
        }
        log.end_transaction(0, true);
    }
    leader.upload().await;
    leader.finish().await;
    world
}

/// Returns the next leader, without a worker.
async fn rebuild(world: &Arc<World>) -> Leader {
    let leader = Leader::start(world, 1).await;
    leader.crash();
    leader.lose_disks();
    let committed = world.log.lock().committed(true);
    assert!(world.store.rows().len() > committed.len() + 200);
    leader
}

#[tokio::test(start_paused = true)]
async fn aborted_rows_leave_although_leaders_crash_and_uploads_continue() {
    for steps in 0..12 {
        let world = converted().await;
        let leader = rebuild(&world).await;
        let mut rng = StdRng::seed_from_u64(2);
        for _ in 0..steps {
            let mut table = leader.table.lock().await;
            let exchange = Mutex::default();
            let step = world.step(&mut table, &leader.remote, 1, &exchange);
            step.await.unwrap();
        }
        world.log.lock().append_batch(-1, &mut rng);
        leader.upload().await;
        leader.finish().await;
        crate::check(&world, &leader).await;
    }
}

#[tokio::test(start_paused = true)]
async fn disabled_table_loses_its_aborted_rows_and_the_others_keep_their_columns() {
    let world = converted().await;
    world.settings.lock().is_converting = false;
    world.settings.lock().decoding.value = ValueFormat::Bytes;
    rebuild(&world).await.finish().await;
    assert_eq!(world.store.rows(), world.log.lock().committed(true));
}

#[tokio::test(start_paused = true)]
async fn rows_that_have_outlived_the_log_stay() {
    let world = converted().await;
    let leader = rebuild(&world).await;
    let first = *world.store.rows().keys().next().unwrap();
    leader.delete_below(first + 1).await;
    leader.finish().await;
    assert_eq!(world.store.rows(), world.log.lock().committed(true));
}

#[tokio::test(start_paused = true)]
async fn aborted_rows_of_a_missing_file_do_not_count_as_lost() {
    let world = converted().await;
    let leader = rebuild(&world).await;
    world.catalog.table.lock().is_tampered = true;
    for key in world.store.keys("") {
        world.store.tamper(&key, None);
    }
    leader.finish().await;
    let files = leader.remote.table().state().unwrap().unwrap().files;
    assert!(files.iter().all(|file| !file.is_lost));
    assert_eq!(world.store.rows(), world.log.lock().committed(true));
}

#[tokio::test(start_paused = true)]
async fn lost_segment_does_not_stop_the_table_and_a_rewrite_completes_the_removal() {
    let world = converted().await;
    let leader = rebuild(&world).await;
    let objects = world.bucket.list("", None).await.unwrap();
    let segment = objects
        .iter()
        .find(|object| object.key.contains("/3/00000000000000000000-"));
    let key = &segment.unwrap().key;
    let content = world.store.peek(key);
    world.store.tamper(key, None);
    world
        .log
        .lock()
        .append_batch(-1, &mut StdRng::seed_from_u64(2));
    leader.upload().await;
    leader.finish().await;
    let committed = world.log.lock().committed(true);
    assert_eq!(
        world.store.rows().last_key_value(),
        committed.last_key_value()
    );
    assert_ne!(world.store.rows(), committed);

    world.store.tamper(key, content);
    world.catalog.table.lock().is_tampered = true;
    let rewrite = RepairOptions {
        must_rewrite: true,
        ..RepairOptions::default()
    };
    Leader::start(&world, 2)
        .await
        .finish_with(Some(rewrite))
        .await;
    assert_eq!(world.store.rows(), committed);
    assert_eq!(world.catalog.rows(), committed);
}

#[tokio::test(start_paused = true)]
async fn lost_list_of_segments_does_not_stop_the_table() {
    let world = converted_with(true).await;
    let leader = rebuild(&world).await;
    let before = world.store.rows().len();
    let objects = world.bucket.list("", None).await.unwrap();
    for list in objects
        .iter()
        .filter(|object| object.key.contains("/sealed/"))
    {
        world.store.tamper(&list.key, None);
    }
    assert!(!leader.remote.view().manifest().sealed.is_empty());
    world
        .log
        .lock()
        .append_batch(-1, &mut StdRng::seed_from_u64(2));
    leader.upload().await;
    leader.finish().await;
    let rows = world.store.rows();
    let committed = world.log.lock().committed(true);
    assert_eq!(rows.last_key_value(), committed.last_key_value());
    // Only the rows of the segments that the manifest itself lists are removed.
    assert!((committed.len() + 1..before).contains(&rows.len()));
}

#[tokio::test(start_paused = true)]
async fn lost_file_returns_without_its_aborted_rows() {
    let world = converted().await;
    let leader = Leader::start(&world, 1).await;
    leader.finish().await;
    leader.lose_disks();
    world.catalog.table.lock().is_tampered = true;
    let mut next = leader.remote.table().state().unwrap().unwrap().successor();
    next.files.iter_mut().for_each(|file| file.is_lost = true);
    leader.remote.table().commit(&next, 1, 0).await.unwrap();
    leader.finish().await;
    let committed = world.log.lock().committed(true);
    assert_eq!(world.store.rows(), committed);
    assert_eq!(world.catalog.rows(), committed);
}
