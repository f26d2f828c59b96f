//! Tests of the quorum APIs on a standalone node.

use strandline_wire::ErrorCode;
use strandline_wire::messages as m;
use uuid::Uuid;

use crate::client::{Broker, text, topic_name};
use crate::versions;

/// Sends DescribeQuorum. Returns the quorum's state and the error code for a partition that does
/// not exist.
fn describe(
    broker: &Broker,
    version: i16,
) -> (
    m::describe_quorum_response::PartitionData,
    Option<ErrorCode>,
) {
    use m::describe_quorum_request as r;
    let partitions = [0, 1].map(|index| r::PartitionData::default().with_partition_index(index));
    let topic = r::TopicData::default()
        .with_topic_name(topic_name("__cluster_metadata"))
        .with_partitions(partitions.to_vec());
    let request = m::DescribeQuorumRequest::default().with_topics(vec![topic]);
    let response: m::DescribeQuorumResponse = broker.call(version, &request);
    assert_eq!(response.error_code, 0);
    let [quorum, other] = &response.topics[0].partitions[..] else {
        panic!("{response:?}");
    };
    let code = ErrorCode::from_code(other.error_code);
    (quorum.clone(), code)
}

#[test]
fn standalone_node_leads_its_quorum() {
    let broker = Broker::start(&["node.id=4"]);
    for version in versions("DescribeQuorum") {
        let (quorum, other) = describe(&broker, version);
        assert_eq!(other, Some(ErrorCode::UnknownTopicOrPartition));
        assert_eq!((quorum.error_code, quorum.leader_id.0), (0, 4));
        assert!(quorum.leader_epoch > 0 && quorum.high_watermark > 0);
        assert_eq!(quorum.observers, []);
        let [voter] = &quorum.current_voters[..] else {
            panic!("{quorum:?}");
        };
        assert_eq!(voter.replica_id.0, 4);
        assert_eq!(voter.log_end_offset, quorum.high_watermark);
    }
}

#[test]
fn unknown_nodes_cannot_be_removed() {
    let broker = Broker::start(&[]);
    for version in versions("UnregisterBroker") {
        let request = m::UnregisterBrokerRequest::default().with_broker_id(9.into());
        let response: m::UnregisterBrokerResponse = broker.call(version, &request);
        let code = ErrorCode::from_code(response.error_code);
        assert_eq!(code, Some(ErrorCode::BrokerIdNotRegistered));
    }
    for version in versions("RemoveRaftVoter") {
        let remove = |cluster: Option<&str>| {
            let request = m::RemoveRaftVoterRequest::default()
                .with_cluster_id(cluster.map(text))
                .with_voter_id(9)
                .with_voter_directory_id(Uuid::from_u64_pair(9, 0));
            let response: m::RemoveRaftVoterResponse = broker.call(version, &request);
            ErrorCode::from_code(response.error_code)
        };
        let no_directory = m::RemoveRaftVoterRequest::default().with_cluster_id(None);
        let response: m::RemoveRaftVoterResponse = broker.call(version, &no_directory);
        assert_eq!(response.error_code, ErrorCode::InvalidRequest.code());
        assert_eq!(remove(None), Some(ErrorCode::VoterNotFound));
        assert_eq!(
            remove(Some("other")),
            Some(ErrorCode::InconsistentClusterId)
        );
    }
}

#[test]
fn a_request_adds_no_voter() {
    let broker = Broker::start(&[]);
    for version in versions("AddRaftVoter") {
        let request = m::AddRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_voter_directory_id(Uuid::from_u64_pair(9, 0))
            .with_listeners(vec![<_>::default()]);
        let response: m::AddRaftVoterResponse = broker.call(version, &request);
        assert_eq!(response.error_code, ErrorCode::UnsupportedVersion.code());
    }
}
