//! Random histories in which the topic is deleted, loses its folder and returns, also under another name (T-21).
//!
//! The brokers that clear the folder crash, or continue with old answers of the metadata. So does
//! the deleted topic's leader. The log loses its first records, so no repair can hide a lost file.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use strandline_lake::ValueFormat;
use strandline_tiering::{FormerTopic, TableKeys, TieringError, VerifyProgress, verify_bucket};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::leader::{Leader, PARTITION, World};
use crate::random_world;
use crate::store::LONGEST_DELAY;

const DELETIONS: usize = 5;
const PARTITIONS: usize = PARTITION as usize + 1;

/// What the metadata says of the topic. `None` means that it exists.
type Metadata = Arc<Mutex<Option<FormerTopic>>>;

#[test]
fn t21_random_moves_lose_no_row_and_leave_none_in_the_folder() {
    strandline_simulation::for_each_seed(12, |seed| {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(history(seed));
    });
}

#[tokio::test(start_paused = true)]
async fn a_deletion_during_an_update_of_the_catalogue_leaves_the_files() {
    let (world, leader) = world_with_files().await;
    let rows = world.store.rows();
    let state = leader.remote.table().state().unwrap().unwrap();
    let states = [(PARTITION, Arc::new(state))].into();
    let mut table = world.iceberg_table(&world.table());
    let update = table.update(&states, world.iceberg.unwrap(), |_| true, world.now_ms());
    let _ = update.await;
    assert!(!rows.is_empty());
    assert_eq!(world.store.rows(), rows);
}

