//! Several brokers commit many partitions to one Iceberg table. Most of their files have no objects.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use strandline_lake::IcebergSettings;
use strandline_tiering::{TableFile, TableState};

use crate::catalog::Rules;
use crate::leader::{Leader, World};
use crate::races::start_with;

type States = BTreeMap<i32, Arc<TableState>>;

const SETTINGS: IcebergSettings = IcebergSettings {
    format_version: 2,
    snapshot_retention_ms: 0,
};
/// A file of table format 1, which has the delta encoding.
const OLD_FILE: &[u8] = include_bytes!("../samples/1/data.parquet");

/// Gives a partition another file. It keeps three, and every fourth has mixed days.
fn advance(states: &mut States, partition: i32) {
    let state = states.entry(partition).or_default();
    let mut next = state.successor();
    let id = next.version;
    let day = if next.version.is_multiple_of(4) {
        TableFile::MIXED_DAYS
    } else {
        0
    };
    next.retire(|file| file.id + 3 == id);
    next.add(vec![TableFile {
        id,
        day,
        rows: 1,
        bytes: OLD_FILE.len() as u64,
        ..TableFile::default()
    }]);
    *state = Arc::new(next);
}

fn assert_files(world: &World, leader: &Leader, states: &States) {
    let keys = &leader.remote.table().keys();
    let mut expected = Vec::from_iter(
        states
            .iter()
            .flat_map(|(at, state)| state.files.iter().map(|file| keys.data(*at, file))),
    );
    let mut found = world.catalog.manifests().concat();
    expected.sort();
    found.sort();
    assert_eq!(found, expected);
}

#[tokio::test(start_paused = true)]
async fn broker_with_many_partitions_commits_between_the_commits_of_a_busy_one() {
    let (world, leader) = start_with(None).await;
    world.catalog.table.lock().is_tampered = true;
    let [mut large, mut small] = [(); 2].map(|()| world.iceberg_table(&world.table()));
    let mut many = States::new();
    let mut one = States::new();
    (1..=300).for_each(|partition| advance(&mut many, partition));
    small.update(&one, SETTINGS, |_| false, 0).await.unwrap();
    let busy = async {
        for _ in 0..20 {
            advance(&mut one, 0);
            small.update(&one, SETTINGS, |_| false, 0).await.unwrap();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::join!(large.update(&many, SETTINGS, |_| false, 0), busy)
        .0
        .unwrap();
    many.extend(one);
    assert_files(&world, &leader, &many);
    assert_eq!(world.catalog.manifests().len(), 3);
}

#[tokio::test(start_paused = true)]
async fn shared_manifests_keep_all_files_through_leader_changes_and_losses() {
    let (world, leader) = start_with(None).await;
    world.catalog.table.lock().is_tampered = true;
    let mut brokers = [(); 3].map(|()| (world.iceberg_table(&world.table()), States::new()));
    let mut all = States::new();
    let mut rng = StdRng::seed_from_u64(0);
    for round in 0..30 {
        // A former leader keeps its stale state.
        for _ in 0..8 {
            let partition = rng.random_range(0..12);
            advance(&mut all, partition);
            brokers[rng.random_range(0..3)]
                .1
                .insert(partition, Arc::clone(&all[&partition]));
        }
        let is_lost = round % 10 == 9;
        if is_lost {
            world
                .store
                .keys("shared")
                .iter()
                .for_each(|key| world.store.tamper(key, None));
            brokers
                .iter_mut()
                .for_each(|broker| broker.0.request_repair(false));
        }
        for _ in 0..=u8::from(is_lost) {
            futures::future::join_all(brokers.iter_mut().map(async |(table, states)| {
                while table.update(states, SETTINGS, |_| false, 0).await.is_err() {}
            }))
            .await;
        }
        assert_files(&world, &leader, &all);
    }
}

#[tokio::test(start_paused = true)]
async fn table_with_files_is_registered_at_their_location_and_a_misplaced_one_only_on_request() {
    let (world, leader) = start_with(None).await;
    let prefix = leader.remote.table().keys().prefix();
    world
        .store
        .tamper(&format!("{prefix}/data/file"), Some("rows".into()));
    world.catalog.table.lock().is_tampered = true;
    world.catalog.table.lock().rules = Rules {
        needs_empty_location: true,
        lacks_register: true,
        ..Rules::default()
    };
    let location = || world.catalog.table.lock().metadata["location"].clone();
    let mut states = States::new();
    for _ in 0..2 {
        advance(&mut states, 0);
        let mut table = world.iceberg_table(&world.table());
        let updated = table.update(&states, SETTINGS, |_| false, 0).await;
        assert!(updated.unwrap().is_misplaced);
        assert_eq!(location(), "s3://elsewhere");
        assert!(world.store.keys("metadata.json").is_empty());
        world.catalog.table.lock().rules.lacks_register = false;
    }
    let mut table = world.iceberg_table(&world.table());
    table.request_repair(true);
    let updated = table.update(&states, SETTINGS, |_| false, 0).await;
    assert!(!updated.unwrap().is_misplaced);
    assert_eq!(location(), format!("s3://bucket/{prefix}"));
    assert_eq!(world.store.keys(&format!("{prefix}/metadata/")).len(), 1);
    assert_files(&world, &leader, &states);
}

#[tokio::test(start_paused = true)]
async fn refused_property_blocks_neither_a_commit_nor_the_other_properties() {
    let optional = [
        "gc.enabled",
        "write.data.path",
        "write.metadata.delete-after-commit.enabled",
        "read.parquet.vectorization.enabled",
        "strandline.columns",
    ];
    for (refused, status) in optional
        .into_iter()
        .flat_map(|name| [400, 409, 500].map(|status| (name, status)))
    {
        let (world, leader) = start_with(None).await;
        world.catalog.table.lock().is_tampered = true;
        world.catalog.table.lock().rules.refused = vec![(refused, status)];
        let is_set =
            |name: &str| world.catalog.table.lock().metadata["properties"][name].is_string();
        let mut table = world.iceberg_table(&world.table());
        let mut states = States::new();
        for _ in 0..4 {
            advance(&mut states, 0);
            for file in &states[&0].files {
                let key = leader.remote.table().keys().data(0, file);
                world.store.tamper(&key, Some(OLD_FILE.into()));
            }
            table.update(&states, SETTINGS, |_| false, 0).await.unwrap();
            assert_files(&world, &leader, &states);
            assert_eq!(optional.map(is_set), optional.map(|name| name != refused));
        }
        world.catalog.table.lock().rules.refused.clear();
        for _ in 0..16 {
            table.update(&states, SETTINGS, |_| false, 0).await.unwrap();
        }
        assert!(is_set(refused), "{refused}");
    }
}
