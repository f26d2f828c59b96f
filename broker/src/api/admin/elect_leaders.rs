//! ElectLeaders (43): preferred and unclean leader elections. Rules: R-17.

use strandline_metadata::{Election, ElectionResult};
use strandline_types::millis_or_zero;
use strandline_wire::ErrorCode;
use strandline_wire::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use strandline_wire::messages::{ElectLeadersRequest, ElectLeadersResponse, TopicName};

use crate::api::context::{RequestContext, some_text, text};
use crate::api::distinct::distinct;
use crate::error_codes;

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

pub(crate) async fn handle(
    context: &RequestContext,
    request: ElectLeadersRequest,
) -> ElectLeadersResponse {
    let election = match request.election_type {
        PREFERRED => Election::Preferred,
        UNCLEAN => Election::Unclean,
        _ => {
            let why = "the election type is unknown";
            return failed(&request, context.version(), ErrorCode::InvalidRequest, why);
        }
    };
    let partitions = request.topic_partitions.as_ref().map(|topics| {
        let named = topics.iter().flat_map(|topic| {
            let name = topic.topic.to_string();
            topic
                .partitions
                .iter()
                .map(move |index| (name.clone(), *index))
        });
        distinct(named.collect::<Vec<_>>(), Clone::clone).collect()
    });
    let timeout = millis_or_zero(request.timeout_ms);
    let elected = context
        .broker
        .controller
        .elect_leaders(election, partitions, timeout);
    let elected = match elected.await {
        Ok(elected) => elected,
        Err(error) => {
            return failed(
                &request,
                context.version(),
                error_codes::for_metadata(&error),
                &error.to_string(),
            );
        }
    };
    let mut results: Vec<ReplicaElectionResult> = Vec::new();
    for (topic, index, elected) in elected {
        let (code, message) = code(election, elected);
        let result = PartitionResult::default()
            .with_partition_id(index)
            .with_error_code(code.code())
            .with_error_message(message.and_then(some_text));
        match results.last_mut() {
            Some(last) if last.topic.as_str() == topic => last.partition_result.push(result),
            _ => results.push(
                ReplicaElectionResult::default()
                    .with_topic(TopicName(text(topic)))
                    .with_partition_result(vec![result]),
            ),
        }
    }
    ElectLeadersResponse::default().with_replica_election_results(results)
}

/// Sets the error on every requested partition, because version 0 has no top-level error.
pub(crate) fn failed(
    request: &ElectLeadersRequest,
    version: i16,
    code: ErrorCode,
    why: &str,
) -> ElectLeadersResponse {
    let topics = request.topic_partitions.iter().flatten().map(|topic| {
        let results = topic.partitions.iter().map(|index| {
            PartitionResult::default()
                .with_partition_id(*index)
                .with_error_code(code.code())
                .with_error_message(some_text(why))
        });
        ReplicaElectionResult::default()
            .with_topic(topic.topic.clone())
            .with_partition_result(results.collect())
    });
    ElectLeadersResponse::default()
        .with_error_code(if version == 0 { 0 } else { code.code() })
        .with_replica_election_results(topics.collect())
}

fn code(election: Election, elected: ElectionResult) -> (ErrorCode, Option<&'static str>) {
    match (elected, election) {
        (ElectionResult::Yes, _) => (ErrorCode::None, None),
        (ElectionResult::NotNeeded, _) => (
            ErrorCode::ElectionNotNeeded,
            Some("the partition does not need a leader election"),
        ),
        (ElectionResult::NotPossible, Election::Preferred) => (
            ErrorCode::PreferredLeaderNotAvailable,
            Some("the preferred replica is not in sync, or its broker is unavailable or unhealthy"),
        ),
        (ElectionResult::NotPossible, Election::Unclean) => (
            ErrorCode::EligibleLeadersNotAvailable,
            Some("no broker with a replica is available"),
        ),
        (ElectionResult::Unknown, _) => (
            ErrorCode::UnknownTopicOrPartition,
            Some("there is no such partition"),
        ),
    }
}

#[cfg(test)]
mod tests {
    use strandline_wire::messages::elect_leaders_request::TopicPartitions;

    use super::*;

    #[test]
    fn version_0_reports_a_failure_only_on_the_partitions() {
        let topic = TopicPartitions::default().with_partitions(vec![0]);
        let request = ElectLeadersRequest::default().with_topic_partitions(Some(vec![topic]));
        for (version, top_level) in [(0, 0), (1, 7)] {
            let response = failed(&request, version, ErrorCode::RequestTimedOut, "");
            let partition = &response.replica_election_results[0].partition_result[0];
            assert_eq!((response.error_code, partition.error_code), (top_level, 7));
        }
    }
}
