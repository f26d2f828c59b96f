//! The wait of a node whose cluster is below the floor. Rule: U-4.
//!
//! **Crash safety** and **cancellation**: each step follows from the image, so the next start continues.

use std::time::Duration;

use strandline_types::{BrokerId, METADATA_VERSION};

use crate::controller::features::FeatureUpdate;
use crate::error::RequestError;
use crate::floor::{self, FLOOR_METADATA_VERSION};
use crate::handle::Metadata;
use crate::image::{BrokerImage, Image};
use crate::record::SupportedFeature;
use crate::requests::FenceBroker;

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A broker that waits for the floor.
#[derive(Debug)]
pub struct WaitingBroker {
    /// `node.id`.
    pub id: BrokerId,
    /// The feature levels that it supports.
    pub features: Vec<SupportedFeature>,
    /// Whether the node has no other voters. Nothing fences its last run then.
    pub is_standalone: bool,
}

impl Metadata {
    /// Waits until the cluster has reached the floor. A broker registers its features, and the
    /// controller raises the level once every registered broker supports it.
    ///
    /// # Errors
    /// Fails if the controller rejects the broker's features.
    pub async fn reach_floor(&self, own: Option<&WaitingBroker>) -> Result<(), RequestError> {
        loop {
            let image = self.image();
            if !floor::is_below(&image) {
                return Ok(());
            }
            let outdated = own.and_then(|own| Some((own, outdated_registration(&image, own)?)));
            if let Some((own, registered)) = outdated {
                match self.register_features(own, registered).await {
                    Err(error) if !error.is_undecided() => return Err(error),
                    Ok(()) | Err(_) => {}
                }
            } else if self.member.may_raise_level() && floor::older_brokers(&image).is_empty() {
                self.raise_to_floor().await;
            }
            if floor::is_below(&self.image()) {
                self.member.peers().clock.sleep(CHECK_INTERVAL).await;
            }
        }
    }

    /// Changes nothing while the registered run may be serving. It would be another process with this
    /// `node.id`, and might not support the level.
    async fn register_features(
        &self,
        own: &WaitingBroker,
        registered: &BrokerImage,
    ) -> Result<(), RequestError> {
        if registered.fenced || own.is_standalone {
            let request = floor::with_features(registered, &own.features);
            self.member.submit(request).await?;
        } else if registered.in_controlled_shutdown {
            let BrokerImage { id, epoch, .. } = *registered;
            self.member.submit(FenceBroker { id, epoch }).await?;
        }
        Ok(())
    }

    async fn raise_to_floor(&self) {
        let update = FeatureUpdate {
            name: METADATA_VERSION.to_owned(),
            level: FLOOR_METADATA_VERSION,
            allow_downgrade: false,
        };
        match self.update_features(vec![update], false).await {
            Ok(()) => tracing::info!(
                level = FLOOR_METADATA_VERSION,
                "raised {METADATA_VERSION}: no node can return to a release without this level"
            ),
            // An older broker has registered, or another node is the controller now.
            Err(error) => tracing::debug!(%error, "did not raise {METADATA_VERSION}"),
        }
    }
}

/// Returns the broker's registration if that lacks the floor.
fn outdated_registration<'a>(image: &'a Image, own: &WaitingBroker) -> Option<&'a BrokerImage> {
    let registered = image.cluster().broker(own.id)?;
    floor::older_brokers(image)
        .contains(&own.id)
        .then_some(&**registered)
}