/// Returns a healthy world whose table has files, and the leader that wrote them.
async fn world_with_files() -> (Arc<World>, Leader) {
    let mut rng = StdRng::seed_from_u64(0);
    let world = random_world(0, &mut rng);
    world.settings.lock().is_converting = true;
    world.store.heal();
    let leader = Leader::start(&world, 0).await;
    write(&world, &leader, &mut rng).await;
    world.log.lock().end_transactions(&mut rng);
    leader.upload().await;
    leader.finish().await;
    (world, leader)
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_return_keeps_the_blockers_of_the_next_topic() {
    let (world, leader) = world_with_files().await;
    leader.crash();
    let tier = world.tier(100);
    let keys = world.table().keys;
    let is_deleted = || async { Some(FormerTopic::Deleted(Vec::new())) };
    assert!(tier.block_former_table(&keys, is_deleted).await.unwrap());
    let late = tier.guard_return(&keys, PARTITIONS, 0, || async { false });
    assert!(late.await.is_err());
    assert!(tier.is_table_blocked(&keys).await.unwrap());
}

/// A broker that clears the folder may be about to remove those of the first return.
#[tokio::test(start_paused = true)]
async fn a_second_return_gets_blockers_of_its_own() {
    let (world, leader) = world_with_files().await;
    leader.crash();
    *world.topic.lock() = "other".to_owned();
    let blockers_after = async |restore_stamp| {
        assert_eq!(guard_return(&world, restore_stamp).await, [PARTITION]);
        world.store.keys("blocker-returning").len()
    };
    let first = blockers_after(1).await;
    assert_eq!(blockers_after(1).await, first);
    assert_eq!(blockers_after(2).await, 2 * first);
}

/// Returns the partitions whose files are away.
async fn guard_return(world: &World, restore_stamp: i64) -> Vec<i32> {
    let tier = world.tier(100);
    let keys = world.table().keys;
    loop {
        if let Ok(away) = tier
            .guard_return(&keys, PARTITIONS, restore_stamp, || async { true })
            .await
        {
            return away;
        }
    }
}

async fn history(seed: u64) {
    let mut rng = StdRng::seed_from_u64(seed);
    let world = random_world(seed, &mut rng);
    world.settings.lock().is_converting = true;
    world.settings.lock().retention_ms = Some(-1);
    // This catalogue keeps the deleted topic's table, as after a crash before the drop.
    world.catalog.table.lock().is_tampered = true;
    let metadata = Metadata::default();
    let mut folders = BTreeSet::from([world.table().keys]);
    let mut leaders = vec![Leader::start(&world, 0).await];
    write(&world, &leaders[0], &mut rng).await;
    leaders[0].delete_converted().await;
    for _ in 0..DELETIONS {
        let leader = leaders.last().unwrap();
        write(&world, leader, &mut rng).await;
        if rng.random() {
            leader.crash();
        }
        let last_epoch = leaders.len() as i32 - 1;
        let epochs = vec![last_epoch; PARTITIONS];
        *metadata.lock() = Some(FormerTopic::Deleted(epochs));
        let keys = world.table().keys;
        let clearers = [(); 2].map(|()| start_clearing(&world, &keys, &metadata, rng.random()));
        sleep(Duration::from_millis(1 << rng.random_range(4..14))).await;
        if rng.random() {
            clearers[0].abort();
        }
        if rng.random_bool(0.3) {
            expect_empty_folder(&world, &keys, &metadata).await;
        }
        *metadata.lock() = None;
        // The catalogue of these tests has one table, whatever its name is.
        if world.iceberg.is_none() && rng.random() {
            *world.topic.lock() = format!("t{last_epoch}");
        }
        guard_return(&world, last_epoch.into()).await;
        folders.insert(world.table().keys);
        leaders.push(Leader::start(&world, last_epoch + 1).await);
    }
    world.log.lock().end_transactions(&mut rng);
    world.store.heal();
    let last = Leader::start(&world, leaders.len() as i32).await;
    last.upload().await;
    sleep(3 * LONGEST_DELAY).await;
    leaders.iter().for_each(Leader::crash);
    last.finish().await;
    // Stale brokers and crashes have left blockers. The next topic with each name removes them.
    assert_eq!(guard_return(&world, DELETIONS as i64).await, [0; 0]);
    folders.remove(&world.table().keys);
    let renamed = Arc::new(Mutex::new(Some(FormerTopic::Renamed)));
    for keys in folders {
        let left = world.store.keys(&keys.prefix());
        if left.iter().any(|key| TableKeys::is_move_blocker(key)) {
            start_clearing(&world, &keys, &renamed, 0).await.unwrap();
        }
    }
    assert_eq!(world.store.keys("blocker"), [""; 0]);
    check(&world, &last).await;
}

async fn write(world: &World, leader: &Leader, rng: &mut StdRng) {
    for _ in 0..rng.random_range(1..6) {
        world.log.lock().append(rng);
        leader.upload().await;
        sleep(Duration::from_millis(rng.random_range(0..400))).await;
    }
}

/// Starts a broker that tries until the folder is clear or the topic is back.
fn start_clearing(
    world: &Arc<World>,
    keys: &TableKeys,
    metadata: &Metadata,
    seed: u64,
) -> JoinHandle<()> {
    let world = Arc::clone(world);
    let keys = keys.clone();
    let metadata = Arc::clone(metadata);
    tokio::spawn(async move {
        let tier = world.tier(100);
        let rng = Mutex::new(StdRng::seed_from_u64(seed));
        let ask = || async {
            let answer = metadata.lock().clone();
            let pause = Duration::from_millis(1 << rng.lock().random_range(0..13));
            sleep(pause).await;
            answer
        };
        let clear = || tier.clear_former_table(&keys, ask, world.now_ms());
        while let Err(error) = clear().await {
            assert!(!matches!(error, TieringError::Invariant(_)), "{error}");
        }
    })
}

async fn expect_empty_folder(world: &Arc<World>, keys: &TableKeys, metadata: &Metadata) {
    start_clearing(world, keys, metadata, 0).await.unwrap();
    sleep(2 * LONGEST_DELAY).await;
    let mut files = world.store.keys(&keys.prefix());
    files.retain(|key| key.ends_with(".parquet") && !TableKeys::is_move_blocker(key));
    assert_eq!(files, [""; 0], "a late request has added files");
}

async fn check(world: &World, last: &Leader) {
    let is_json = world.settings.lock().decoding.value == ValueFormat::Json;
    let rows = world.store.rows();
    assert_eq!(rows, world.log.lock().committed(is_json));
    if world.iceberg.is_some() {
        assert_eq!(world.catalog.rows(), rows);
    }
    let prefix = world.table().keys.prefix();
    for key in world.store.keys(".parquet") {
        assert!(key.starts_with(&prefix), "{key}");
    }
    for object in world.bucket.list("moved-tables", None).await.unwrap() {
        assert!(!object.key.ends_with(".parquet"), "{}", object.key);
    }
    let progress = VerifyProgress::default();
    let report = verify_bucket(&world.bucket, 0, &progress).await.unwrap();
    assert_eq!(report.findings.problems, 0, "{:?}", report.findings);
    last.delete_topic().await;
    assert_eq!(world.bucket.list("moved-tables", None).await.unwrap(), []);
}
