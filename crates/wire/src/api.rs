//! The table of supported APIs and versions (rules ).

use kafka_protocol::messages as m;
use kafka_protocol::protocol::Message;

macro_rules! apis {
    ($($name:ident = $key:literal, $request:ident, min $min:literal, flexible $flexible:literal $(, max $max:literal)?;)*) => {
        /// An API that the broker fully supports.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[expect(missing_docs, reason = "the variants use Kafka's names")]
        pub enum Api { $($name,)* }

        const SERVED: &[ServedApi] = &[$(ServedApi {
            api: Api::$name,
            name: stringify!($name),
            key: $key,
            min: $min,
            max: [$($max,)? <m::$request as Message>::VERSIONS.max][0],
            codec_max: <m::$request as Message>::VERSIONS.max,
            first_flexible: $flexible,
        },)*];
    };
}

// `min` is the oldest version that current clients need. The maximum is the newest version that
// `kafka-protocol` supports, unless `newer.rs` adds one.
apis! {
    Produce = 0, ProduceRequest, min 3, flexible 9;
    Fetch = 1, FetchRequest, min 4, flexible 12;
    ListOffsets = 2, ListOffsetsRequest, min 1, flexible 6, max 11;
    Metadata = 3, MetadataRequest, min 0, flexible 9;
    OffsetCommit = 8, OffsetCommitRequest, min 2, flexible 8;
    OffsetFetch = 9, OffsetFetchRequest, min 1, flexible 6;
    FindCoordinator = 10, FindCoordinatorRequest, min 0, flexible 3;
    JoinGroup = 11, JoinGroupRequest, min 0, flexible 6;
    Heartbeat = 12, HeartbeatRequest, min 0, flexible 4;
    LeaveGroup = 13, LeaveGroupRequest, min 0, flexible 4;
    SyncGroup = 14, SyncGroupRequest, min 0, flexible 4;
    DescribeGroups = 15, DescribeGroupsRequest, min 0, flexible 5;
    ListGroups = 16, ListGroupsRequest, min 0, flexible 3;
    SaslHandshake = 17, SaslHandshakeRequest, min 0, flexible 32767;
    ApiVersions = 18, ApiVersionsRequest, min 0, flexible 3, max 5;
    CreateTopics = 19, CreateTopicsRequest, min 2, flexible 5;
    DeleteTopics = 20, DeleteTopicsRequest, min 1, flexible 4;
    DeleteRecords = 21, DeleteRecordsRequest, min 0, flexible 2;
    InitProducerId = 22, InitProducerIdRequest, min 0, flexible 2;
    OffsetForLeaderEpoch = 23, OffsetForLeaderEpochRequest, min 2, flexible 4;
    AddPartitionsToTxn = 24, AddPartitionsToTxnRequest, min 0, flexible 3;
    AddOffsetsToTxn = 25, AddOffsetsToTxnRequest, min 0, flexible 3;
    EndTxn = 26, EndTxnRequest, min 0, flexible 3;
    WriteTxnMarkers = 27, WriteTxnMarkersRequest, min 1, flexible 1;
    TxnOffsetCommit = 28, TxnOffsetCommitRequest, min 0, flexible 3;
    DescribeAcls = 29, DescribeAclsRequest, min 1, flexible 2;
    CreateAcls = 30, CreateAclsRequest, min 1, flexible 2;
    DeleteAcls = 31, DeleteAclsRequest, min 1, flexible 2;
    DescribeConfigs = 32, DescribeConfigsRequest, min 1, flexible 4;
    AlterConfigs = 33, AlterConfigsRequest, min 0, flexible 2;
    AlterReplicaLogDirs = 34, AlterReplicaLogDirsRequest, min 1, flexible 2;
    DescribeLogDirs = 35, DescribeLogDirsRequest, min 1, flexible 2, max 5;
    SaslAuthenticate = 36, SaslAuthenticateRequest, min 0, flexible 2;
    CreatePartitions = 37, CreatePartitionsRequest, min 0, flexible 2;
    CreateDelegationToken = 38, CreateDelegationTokenRequest, min 1, flexible 2;
    RenewDelegationToken = 39, RenewDelegationTokenRequest, min 1, flexible 2;
    ExpireDelegationToken = 40, ExpireDelegationTokenRequest, min 1, flexible 2;
    DescribeDelegationToken = 41, DescribeDelegationTokenRequest, min 1, flexible 2;
    DeleteGroups = 42, DeleteGroupsRequest, min 0, flexible 2;
    ElectLeaders = 43, ElectLeadersRequest, min 0, flexible 2;
    IncrementalAlterConfigs = 44, IncrementalAlterConfigsRequest, min 0, flexible 1;
    AlterPartitionReassignments = 45, AlterPartitionReassignmentsRequest, min 0, flexible 0;
    ListPartitionReassignments = 46, ListPartitionReassignmentsRequest, min 0, flexible 0;
    OffsetDelete = 47, OffsetDeleteRequest, min 0, flexible 32767;
    DescribeClientQuotas = 48, DescribeClientQuotasRequest, min 0, flexible 1;
    AlterClientQuotas = 49, AlterClientQuotasRequest, min 0, flexible 1;
    DescribeUserScramCredentials = 50, DescribeUserScramCredentialsRequest, min 0, flexible 0;
    AlterUserScramCredentials = 51, AlterUserScramCredentialsRequest, min 0, flexible 0;
    DescribeQuorum = 55, DescribeQuorumRequest, min 0, flexible 0;
    UpdateFeatures = 57, UpdateFeaturesRequest, min 0, flexible 0;
    DescribeCluster = 60, DescribeClusterRequest, min 0, flexible 0;
    DescribeProducers = 61, DescribeProducersRequest, min 0, flexible 0;
    UnregisterBroker = 64, UnregisterBrokerRequest, min 0, flexible 0;
    DescribeTransactions = 65, DescribeTransactionsRequest, min 0, flexible 0;
    ListTransactions = 66, ListTransactionsRequest, min 0, flexible 0;
    ConsumerGroupHeartbeat = 68, ConsumerGroupHeartbeatRequest, min 0, flexible 0;
    ConsumerGroupDescribe = 69, ConsumerGroupDescribeRequest, min 0, flexible 0;
    ListConfigResources = 74, ListConfigResourcesRequest, min 0, flexible 0;
    DescribeTopicPartitions = 75, DescribeTopicPartitionsRequest, min 0, flexible 0;
    AddRaftVoter = 80, AddRaftVoterRequest, min 0, flexible 0;
    RemoveRaftVoter = 81, RemoveRaftVoterRequest, min 0, flexible 0;
    // The codec lacks this API. Its request and response have the bytes of UnregisterBroker's.
    UnregisterController = 94, UnregisterBrokerRequest, min 0, flexible 0, max 0;
}

