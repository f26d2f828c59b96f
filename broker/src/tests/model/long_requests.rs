//! Tests which requests leave the async workers, and the limit of a response with settings.

use std::pin::pin;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::Request;
use bytes::Bytes;
use futures::future::join_all;
use futures::poll;
use strandline_console::{Connection, Mount};
use strandline_env::{Parallelism, Pool, Shutdown};
use strandline_net::FREE_BYTES;
use strandline_wire::messages as m;
use strandline_wire::messages::describe_configs_request::DescribeConfigsResource;
use strandline_wire::messages::metadata_request::MetadataRequestTopic;
use strandline_wire::{ErrorCode, StrBytes};
use tokio::sync::Semaphore;
use tower_service::Service;

use crate::tests::model::world::World;

const BROKER_RESOURCE: i8 = 4;

/// Runs `test` while all threads of the pool are busy.
async fn while_busy(pool: &Pool, test: impl Future<Output = ()>) {
    let gate = Arc::new(Semaphore::new(0));
    let jobs = (0..Parallelism::get().request_threads).map(|_| {
        let gate = Arc::clone(&gate);
        let runtime = tokio::runtime::Handle::current();
        pool.run(move || drop(runtime.block_on(gate.acquire())))
    });
    let mut jobs = pin!(join_all(jobs));
    assert!(poll!(&mut jobs).is_pending());
    test.await;
    gate.close();
    jobs.await;
}

/// Asks for the settings of this broker under that many spellings of its id.
fn settings(world: &World, count: usize) -> m::DescribeConfigsRequest {
    let id = world.broker().node_id.0;
    let resources = (1..=count).map(|width| {
        DescribeConfigsResource::default()
            .with_resource_type(BROKER_RESOURCE)
            .with_resource_name(StrBytes::from_string(format!("{id:0width$}")))
    });
    m::DescribeConfigsRequest::default()
        .with_resources(resources.collect())
        .with_include_documentation(true)
}

/// Asks for that many missing topics, or for all topics.
async fn metadata(world: &World, count: Option<usize>) -> m::MetadataResponse {
    let topic = |number| {
        let name = StrBytes::from_string(format!("missing-{number}"));
        MetadataRequestTopic::default().with_name(Some(name.into()))
    };
    let request = m::MetadataRequest::default()
        .with_topics(count.map(|count| (0..count).map(topic).collect()))
        .with_allow_auto_topic_creation(false);
    world.call(9, &request).await
}

// W-13
#[tokio::test]
async fn requests_of_tools_and_long_lists_wait_only_for_their_own_threads() {
    let world = World::coordinating("group").await;
    let pools = &world.broker().long_requests;

    let request = settings(&world, 1);
    let mut described = pin!(world.call::<_, m::DescribeConfigsResponse>(4, &request));
    while_busy(&pools.admin, async {
        assert!(poll!(&mut described).is_pending());
        assert_eq!(metadata(&world, None).await.topics.len(), 1);
        assert!(poll!(&mut described).is_pending());
    })
    .await;
    assert_eq!(described.await.results[0].error_code, 0);

    for count in [None, Some(2000)] {
        let mut long = pin!(metadata(&world, count));
        while_busy(&pools.large, async {
            assert!(poll!(&mut long).is_pending());
            assert_eq!(metadata(&world, Some(3)).await.topics.len(), 3);
        })
        .await;
        assert_eq!(long.await.topics.len(), count.unwrap_or(1));
    }
}

// W-13
#[tokio::test]
async fn a_long_request_is_decoded_on_a_pool() {
    let world = World::coordinating("group").await;
    let pools = &world.broker().long_requests;
    // This API's handler responds at once, and needs no pool.
    let padding = Bytes::from(vec![0; FREE_BYTES]);
    let request = m::ApiVersionsRequest::default().with_unknown_tagged_field(99, padding);
    let mut response = pin!(world.call::<_, m::ApiVersionsResponse>(3, &request));
    while_busy(&pools.large, async {
        assert!(poll!(&mut response).is_pending());
    })
    .await;
    response.await;
}

// W-13
#[tokio::test]
async fn the_console_uses_the_threads_of_tools() {
    let world = World::coordinating("group").await;
    let shutdown = Shutdown::new();
    let mount = Mount::new(true);
    mount.fill(crate::console::start(world.broker(), &shutdown));
    // This handler waits for nothing else.
    let request = Request::get("/api/v1/topics/missing/messages?regex=true&filter=(")
        .header("host", "localhost")
        .extension(ConnectInfo(Connection::new(([127, 0, 0, 1], 1).into())));
    let mut response = pin!(mount.router().call(request.body(Body::empty()).unwrap()));
    while_busy(&world.broker().long_requests.admin, async {
        assert!(poll!(&mut response).is_pending());
    })
    .await;
    assert!(response.await.unwrap().status().is_client_error());
    shutdown.cancel();
}

// W-12
#[tokio::test]
async fn a_response_with_settings_ends_at_its_limit() {
    let world = World::coordinating("group").await;
    let response: m::DescribeConfigsResponse = world.call(4, &settings(&world, 2000)).await;
    let [first, .., last] = &response.results[..] else {
        panic!("too few results");
    };
    assert_eq!(first.error_code, 0);
    assert_eq!(last.error_code, ErrorCode::InvalidRequest.code());
}
