//! Races between a table and tiering, in a store that is slow but has no faults.

use std::sync::Arc;

use parking_lot::Mutex;
use rand::SeedableRng;
use rand::rngs::StdRng;
use strandline_lake::TableSettings;

use crate::leader::{Leader, World};
use crate::store::ChaoticStore;

/// Returns a leader without a worker, whose log has records that are not tiered yet.
async fn start() -> (Arc<World>, Leader) {
    let (store, mut rng) = (ChaoticStore::new(0), StdRng::seed_from_u64(0));
    store.heal();
    let world = Arc::new(World {
        bucket: store.bucket(),
        log: Mutex::default(),
        settings: Mutex::new(TableSettings {
            is_converting: true,
            is_json: false,
            is_newest_first: false,
            file_bytes: 4000,
            merge_delay_ms: 0,
            retention_ms: None,
        }),
    });
    world.log.lock().append(&mut rng);
    world.log.lock().end_transactions(&mut rng);
    let leader = Leader::start(&world, 0).await;
    leader.crash();
    (world, leader)
}

#[tokio::test(start_paused = true)]
async fn table_that_never_rests_does_not_stall_tiering() {
    let (_, leader) = start().await;
    let remote = &leader.remote;
    let table = async {
        for _ in 0..100 {
            let next = remote.table().unwrap().unwrap_or_default().successor();
            remote.commit_table(&next, 0, 0).await.unwrap();
        }
    };
    let tiering = async {
        leader.upload().await;
        remote.sweep(0, 0).await.unwrap();
        leader.delete_records(&mut StdRng::seed_from_u64(0)).await;
        remote.table().unwrap().unwrap().version
    };
    let ((), table_commits) = tokio::join!(table, tiering);
    assert!(table_commits < 50, "{table_commits}");
}

#[tokio::test(start_paused = true)]
async fn records_that_are_tiered_before_the_first_step_are_not_history() {
    let (world, leader) = start().await;
    let mut table = world.table();
    table.note_nothing_tiered(true);
    leader.upload().await;
    world.step(&mut table, &leader.remote, 0).await.unwrap();
    assert_eq!(leader.remote.table().unwrap().unwrap().history_end, 0);
}
