//! Changes the feature levels, and follows the removal of the retired features. Rules: D-61, U-1.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_types::METADATA_VERSION;

use crate::controller::features::{self, FeatureUpdate};
use crate::directory::settings_marker::Reading;
use crate::error::{OpenError, RequestError};
use crate::handle::Metadata;
use crate::image::Image;
use crate::quorum::calls::fetch_status;
use crate::requests::UpdateFeatures;
use crate::retired::{self, REMOVAL_LEVEL};

const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

impl Metadata {
    /// Finalizes feature levels atomically (D-61).
    pub async fn update_features(
        &self,
        updates: Vec<FeatureUpdate>,
        validate_only: bool,
    ) -> Result<(), RequestError> {
        let image = self.image();
        let removes_features = |update: &FeatureUpdate| {
            update.name == METADATA_VERSION
                && update.level >= REMOVAL_LEVEL
                && image.features().level(METADATA_VERSION) < REMOVAL_LEVEL
        };
        if updates.iter().any(removes_features)
            && let Some(obstacle) = self.older_voter().await
        {
            // An older broker gets the controller's usual message.
            features::update(&image, &updates, true)?;
            return Err(RequestError::InvalidUpdateVersion(obstacle));
        }
        let request = UpdateFeatures {
            updates,
            validate_only,
        };
        self.member.submit(request).await
    }

    /// Waits until the cluster has the current reading of the settings, and notes that in the directory.
    /// The next start then accepts all of Kafka's settings.
    pub async fn follow_reading(&self) -> Result<(), OpenError> {
        let mut images = self.subscribe();
        let is_current = |image: &Arc<Image>| retired::reading(image) == Reading::Current;
        let has_ended = images.wait_for(is_current).await.is_err();
        match has_ended {
            true => Ok(()),
            false => self.directory.adopt_reading(Reading::Current).await,
        }
    }

    /// Names a voter that may decide the request with 0.6.0. Such a controller checks only the brokers,
    /// and would raise the level without storing the settings that replace the retired features.
    async fn older_voter(&self) -> Option<String> {
        let quorum = self.describe_quorum().await;
        if quorum.leader.is_none() && !self.is_controller() {
            return Some("the quorum has no controller at the moment: try again".to_owned());
        }
        let obstacles = quorum.voters.iter().map(async |voter| {
            let id = voter.node_id.filter(|id| *id != self.directory.node_id())?;
            let address = voter.address.as_ref()?;
            match fetch_status(self.member.peers(), address, STATUS_TIMEOUT).await {
                Some(status) if status.highest_level < REMOVAL_LEVEL => Some(format!(
                    "controller {id} does not support level {REMOVAL_LEVEL} of feature '{METADATA_VERSION}': upgrade it"
                )),
                None if quorum.leader == Some(id) => Some(format!(
                    "controller {id} does not respond, so its release is unknown: try again"
                )),
                Some(_) | None => None,
            }
        });
        join_all(obstacles).await.into_iter().flatten().next()
    }
}
