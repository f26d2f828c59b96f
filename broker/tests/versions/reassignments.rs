//! Tests of the reassignment APIs on a single broker.

use strandline_wire::messages as m;
use strandline_wire::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};

use crate::client::{Broker, topic_name};
use crate::versions;

#[test]
fn invalid_reassignments_return_the_same_codes_as_kafka() {
    let broker = Broker::start(&["node.id=1"]);
    let topic = m::create_topics_request::CreatableTopic::default()
        .with_name(topic_name("t"))
        .with_num_partitions(5)
        .with_replication_factor(1);
    let _: m::CreateTopicsResponse = broker.call(
        5,
        &m::CreateTopicsRequest::default().with_topics(vec![topic]),
    );
    let cases: [(i32, Option<&[i32]>, i16); 7] = [
        (0, Some(&[1]), 0),
        (1, Some(&[]), 39),
        (2, Some(&[1, 1]), 39),
        (3, Some(&[9]), 39),
        (4, None, 85),
        (5, Some(&[1]), 3),
        (0, Some(&[1]), 42),
    ];
    let partitions = cases.map(|(index, ids, _)| {
        let replicas = ids.map(|ids| ids.iter().copied().map(m::BrokerId).collect());
        ReassignablePartition::default()
            .with_partition_index(index)
            .with_replicas(replicas)
    });
    let topics = ["t", "absent"].map(|name| {
        ReassignableTopic::default()
            .with_name(topic_name(name))
            .with_partitions(partitions.to_vec())
    });
    let request = m::AlterPartitionReassignmentsRequest::default().with_topics(topics.to_vec());
    for version in versions("AlterPartitionReassignments") {
        let response: m::AlterPartitionReassignmentsResponse = broker.call(version, &request);
        let codes: Vec<_> = response.responses[0]
            .partitions
            .iter()
            .map(|p| p.error_code)
            .collect();
        assert_eq!(codes, cases.map(|(_, _, code)| code));
        assert_eq!(response.responses[1].partitions[0].error_code, 3);
    }
    for version in versions("ListPartitionReassignments") {
        let request = m::ListPartitionReassignmentsRequest::default();
        let response: m::ListPartitionReassignmentsResponse = broker.call(version, &request);
        assert_eq!((response.error_code, response.topics.len()), (0, 0));
    }
}

#[test]
fn a_log_moves_only_to_a_log_directory() {
    use m::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
    let broker = Broker::start(&[]);
    let topic = AlterReplicaLogDirTopic::default().with_partitions(vec![0]);
    let dir = AlterReplicaLogDir::default().with_topics(vec![topic]);
    let request = m::AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
    for version in versions("AlterReplicaLogDirs") {
        let response: m::AlterReplicaLogDirsResponse = broker.call(version, &request);
        let code = response.results[0].partitions[0].error_code;
        assert_eq!(code, strandline_wire::ErrorCode::LogDirNotFound.code());
    }
}