/// A supported API and its version range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServedApi {
    /// The API.
    pub api: Api,
    /// Kafka's name.
    pub name: &'static str,
    /// The API key.
    pub key: i16,
    /// Oldest supported version (inclusive).
    pub min: i16,
    /// Newest supported version (inclusive).
    pub max: i16,
    /// Newest version that `kafka-protocol` encodes and decodes (inclusive).
    pub codec_max: i16,
    /// First version with the flexible encoding (W-4).
    pub first_flexible: i16,
}

impl ServedApi {
    /// Returns the minimum version that ApiVersions advertises. Old librdkafka versions only
    /// compress if the range for Produce starts at 0.
    pub fn advertised_min(&self) -> i16 {
        if self.api == Api::Produce {
            0
        } else {
            self.min
        }
    }

    /// Returns `true` if the version is supported.
    pub fn serves(&self, version: i16) -> bool {
        (self.min..=self.max).contains(&version)
    }

    /// Returns `true` if the version has the flexible encoding.
    pub fn is_flexible(&self, version: i16) -> bool {
        version >= self.first_flexible
    }

    /// Returns the version of the response header. ApiVersions always uses version 0 (W-3).
    pub fn response_header_version(&self, version: i16) -> i16 {
        i16::from(self.api != Api::ApiVersions && self.is_flexible(version))
    }
}

/// Returns all supported APIs, sorted by key.
pub fn served_apis() -> &'static [ServedApi] {
    SERVED
}

/// Looks up an API by key. Returns `None` if it is not supported.
pub fn served(key: i16) -> Option<&'static ServedApi> {
    SERVED
        .binary_search_by_key(&key, |row| row.key)
        .ok()
        .map(|at| &SERVED[at])
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::ApiKey;

    #[test]
    fn the_table_is_sorted_and_agrees_with_the_codec() {
        assert!(SERVED.windows(2).all(|w| w[0].key < w[1].key));
        for row in SERVED
            .iter()
            .filter(|row| row.api != Api::UnregisterController)
        {
            let key = ApiKey::try_from(row.key).unwrap();
            for version in row.min..=row.max {
                assert_eq!(
                    key.request_header_version(version),
                    if row.is_flexible(version) { 2 } else { 1 },
                    "{} {version}",
                    row.name
                );
                assert_eq!(
                    key.response_header_version(version),
                    row.response_header_version(version),
                    "{} {version}",
                    row.name
                );
            }
        }
    }

    //
    #[test]
    fn advertised_ranges_suit_old_clients() {
        assert_eq!(served(0).unwrap().advertised_min(), 0);
        assert_eq!(served(11).unwrap().advertised_min(), 0);
        assert_eq!((served(8).unwrap().max, served(9).unwrap().max), (9, 9));
    }
}
