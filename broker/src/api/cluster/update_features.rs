//! UpdateFeatures (57). Rule: D-61.

use strandline_metadata::FeatureUpdate;
use strandline_wire::ErrorCode;
use strandline_wire::messages::update_features_response::UpdatableFeatureResult;
use strandline_wire::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::api::context::{RequestContext, some_text};
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: UpdateFeaturesRequest,
) -> UpdateFeaturesResponse {
    let updates = request.feature_updates.iter().map(|update| FeatureUpdate {
        name: update.feature.to_string(),
        level: update.max_version_level,
        allow_downgrade: update.allow_downgrade || matches!(update.upgrade_type, 2 | 3),
    });
    let metadata = &context.broker.metadata;
    let response = UpdateFeaturesResponse::default().with_error_message(None);
    let mut types = request.feature_updates.iter().map(|it| it.upgrade_type);
    if let Some(unknown) = types.find(|it| !(1..=3).contains(it)) {
        return response
            .with_error_code(ErrorCode::InvalidUpdateVersion.code())
            .with_error_message(some_text(format!("upgrade type {unknown} is unknown")));
    }
    match metadata
        .update_features(updates.collect(), request.validate_only)
        .await
    {
        Ok(()) => {
            // Kafka sends the name of the code 0.
            let result = UpdatableFeatureResult::default().with_error_message(some_text("NONE"));
            let updates = request.feature_updates.into_iter();
            response.with_results(
                updates
                    .map(|it| result.clone().with_feature(it.feature))
                    .collect(),
            )
        }
        Err(error) => response
            .with_error_code(error_codes::for_metadata(&error).code())
            .with_error_message(some_text(error.to_string())),
    }
}
