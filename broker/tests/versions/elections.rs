//! Tests ElectLeaders.

use super::*;

#[test]
fn every_version_reports_a_result_for_each_partition() {
    let broker = Broker::start(&[]);
    create_topic(&broker, 5, "t", 1);
    let topic = m::elect_leaders_request::TopicPartitions::default()
        .with_topic(topic_name("t"))
        .with_partitions(vec![0, 1]);
    let request = m::ElectLeadersRequest::default().with_topic_partitions(Some(vec![topic]));
    for version in versions("ElectLeaders") {
        let response: m::ElectLeadersResponse = broker.call(version, &request);
        let results = &response.replica_election_results[0].partition_result;
        let codes: Vec<_> = results.iter().map(|result| result.error_code).collect();
        assert_eq!(codes, [84, 3], "version {version}");
    }
}
