//! Tests of Metadata requests that arrive before the controller has replaced a failed leader.

use strandline_wire::messages as m;

use crate::tests::model::world::World;

async fn metadata(world: &World) -> usize {
    let request = m::MetadataRequest::default();
    let response: m::MetadataResponse = world.call(9, &request).await;
    response.brokers.len()
}

//
#[tokio::test]
async fn metadata_waits_briefly_for_an_unreachable_leader_to_be_fenced() {
    let world = World::coordinating("group").await;
    let broker = world.broker();
    let mark_unreachable = || {
        broker
            .leaving_brokers
            .mark_unreachable(broker.node_id, broker.clock.instant())
    };
    assert_eq!(metadata(&world).await, 1);
    mark_unreachable();
    let mut response = std::pin::pin!(metadata(&world));
    assert!(futures::poll!(response.as_mut()).is_pending());
    // The wait times out quickly, because the leader may be healthy and never get fenced.
    world.advance(300);
    assert_eq!(response.await, 1);
    assert_eq!(metadata(&world).await, 1);
    mark_unreachable();
    let mut response = std::pin::pin!(metadata(&world));
    assert!(futures::poll!(response.as_mut()).is_pending());
    let leaves = broker
        .metadata
        .begin_stop(broker.node_id, broker.broker_epoch);
    leaves.await.unwrap();
    assert_eq!(response.await, 1);
}
