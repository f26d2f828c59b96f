//! Tests of producer id allocation when it fails and when many producers request ids at once.

use std::collections::HashSet;

use strandline_wire::messages as m;

use crate::server;
use crate::tests::model::world::World;

const PRODUCERS: usize = 100;

// T-1: every allocation failure gets a code that all client versions retry.
#[tokio::test]
async fn failed_allocation_returns_a_retriable_error() {
    let world = World::coordinating("group").await;
    server::close(world.broker()).await;
    let request = m::InitProducerIdRequest::default()
        .with_transactional_id(None)
        .with_transaction_timeout_ms(1000);
    let response: m::InitProducerIdResponse = world.call(1, &request).await;
    assert_eq!((response.error_code, response.producer_id.0), (14, -1));
}

// T-5
#[tokio::test]
async fn concurrent_producers_share_one_new_block() {
    let world = World::coordinating("any").await;
    let broker = world.broker();
    let next_block = || broker.metadata.image().producer_ids().next_producer_id();
    let before = next_block();
    let ask = || broker.producer_ids.next(&broker.metadata);
    let given = futures::future::try_join_all((0..PRODUCERS).map(|_| ask())).await;
    let given: HashSet<i64> = given.unwrap().into_iter().collect();
    assert_eq!(given.len(), PRODUCERS);
    assert_eq!(next_block() - before, 1000);
    assert!(given.iter().all(|id| (before..before + 1000).contains(id)));
}
