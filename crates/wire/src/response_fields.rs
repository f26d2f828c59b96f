//! Reaches the error codes and the throttle time in a response of any API. Rules: W-9.
//!
//! The broker counts the error codes, and sets the throttle time.

use kafka_protocol::messages as m;
use kafka_protocol::protocol::Encodable;

/// A response that can report a quota violation.
pub trait ThrottleTime: Encodable {
    /// Sets `throttle_time_ms`. APIs and versions without that field ignore it.
    fn set_throttle_time(&mut self, ms: i32);
}

/// A response that can contain error codes.
pub trait ResponseErrors {
    /// Calls `visit` with each error code of the response and of its items, including 0.
    fn visit_errors(&self, visit: &mut impl FnMut(i16));
}

/// Follows a path of fields. All fields but the last are arrays.
macro_rules! visit {
    ($visit:ident, $item:ident, $code:ident) => { $visit($item.$code) };
    ($visit:ident, $item:ident, $array:ident $($rest:ident)+) => {
        for item in &$item.$array {
            visit!($visit, item, $($rest)+);
        }
    };
}

macro_rules! errors {
    ($response:ident: $($($field:ident).+),+) => {
        impl ResponseErrors for m::$response {
            fn visit_errors(&self, visit: &mut impl FnMut(i16)) {
                let response = self;
                $(visit!(visit, response, $($field)+);)+
            }
        }
    };
}

/// Implements both traits. A row has a response and the paths of its error codes.
macro_rules! responses {
    (with_throttle_time: $($response:ident: $($($field:ident).+),+;)*) => {
        $(errors!($response: $($($field).+),+);)*
        $(impl ThrottleTime for m::$response {
            fn set_throttle_time(&mut self, ms: i32) {
                self.throttle_time_ms = ms;
            }
        })*
    };
    (without_throttle_time: $($response:ident: $($($field:ident).+),+;)*) => {
        $(errors!($response: $($($field).+),+);)*
        $(impl ThrottleTime for m::$response {
            fn set_throttle_time(&mut self, _: i32) {}
        })*
    };
}

responses! {
    with_throttle_time:
    ProduceResponse: responses.partition_responses.error_code;
    FetchResponse: error_code, responses.partitions.error_code;
    ListOffsetsResponse: topics.partitions.error_code;
    MetadataResponse: error_code, topics.error_code, topics.partitions.error_code;
    OffsetCommitResponse: topics.partitions.error_code;
    OffsetFetchResponse: error_code, groups.error_code, topics.partitions.error_code,
        groups.topics.partitions.error_code;
    FindCoordinatorResponse: error_code, coordinators.error_code;
    JoinGroupResponse: error_code;
    HeartbeatResponse: error_code;
    LeaveGroupResponse: error_code, members.error_code;
    SyncGroupResponse: error_code;
    DescribeGroupsResponse: groups.error_code;
    ConsumerGroupHeartbeatResponse: error_code;
    ConsumerGroupDescribeResponse: groups.error_code;
    ShareGroupHeartbeatResponse: error_code;
    ShareGroupDescribeResponse: groups.error_code;
    ShareFetchResponse: error_code, responses.partitions.error_code,
        responses.partitions.acknowledge_error_code;
    ShareAcknowledgeResponse: error_code, responses.partitions.error_code;
    DescribeShareGroupOffsetsResponse: groups.error_code, groups.topics.partitions.error_code;
    AlterShareGroupOffsetsResponse: error_code, responses.partitions.error_code;
    DeleteShareGroupOffsetsResponse: error_code, responses.error_code;
    ListConfigResourcesResponse: error_code;
    ListGroupsResponse: error_code;
    ApiVersionsResponse: error_code;
    CreateTopicsResponse: topics.error_code;
    DeleteTopicsResponse: responses.error_code;
    DeleteRecordsResponse: topics.partitions.error_code;
    InitProducerIdResponse: error_code;
    OffsetForLeaderEpochResponse: topics.partitions.error_code;
    AddPartitionsToTxnResponse: error_code,
        results_by_topic_v3_and_below.results_by_partition.partition_error_code,
        results_by_transaction.topic_results.results_by_partition.partition_error_code;
    AddOffsetsToTxnResponse: error_code;
    EndTxnResponse: error_code;
    TxnOffsetCommitResponse: topics.partitions.error_code;
    DescribeAclsResponse: error_code;
    CreateAclsResponse: results.error_code;
    DeleteAclsResponse: filter_results.error_code, filter_results.matching_acls.error_code;
    DescribeConfigsResponse: results.error_code;
    AlterConfigsResponse: responses.error_code;
    DescribeLogDirsResponse: error_code, results.error_code;
    CreatePartitionsResponse: results.error_code;
    DeleteGroupsResponse: results.error_code;
    ElectLeadersResponse: error_code, replica_election_results.partition_result.error_code;
    IncrementalAlterConfigsResponse: responses.error_code;
    AlterPartitionReassignmentsResponse: error_code, responses.partitions.error_code;
    ListPartitionReassignmentsResponse: error_code;
    OffsetDeleteResponse: error_code, topics.partitions.error_code;
    DescribeClientQuotasResponse: error_code;
    AlterClientQuotasResponse: entries.error_code;
    DescribeUserScramCredentialsResponse: error_code, results.error_code;
    AlterUserScramCredentialsResponse: results.error_code;
    UpdateFeaturesResponse: error_code, results.error_code;
    DescribeClusterResponse: error_code;
    DescribeProducersResponse: topics.partitions.error_code;
    UnregisterBrokerResponse: error_code;
    UnregisterControllerResponse: error_code;
    DescribeTransactionsResponse: transaction_states.error_code;
    ListTransactionsResponse: error_code;
    DescribeTopicPartitionsResponse: topics.error_code, topics.partitions.error_code;
    AlterReplicaLogDirsResponse: results.partitions.error_code;
    AddRaftVoterResponse: error_code;
    CreateDelegationTokenResponse: error_code;
    RenewDelegationTokenResponse: error_code;
    ExpireDelegationTokenResponse: error_code;
    DescribeDelegationTokenResponse: error_code;
    RemoveRaftVoterResponse: error_code;
}

responses! {
    without_throttle_time:
    SaslHandshakeResponse: error_code;
    SaslAuthenticateResponse: error_code;
    WriteTxnMarkersResponse: markers.topics.partitions.error_code;
    DescribeQuorumResponse: error_code, topics.partitions.error_code;
}
