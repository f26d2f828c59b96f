//! Sets the throttle time in a response of any API (W-9).

use kafka_protocol::messages as m;
use kafka_protocol::protocol::Encodable;

/// A response that can report a quota violation.
pub trait ThrottleTime: Encodable {
    /// Sets `throttle_time_ms`. APIs and versions without that field ignore it.
    fn set_throttle_time(&mut self, ms: i32);
}

macro_rules! responses {
    (with: $($with:ident)*; without: $($without:ident)*;) => {
        $(impl ThrottleTime for m::$with {
            fn set_throttle_time(&mut self, ms: i32) {
                self.throttle_time_ms = ms;
            }
        })*
        $(impl ThrottleTime for m::$without {
            fn set_throttle_time(&mut self, _: i32) {}
        })*
    };
}

responses! {
    with:
        ProduceResponse
        FetchResponse
        ListOffsetsResponse
        MetadataResponse
        OffsetCommitResponse
        OffsetFetchResponse
        FindCoordinatorResponse
        JoinGroupResponse
        HeartbeatResponse
        LeaveGroupResponse
        SyncGroupResponse
        DescribeGroupsResponse
        ConsumerGroupHeartbeatResponse
        ConsumerGroupDescribeResponse
        ShareGroupHeartbeatResponse
        ShareGroupDescribeResponse
        ShareFetchResponse
        ShareAcknowledgeResponse
        DescribeShareGroupOffsetsResponse
        AlterShareGroupOffsetsResponse
        DeleteShareGroupOffsetsResponse
        ListConfigResourcesResponse
        ListGroupsResponse
        ApiVersionsResponse
        CreateTopicsResponse
        DeleteTopicsResponse
        DeleteRecordsResponse
        InitProducerIdResponse
        OffsetForLeaderEpochResponse
        AddPartitionsToTxnResponse
        AddOffsetsToTxnResponse
        EndTxnResponse
        TxnOffsetCommitResponse
        DescribeAclsResponse
        CreateAclsResponse
        DeleteAclsResponse
        DescribeConfigsResponse
        AlterConfigsResponse
        DescribeLogDirsResponse
        CreatePartitionsResponse
        DeleteGroupsResponse
        ElectLeadersResponse
        IncrementalAlterConfigsResponse
        AlterPartitionReassignmentsResponse
        ListPartitionReassignmentsResponse
        OffsetDeleteResponse
        DescribeClientQuotasResponse
        AlterClientQuotasResponse
        DescribeUserScramCredentialsResponse
        AlterUserScramCredentialsResponse
        UpdateFeaturesResponse
        DescribeClusterResponse
        DescribeProducersResponse
        UnregisterBrokerResponse
        UnregisterControllerResponse
        DescribeTransactionsResponse
        ListTransactionsResponse
        DescribeTopicPartitionsResponse
        AlterReplicaLogDirsResponse
        AddRaftVoterResponse
        CreateDelegationTokenResponse
        RenewDelegationTokenResponse
        ExpireDelegationTokenResponse
        DescribeDelegationTokenResponse
        RemoveRaftVoterResponse;
    without:
        SaslHandshakeResponse
        SaslAuthenticateResponse
        WriteTxnMarkersResponse
        DescribeQuorumResponse;
}
