//! ListConfigResources (74). Version 0 lists only client metrics subscriptions.

use strandline_metadata::ConfigResourceType::{self, Broker, ClientMetrics, Group, Topic};
use strandline_wire::ErrorCode;
use strandline_wire::messages::list_config_resources_response::ConfigResource;
use strandline_wire::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};

use crate::api::admin::loggers::BROKER_LOGGER;
use crate::api::context::{RequestContext, text};

pub(crate) async fn handle(
    context: &RequestContext,
    request: ListConfigResourcesRequest,
) -> ListConfigResourcesResponse {
    let response = ListConfigResourcesResponse::default();
    let all = [
        Group.id(),
        ClientMetrics.id(),
        BROKER_LOGGER,
        Broker.id(),
        Topic.id(),
    ];
    let requested = match (context.version(), &*request.resource_types) {
        (0, _) => &[ClientMetrics.id()],
        (_, []) => &all[..],
        (_, requested) => requested,
    };
    if !requested.iter().all(|kind| all.contains(kind)) {
        return response.with_error_code(ErrorCode::UnsupportedVersion.code());
    }
    let image = context.broker.image();
    let names = |kind: i8| -> Vec<String> {
        match ConfigResourceType::from_id(kind) {
            Some(Topic) => image
                .topics()
                .iter()
                .map(|topic| topic.name().to_string())
                .collect(),
            Some(Broker) | None => image
                .cluster()
                .brokers()
                .map(|broker| broker.id.to_string())
                .collect(),
            // These exist as resources only while they have an override.
            Some(kind @ (Group | ClientMetrics)) => {
                let resources = image
                    .configs()
                    .iter()
                    .filter(|(resource, _)| resource.kind == kind);
                resources
                    .map(|(resource, _)| resource.name.clone())
                    .collect()
            }
        }
    };
    let kinds = all.into_iter().filter(|kind| requested.contains(kind));
    let resources = kinds.flat_map(|kind| {
        names(kind).into_iter().map(move |name| {
            ConfigResource::default()
                .with_resource_type(kind)
                .with_resource_name(text(name))
        })
    });
    response.with_config_resources(resources.collect())
}
