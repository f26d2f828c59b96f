//! Tests that a panic in a background task stops the broker.

use futures::poll;

use crate::server::error::ServerError;
use crate::server::failed;
use crate::tests::model::late_commits::world;

#[tokio::test]
async fn task_panic_stops_the_broker() {
    let world = world().await;
    let mut failed = std::pin::pin!(failed(world.broker()));
    assert!(poll!(&mut failed).is_pending());
    let tasks = &world.broker().tasks;
    tasks.spawn("breaks", async { panic!("on purpose") });
    let why = failed.await;
    assert!(matches!(why, ServerError::Panicked(panic) if panic.task == "breaks"));
}
