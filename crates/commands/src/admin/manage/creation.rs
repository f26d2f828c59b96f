//! Creates and grows topics for a command that then uses them.

use strandline_client::{Client, Result, Router, To, metadata_request, only, topics};
use strandline_wire::ErrorCode;

use crate::admin::requests;

/// How a new topic differs from the cluster's defaults.
#[derive(Debug, Default)]
pub(crate) struct Shape {
    pub(crate) partitions: Option<i32>,
    pub(crate) replicas: Option<i16>,
    pub(crate) settings: Vec<(String, String)>,
}

/// Returns whether the topic is new. An existing one needs no permission to create it.
pub(crate) async fn create_if_absent(router: &Router, name: &str, shape: &Shape) -> Result<bool> {
    if router.topic(name).await.is_ok() {
        return Ok(false);
    }
    let Shape {
        partitions,
        replicas,
        settings,
    } = shape;
    let step = async || match topics::create(router, name, *partitions, *replicas, settings, false)
        .await
    {
        Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => Ok(false),
        result => result.map(|()| true),
    };
    let is_new = router.change(step).await?;
    await_spread(router, name, &|partitions| partitions > 0).await;
    Ok(is_new)
}

/// Adds partitions, unless the topic has at least this total.
pub(crate) async fn grow_to(router: &Router, name: &str, total: i32) -> Result<()> {
    let step = async || match topics::grow(router, name, total, false).await {
        Err(error) if error.code() == Some(ErrorCode::InvalidPartitions) => {
            // An unconfirmed attempt may have added them.
            let present = router.topic(name).await?.partitions.len();
            if present >= total as usize {
                Ok(())
            } else {
                Err(error)
            }
        }
        result => result,
    };
    router.retry(step).await?;
    await_spread(router, name, &|partitions| partitions >= total as usize).await;
    router.refresh();
    Ok(())
}

/// Waits until each broker reports a matching number of partitions.
pub(super) async fn await_spread(router: &Router, name: &str, is_current: &dyn Fn(usize) -> bool) {
    let request = metadata_request(Some(&[name]));
    let step = async || {
        for broker in router.metadata(Some(&[])).await?.brokers {
            let topic = only(
                router
                    .send(To::Broker(broker.node_id.0), &request)
                    .await?
                    .topics,
            )?;
            if !is_current(topic.partitions.len()) {
                return Ok(false);
            }
        }
        Ok(true)
    };
    requests::await_spread(router, step).await;
}
