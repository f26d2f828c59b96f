//! UpdateFeatures (57). Rule: D-61.

use strandline_metadata::{FeatureUpdate, Metadata};
use strandline_wire::ErrorCode;
use strandline_wire::messages::update_features_response::UpdatableFeatureResult;
use strandline_wire::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::api::context::{RequestContext, some_text};
use crate::api::refusals::Refusal;
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: UpdateFeaturesRequest,
) -> UpdateFeaturesResponse {
    apply(&context.broker.metadata, context.version(), &request).await
}

pub(crate) async fn apply(
    metadata: &Metadata,
    version: i16,
    request: &UpdateFeaturesRequest,
) -> UpdateFeaturesResponse {
    let updates = request.feature_updates.iter().map(|update| FeatureUpdate {
        name: update.feature.to_string(),
        level: update.max_version_level,
        allow_downgrade: update.allow_downgrade || matches!(update.upgrade_type, 2 | 3),
    });
    let refuse = |code, why: String| request.refusal(version, code, &why);
    let mut types = request
        .feature_updates
        .iter()
        .map(|update| update.upgrade_type);
    if let Some(unknown) = types.find(|upgrade_type| !(1..=3).contains(upgrade_type)) {
        let why = format!("upgrade type {unknown} is unknown");
        return refuse(ErrorCode::InvalidUpdateVersion, why);
    }
    let updated = metadata.update_features(updates.collect(), request.validate_only);
    if let Err(error) = updated.await {
        return refuse(error_codes::for_metadata(&error), error.to_string());
    }
    // Kafka sends the name of the code 0.
    let result = UpdatableFeatureResult::default().with_error_message(some_text("NONE"));
    let updates = request.feature_updates.iter();
    let results = updates.map(|update| result.clone().with_feature(update.feature.clone()));
    UpdateFeaturesResponse::default()
        .with_error_message(None)
        .with_results(results.collect())
}
