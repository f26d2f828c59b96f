//! Keeps brokers that start together from writing to two copies of the bucket. Rules: H-6.
//!
//! Right after a move, both copies have the recorded cut. So a broker writes its run to its location,
//! claims the location in the metadata, and then reads the other claims. Of two brokers, at least one
//! sees the other. Two addresses name one location if the other's run appears at this broker's.

use strandline_metadata::{BrokerDefaultsRecord, Image, location};
use strandline_types::BrokerId;

use crate::server::error::ServerError;
use crate::server::split_brain::SplitBrainCheck;

/// Claims this broker's location, unless a running broker uses another. The bucket must have this run.
pub(super) async fn claim(node: &SplitBrainCheck<'_>) -> Result<(), ServerError> {
    if node.config.is_in_cluster() && node.metadata.image().cuts().cut.is_some() {
        set_claim(node, Some(own_claim(node))).await?;
    }
    yield_to_others(node).await
}

/// Fails, and withdraws this broker's claim, if a running broker has claimed another location.
pub(super) async fn yield_to_others(node: &SplitBrainCheck<'_>) -> Result<(), ServerError> {
    let image = node.metadata.image();
    let own = own_claim(node);
    for broker in image.cluster().unfenced_brokers() {
        let mut entries = broker.defaults.iter();
        if !entries.any(|entry| location::is_claim(entry) && *entry != own) {
            continue;
        }
        let key = node.tier.last_run_key_of(broker.id);
        let stored = node.cut_store().runs(vec![key]).await?;
        let mut runs = stored.iter().filter_map(|stored| stored.run);
        if !runs.any(|run| run.broker_epoch >= broker.epoch) {
            set_claim(node, None).await?;
            return Err(ServerError::OtherLocation(broker.id));
        }
    }
    Ok(())
}

fn own_claim(node: &SplitBrainCheck<'_>) -> (String, String) {
    let endpoint = node.tier.bucket().endpoint().unwrap_or_default();
    location::claim(&node.config.store_url, endpoint)
}

/// Returns once the image has the change. The broker's next registration removes a claim.
async fn set_claim(
    node: &SplitBrainCheck<'_>,
    claim: Option<(String, String)>,
) -> Result<(), ServerError> {
    let broker_id = BrokerId(node.config.settings.node_id);
    let change = |image: &Image| {
        let registered = &image.cluster().broker(broker_id)?.defaults;
        let mut defaults = registered.clone();
        defaults.retain(|entry| !location::is_claim(entry));
        defaults.extend(claim.clone());
        (defaults != *registered).then_some(BrokerDefaultsRecord {
            broker_id,
            defaults,
        })
    };
    while let Some(record) = change(&node.metadata.image()) {
        if node.metadata.set_defaults(record).await.is_ok() {
            break;
        }
        // This waits for the end of an election.
        node.metadata.catch_up().await?;
    }
    Ok(())
}
