//! Applies `controller_mutation_rate` to requests that create or delete partitions. Rules: D-10.

use strandline_metadata::{Image, NewPartitions, NewTopic, RequestError, TopicRef};
use strandline_types::{TopicName, size_or_zero};
use strandline_wire::Api;

use crate::api::context::RequestContext;
use crate::cluster::auto_create::AutoCreation;

type PerTopic<R> = Result<Vec<Result<R, RequestError>>, RequestError>;

/// A change of one topic.
pub(crate) trait Mutation {
    /// Returns the number of partitions that the change would create or delete, or 0 if it will fail.
    fn cost(&self, image: &Image, default_partitions: i32) -> usize;
}

/// Passes the changes that the quota admits to `submit`, and returns one result for every change.
pub(crate) async fn within_quota<T: Mutation, R, F: Future<Output = PerTopic<R>>>(
    context: &RequestContext,
    changes: Vec<T>,
    submit: impl FnOnce(Vec<T>) -> F,
) -> Vec<Result<R, RequestError>> {
    // All changes were denied. A client that disconnects during a wait would leave unknown results
    // in the audit log.
    if changes.is_empty() {
        return Vec::new();
    }
    let Some(meter) = &context.meter else {
        let count = changes.len();
        let fail_all = |error: RequestError| (0..count).map(|_| Err(error.clone())).collect();
        return submit(changes).await.unwrap_or_else(fail_all);
    };
    let image = context.broker.metadata.image();
    let default = context.broker.config.num_partitions();
    let costs: Vec<_> = changes
        .iter()
        .map(|change| change.cost(&image, default))
        .collect();
    // Older versions do not know the error, so they are only throttled.
    let is_strict = context.version()
        >= match context.header.api.api {
            Api::CreateTopics => 6,
            Api::DeleteTopics => 5,
            _ => 3,
        };
    let mut admitted = meter.admit_mutations(&costs);
    if !is_strict {
        admitted.fill(true);
    }
    let changes = changes
        .into_iter()
        .zip(&admitted)
        .filter(|(_, is_admitted)| **is_admitted);
    let mut decided = submit(changes.map(|(change, _)| change).collect())
        .await
        .map(Vec::into_iter);
    let result = |is_admitted: &bool| match &mut decided {
        _ if !is_admitted => Err(RequestError::ThrottlingQuotaExceeded),
        Ok(each) => each.next().unwrap_or(Err(RequestError::Timeout)),
        Err(error) => Err(error.clone()),
    };
    let results: Vec<_> = admitted.iter().map(result).collect();
    // A change that timed out may still be committed.
    let applied = costs.iter().zip(&results);
    let applied =
        applied.filter(|(_, result)| matches!(result, Ok(_) | Err(RequestError::Timeout)));
    let partitions = applied.map(|(cost, _)| cost).sum();
    meter.mutated(partitions, !is_strict || admitted.contains(&false));
    results
}

/// Charges a topic that a Metadata request has created. Such a request is only throttled.
pub(crate) fn charge_auto_creation(
    context: &RequestContext,
    name: &TopicName,
    outcome: AutoCreation,
) {
    let is_created = outcome == AutoCreation::InProgress && !name.is_internal();
    if let Some(meter) = context.meter.as_ref().filter(|_| is_created) {
        let partitions = context.broker.config.num_partitions();
        meter.mutated(size_or_zero(partitions), true);
    }
}

impl Mutation for NewTopic {
    fn cost(&self, image: &Image, default_partitions: i32) -> usize {
        match (self.assignments.len(), self.num_partitions) {
            _ if image.topics().by_name(&self.name).is_some() => 0,
            _ if TopicName::new(&self.name).is_err() => 0,
            (0, -1) => size_or_zero(default_partitions),
            (0, given) => size_or_zero(given),
            (assigned, _) => assigned,
        }
    }
}

impl Mutation for NewPartitions {
    fn cost(&self, image: &Image, _: i32) -> usize {
        let count = size_or_zero(self.count);
        let topic = image.topics().by_name(&self.name);
        topic.map_or(0, |topic| count.saturating_sub(topic.partitions().len()))
    }
}

impl Mutation for TopicRef {
    fn cost(&self, image: &Image, _: i32) -> usize {
        let topic = match self {
            Self::Name(name) => image.topics().by_name(name),
            Self::Id(id) => image.topics().by_id(*id),
        };
        topic.map_or(0, |topic| topic.partitions().len())
    }
}
