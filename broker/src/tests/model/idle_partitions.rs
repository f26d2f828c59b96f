//! Tests that the periodic scans skip idle partitions, and still find each cause of work in time.

use std::sync::Arc;

use strandline_hosting::Leader;
use strandline_hosting::isr::Checks;
use strandline_hosting::tier_state::local_retention;
use strandline_hosting::tiering::{self, Turns};
use strandline_hosting::work::Work;

use crate::tests::model::in_sync_replicas::{OTHER, produce, replicate};
use crate::tests::model::leadership::elect;
use crate::tests::model::plan::{PLAIN, Setup, TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, tier_all, world_of, write};
use crate::tests::model::world::World;

const TOPIC_CONFIG: i8 = 2;

/// A broker whose only records are tiered, and its tiering scan.
struct Scanned {
    world: World,
    turns: Turns,
}

impl Scanned {
    async fn new(setup: Setup) -> Self {
        let world = world_of(setup).await;
        write(&world, TIERED, 2).await;
        tier_all(&world, TIERED).await;
        let turns = Turns::new(&world.broker().host());
        let mut this = Self { world, turns };
        assert!(this.turns.scan().await.checked >= TOPICS.len());
        this.assert_idle().await;
        this
    }

    async fn set(&self, name: &str, value: i64) {
        self.world
            .set_config(TOPIC_CONFIG, TOPICS[TIERED], name, value)
            .await;
    }

    /// Scans, and checks the result against a look at the partition itself.
    async fn is_due(&mut self) -> bool {
        let partition = self.world.partition(TIERED);
        let due = self.turns.scan().await.due;
        let is_due = due.iter().any(|found| Arc::ptr_eq(&found.0, &partition));
        assert_eq!(is_due, tiering::is_due(&partition));
        is_due
    }

    async fn assert_idle(&mut self) {
        assert!(!self.is_due().await);
        assert_eq!(self.turns.scan().await.checked, 0);
    }

    /// Scans each second until a turn is due, and returns the number of scans with a visit.
    async fn visits_until_due(&mut self, seconds: u64) -> u64 {
        let mut visits = 0;
        for _ in 1..seconds {
            self.world.advance(1000);
            let scan = self.turns.scan().await;
            assert!(scan.due.is_empty());
            visits += u64::from(scan.checked > 0);
        }
        self.world.advance(1001);
        assert!(self.is_due().await);
        visits
    }
}

#[tokio::test]
async fn tiering_visits_an_idle_partition_once_per_period_and_after_an_append() {
    let mut scanned = Scanned::new(SETUP).await;
    scanned.world.advance(29_000);
    assert_eq!(scanned.turns.scan().await.checked, 0);
    scanned.world.advance(1000);
    assert!(scanned.turns.scan().await.checked >= TOPICS.len());
    write(&scanned.world, TIERED, 3).await;
    assert_eq!(scanned.turns.scan().await.checked, 1);
    scanned.assert_idle().await;
}

// S-1
#[tokio::test]
async fn the_upload_delay_of_an_idle_partition_ends_on_time() {
    let mut scanned = Scanned::new(SETUP).await;
    scanned.set("strandline.tier.max.delay.ms", 100_000).await;
    scanned.assert_idle().await;
    write(&scanned.world, TIERED, 1).await;
    scanned.assert_idle().await;
    // Two periods end, and the last ten seconds are in the period of the deadline.
    assert_eq!(scanned.visits_until_due(100).await, 12);
    // Due work stays in the scans until it is done.
    assert!(scanned.is_due().await);
}

// S-1
#[tokio::test]
async fn a_segment_that_an_append_or_retention_seals_is_due() {
    let mut scanned = Scanned::new(Setup {
        segment_bytes: 100,
        ..SETUP
    })
    .await;
    write(&scanned.world, TIERED, 1).await;
    scanned.assert_idle().await;
    write(&scanned.world, TIERED, 1).await;
    assert!(scanned.is_due().await);

    let mut scanned = Scanned::new(SETUP).await;
    write(&scanned.world, TIERED, 1).await;
    scanned.assert_idle().await;
    local_retention::apply(&scanned.world.partition(TIERED), scanned.world.now_ms()).unwrap();
    assert!(scanned.is_due().await);
}

// S-22
#[tokio::test]
async fn deleted_records_of_an_idle_partition_are_due() {
    let mut scanned = Scanned::new(SETUP).await;
    assert_eq!(scanned.world.delete_records(TIERED, 2).await, (0, 2));
    assert!(scanned.is_due().await);
}

#[tokio::test]
async fn a_new_term_and_a_jump_of_the_clock_end_the_rest() {
    let mut scanned = Scanned::new(SETUP).await;
    write(&scanned.world, TIERED, 1).await;
    let now_ms = scanned.world.now_ms();
    for jump_ms in [-5000, 30 * 86_400_000] {
        scanned.assert_idle().await;
        scanned.world.set_wall_ms(now_ms + jump_ms);
        assert!(scanned.is_due().await);
        scanned.world.set_wall_ms(now_ms);
    }
    scanned.assert_idle().await;
    let image = scanned.world.broker().metadata.image();
    let image = elect(&scanned.world, &image, TOPICS[TIERED], None).await;
    scanned.turns.scan().await;
    let here = scanned.world.broker().node_id;
    elect(&scanned.world, &image, TOPICS[TIERED], Some(here)).await;
    scanned.world.restore().await;
    assert!(scanned.turns.scan().await.checked >= TOPICS.len());
}

//
#[tokio::test]
async fn isr_checks_skip_a_settled_partition_until_its_follower_lags() {
    let world = world_of(SETUP).await;
    let host = world.broker().host();
    let image = world.broker().metadata.image();
    replicate(&world, &image, vec![world.broker().node_id, OTHER]).await;
    let partition = world.partition(PLAIN);
    let fetch = |offset| {
        Leader::of(&partition)
            .fetched_by(OTHER, 1, offset, 0)
            .unwrap()
    };
    let mut checks = Checks::default();
    let mut run = || {
        let findings = checks.run(&host);
        (findings.checked, findings.proposals.len())
    };
    assert_eq!([run(), run()], [(1, 0), (1, 0)]);
    assert_eq!(produce(&world, 1).await, 0);
    fetch(1);
    assert_eq!([run(), run()], [(1, 0), (0, 0)]);
    fetch(1);
    world.advance(14_000);
    assert_eq!(run(), (0, 0));
    world.advance(1000);
    assert_eq!([run(), run()], [(1, 0), (0, 0)]);

    // The follower has lost a record.
    fetch(0);
    assert_eq!([run(), run()], [(1, 0), (1, 0)]);
    fetch(1);
    world.advance(31_000);
    assert_eq!([run(), run()], [(1, 0), (0, 0)]);

    // The follower has been silent for too long, which matters only once it lacks a record.
    assert_eq!(produce(&world, 1).await, 0);
    assert_eq!(run(), (1, 1));
}
