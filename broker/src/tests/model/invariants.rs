//! Tests that a broken invariant stops one partition's replica, cut or restore, and nothing else.

use std::fs;

use strandline_cut::{Cut, CutLog};
use strandline_hosting::work::Kind;
use strandline_hosting::{Obstacle, isr, restore_task};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::TimestampType;
use strandline_wire::ErrorCode;

use crate::history::rewinds::AllCoordinators;
use crate::tests::model::plan::{COMPACTED, Setup, TIERED};
use crate::tests::model::situations::{SETUP, plain_record, world_of, write};
use crate::tests::model::world::World;

const KEEPING: Setup = Setup {
    local_retention_bytes: -1,
    ..SETUP
};

fn log_of<'c>(cut: &'c Cut, world: &World, topic: usize) -> &'c CutLog {
    let (id, index) = world.partition(topic).identity();
    cut.log(id, index).unwrap()
}

/// Commits a cut in which `change` has falsified the tiered partition, as a bug would.
async fn falsify(world: &World, change: impl FnOnce(&mut CutLog)) {
    let mut cut = world.take_cut().await;
    let topic = cut.topics.get_mut(&world.partition(TIERED).identity().0);
    change(&mut topic.unwrap().partitions[0]);
    cut.number += 1;
    world
        .broker()
        .cuts
        .cut_store()
        .unwrap()
        .commit(&cut)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_halted_log_counts_as_a_failed_replica_and_returns_whole() {
    let mut world = world_of(KEEPING).await;
    write(&world, TIERED, 3).await;
    assert!(!isr::may_have_failed(&world.broker().host()));
    world.partition(TIERED).log.halt(&"a test");
    assert!(isr::may_have_failed(&world.broker().host()));
    let (code, _) = world.produce_once(9, None, TIERED, plain_record()).await;
    assert!(ErrorCode::from_code(code).is_some_and(ErrorCode::is_retriable));
    assert_eq!(write(&world, COMPACTED, 1).await, 0);
    world.restart().await;
    assert_eq!(write(&world, TIERED, 1).await, 3);
}

#[tokio::test]
async fn a_cut_with_overlapping_pieces_halts_only_its_partition() {
    let mut world = world_of(KEEPING).await;
    let mut batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    (0..3).for_each(|_| batch.append(1, None, Some(b"v"), &[]).map(drop).unwrap());
    assert_eq!(
        world
            .produce(9, None, TIERED, batch.build().unwrap().to_bytes())
            .await
            .0,
        0
    );
    falsify(&world, |log| log.pieces[0].next_offset = 2).await;
    for end in 1..=2 {
        write(&world, COMPACTED, 1).await;
        let cut = world.take_incomplete_cut().await;
        let halted = log_of(&cut, &world, TIERED);
        let other = log_of(&cut, &world, COMPACTED);
        assert!(halted.stale_since_ms.is_some() && halted.resume(0).offsets == (0..2));
        assert_eq!(
            (other.stale_since_ms, other.resume(0).offsets),
            (None, 0..end)
        );
        assert!(world.partition(TIERED).is_halted(Kind::Cut));
    }
    assert_eq!(write(&world, TIERED, 1).await, 3);
    world.restart().await;
    assert!(!world.partition(TIERED).is_halted(Kind::Cut));
}

// H-3
#[tokio::test]
async fn a_restore_that_would_reuse_offsets_of_the_cut_waits_for_an_operator() {
    let mut world = world_of(KEEPING).await;
    write(&world, COMPACTED, 1).await;
    for _ in 0..3 {
        write(&world, TIERED, 1).await;
        world.take_cut().await;
    }
    falsify(&world, |log| {
        log.pieces.retain(|piece| piece.base_offset != 1)
    })
    .await;
    let id = world.partition(TIERED).id.clone();
    fs::remove_dir_all(world.stop_for_changes().await.join("log")).unwrap();
    world.start().await;
    let host = world.broker().host();
    host.replicas.consent_to_restore(false);
    for _ in 0..3 {
        restore_task::restore_waiting(
            &host,
            &AllCoordinators::of(world.broker()),
            &mut Default::default(),
        )
        .await;
    }
    let why = "the restored log lacks the offsets 1..3, which have records in the bucket";
    assert_eq!(
        host.replicas.waiting_for_restore(),
        [(id, Obstacle::Loss(why.to_owned()))]
    );
    assert_eq!(restore_task::halted(&host), 1);
    assert_eq!(write(&world, COMPACTED, 1).await, 1);

    host.replicas.consent_to_restore(true);
    world.restore().await;
    assert_eq!(
        (
            restore_task::halted(&host),
            world.partition(TIERED).log.log_end_offset()
        ),
        (0, 1)
    );
}
