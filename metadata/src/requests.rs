//! Declares all controller requests, each with its reply type and its handler.
//!
//! Requests are sent to the leader as JSON, so older and newer nodes can understand each other.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strandline_types::{Acl, BrokerId, ProducerId, TopicId};
use uuid::Uuid;

use crate::controller::acls::{self, AclFilter};
use crate::controller::balancing::{self, BalancerStep};
use crate::controller::cluster::{self, BrokerRegistration};
use crate::controller::configs::{self, AlterConfigs};
use crate::controller::cuts::{self, NextHeartbeat};
use crate::controller::features::{self, FeatureUpdate};
use crate::controller::health::{self, HandOver};
use crate::controller::import::{self, ChangeImport};
use crate::controller::lost_brokers::{self, Abandon};
use crate::controller::partitions::{self, AlterPartition, Election, ElectionResult, ReplicaEnd};
use crate::controller::producer_ids::{self, ProducerIdBlock};
use crate::controller::quotas::{self, AlterQuotas};
use crate::controller::reassignments::{self, Reassign};
use crate::controller::rewinds::{self, KeepOutcomes, ListTorn, Rewind};
use crate::controller::topics::{
    self, CreateTopics, CreatedTopic, DeletedTopic, NewPartitions, PerTopic, TopicRef,
};
use crate::controller::undo::{self, Undo};
use crate::controller::{ConfigValidator, Decision, drains, scram, throttles};
use crate::error::RequestError;
use crate::floor;
use crate::image::Image;
use crate::record::{
    BrokerDefaultsRecord, BrokerHealthRecord, BrokerRetentionRecord, BucketRecord,
    FeatureLevelRecord, Listener, Record, UserScramCredentialRecord,
};

/// A request to the controller.
///
/// Only callers see the concrete type. The quorum handles [`AnyRequest`], so its code is compiled
/// once, and not for each request.
pub(crate) trait Request {
    /// The type of the controller's reply.
    type Reply;

    /// Converts the request to its wire form.
    fn into_any(self) -> AnyRequest;

    /// Returns `None` if `reply` belongs to another kind of request.
    fn reply_from(reply: AnyReply) -> Option<Self::Reply>;
}

/// The controller's response.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Answer<T> {
    /// The offset of the image that the response is based on. The caller waits until its own image
    /// reaches this offset (M-8).
    pub(crate) offset: i64,
    /// The reply, or the reason why the request failed.
    pub(crate) result: Result<T, RequestError>,
}

/// Declares each request with its type, its reply type, whether it is safe to retry, and its
/// handler.
macro_rules! requests {
    ($($(#[$doc:meta])* $name:ident($type:ty) -> $reply:ty, $repeatable:expr,
        |$request:ident, $image:ident, $validator:ident| $decide:expr;)*) => {
        /// The wire form of any controller request.
        #[derive(Debug, Clone, Serialize, Deserialize)]
        pub(crate) enum AnyRequest {
            $($(#[$doc])* $name($type),)*
        }

        /// The reply to any controller request. Its wire form does not name the request.
        #[derive(Debug, Serialize)]
        #[serde(untagged)]
        pub(crate) enum AnyReply {
            $($name($reply),)*
        }

        impl AnyRequest {
            /// Whether the request is safe to execute twice. If so, it is retried when its response
            /// is lost.
            pub(crate) fn is_repeatable(&self) -> bool {
                match self {
                    $(Self::$name(_) => $repeatable,)*
                }
            }

            /// Computes the records and the reply from the latest image.
            pub(crate) fn decide(
                &self,
                image: &Image,
                validator: &dyn ConfigValidator,
            ) -> Decision<AnyReply> {
                let decision = match self {
                    $(Self::$name($request) => {
                        let $image = image;
                        let $validator = validator;
                        let decision: Decision<$reply> = $decide;
                        decision.map(|(records, reply)| (records, AnyReply::$name(reply)))
                    })*
                };
                let decision = health::avoid_unhealthy(image, validator, decision);
                let decision = throttles::lift(image, decision);
                let decision = undo::keep(image, validator, self.deleted_by(), decision);
                features::gate(image, decision)
            }

            /// Decodes the leader's response to this request.
            pub(crate) fn decode_answer(&self, json: &[u8]) -> serde_json::Result<Answer<AnyReply>> {
                match self {
                    $(Self::$name(_) => {
                        let Answer { offset, result } = serde_json::from_slice(json)?;
                        Ok(Answer { offset, result: result.map(AnyReply::$name) })
                    })*
                }
            }
        }

        $(impl Request for $type {
            type Reply = $reply;
            fn into_any(self) -> AnyRequest {
                AnyRequest::$name(self)
            }
            fn reply_from(reply: AnyReply) -> Option<$reply> {
                match reply {
                    AnyReply::$name(reply) => Some(reply),
                    _ => None,
                }
            }
        })*
    };
}

requests! {
    /// Changes nothing. The response carries the committed offset.
    CatchUp(CatchUp) -> (), true, |_request, _image, _validator| Ok((Vec::new(), ()));
    /// Finalizes the features of a new cluster, and stores its first credentials.
    Bootstrap(Bootstrap) -> (), true,
        |request, image, _validator| bootstrap(image, &request.features, &request.credentials);
    RegisterBroker(BrokerRegistration) -> i64, true,
        |request, image, validator| cluster::register(image, request, validator);
    UpdateListeners(UpdateListeners) -> (), true,
        |request, image, _validator| {
            cluster::update_listeners(image, request.id, request.epoch, &request.listeners)
        };
    UnfenceBroker(UnfenceBroker) -> (), true,
        |request, image, validator| cluster::unfence(image, request.id, request.epoch, validator);
    /// Renews a broker's session and unfences the broker if necessary.
    Heartbeat(Heartbeat) -> (), true,
        |request, image, validator| cluster::unfence(image, request.id, request.epoch, validator);
    FenceBroker(FenceBroker) -> (), true,
        |request, image, validator| cluster::fence(image, request.id, request.epoch, validator);
    /// Starts a broker's controlled shutdown.
    BeginStop(BeginStop) -> (), true,
        |request, image, validator| {
            cluster::begin_stop(image, request.id, request.epoch, validator)
        };
    AlterPartitions(AlterPartitions) -> Vec<bool>, true,
        |request, image, _validator| {
            partitions::alter(image, request.id, request.epoch, &request.partitions)
        };
    /// Reports replicas on a failed disk.
    GiveUpReplicas(GiveUpReplicas) -> (), true,
        |request, image, _validator| {
            partitions::give_up(image, request.id, request.epoch, &request.partitions, &request.offline)
        };
    ElectLeaders(ElectLeaders) -> Vec<(String, i32, ElectionResult)>, true,
        |request, image, _validator| {
            partitions::elect(image, request.election, request.partitions.as_deref(), &request.known)
        };
    Reassign(Reassign) -> Vec<Result<(), RequestError>>, false,
        |request, image, _validator| reassignments::reassign(image, request);
    /// Reports a broker's log ends for leaderless partitions.
    ReportLogEnds(ReportLogEnds) -> BTreeSet<BrokerId>, true,
        |request, image, validator| partitions::elect_longest(image, &request.known, validator);
    UseBucket(UseBucket) -> (), true,
        |request, image, _validator| {
            let bucket = BucketRecord { id: request.bucket, url: request.url.clone() };
            cluster::use_bucket(image, request.id, &bucket, &request.originals)
        };
    NextHeartbeat(NextHeartbeat) -> u64, true,
        |request, image, _validator| cuts::next_heartbeat(image, request);
    UnregisterBroker(UnregisterBroker) -> (), false,
        |request, image, validator| drains::remove(image, request.id, validator);
    SetDraining(SetDraining) -> (), true,
        |request, image, _validator| drains::set(image, request.id, request.is_draining);
    SetBalancing(SetBalancing) -> (), true,
        |request, image, _validator| balancing::set(image, request.is_requested);
    /// Starts the balancer's next moves. The reply says which of them were started.
    BalancerStep(BalancerStep) -> Vec<bool>, true,
        |request, image, _validator| balancing::step(image, request);
    CreateTopics(CreateTopics) -> PerTopic<CreatedTopic>, true,
        |request, image, validator| topics::create_topics(image, request, validator, TopicId::random);
    DeleteTopics(DeleteTopics) -> PerTopic<DeletedTopic>, false,
        |request, image, _validator| topics::delete_topics(image, &request.topics);
    CreatePartitions(CreatePartitions) -> PerTopic<()>, false,
        |request, image, _validator| {
            topics::create_partitions(image, &request.topics, request.validate_only)
        };
    AlterConfigs(AlterConfigs) -> Vec<Result<(), RequestError>>, false,
        |request, image, validator| configs::alter_configs(image, request, validator);
    AlterQuotas(AlterQuotas) -> Vec<Result<(), RequestError>>, true,
        |request, image, _validator| quotas::alter(image, request);
    CreateAcls(CreateAcls) -> Vec<Result<(), RequestError>>, true,
        |request, image, _validator| acls::create(image, &request.acls);
    DeleteAcls(DeleteAcls) -> Vec<Vec<Acl>>, false,
        |request, image, _validator| acls::delete(image, &request.filters);
    AllocateProducerIds(AllocateProducerIds) -> ProducerIdBlock, true,
        |request, image, _validator| {
            producer_ids::allocate(image, request.id, request.epoch, request.at_least)
        };
    RaiseLeaderEpochs(RaiseLeaderEpochs) -> (), true,
        |request, image, _validator| {
            cluster::raise_leader_epochs(image, request.id, request.epoch, request.by)
        };
    AlterScram(AlterScram) -> Vec<Result<(), RequestError>>, false,
        |request, image, _validator| scram::alter(image, &request.changes);
    ReportHealth(BrokerHealthRecord) -> (), true,
        |request, image, _validator| health::report(image, request);
    HandOver(HandOver) -> bool, true,
        |request, image, _validator| health::hand_over(image, request);
    SetRetention(BrokerRetentionRecord) -> (), true,
        |request, image, _validator| cluster::set_retention(image, request);
    SetDefaults(BrokerDefaultsRecord) -> (), true,
        |request, image, _validator| cluster::set_defaults(image, request);
    Undo(Undo) -> (), false, |request, image, validator| undo::decide(image, request, validator);
    Rewind(Rewind) -> (), true, |request, image, validator| rewinds::rewind(image, request, validator);
    KeepOutcomes(KeepOutcomes) -> (), true,
        |request, image, _validator| rewinds::keep_outcomes(image, request);
    ListTorn(ListTorn) -> (), true, |request, image, _validator| rewinds::list_torn(image, request);
    Abandon(Abandon) -> (), true, |request, image, _validator| lost_brokers::abandon(image, request);
    ChangeImport(ChangeImport) -> Vec<String>, true,
        |request, image, validator| import::decide(image, request, validator);
    UpdateFeatures(UpdateFeatures) -> (), true,
        |request, image, _validator| {
            features::update(image, &request.updates, request.validate_only)
        };
}

impl AnyRequest {
    /// Returns the principal for which the request deletes topics, or an empty string.
    fn deleted_by(&self) -> &str {
        match self {
            Self::DeleteTopics(DeleteTopics { principal, .. })
            | Self::Undo(Undo::ReplaceTopic { principal, .. }) => principal,
            _ => "",
        }
    }
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct CatchUp;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Bootstrap {
    pub(crate) features: Vec<(String, i16)>,
    #[serde(default)]
    pub(crate) credentials: Vec<UserScramCredentialRecord>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct AlterScram {
    pub(crate) changes: Vec<scram::ScramChange>,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct UnfenceBroker {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct UpdateListeners {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
    pub(crate) listeners: Vec<Listener>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct UseBucket {
    pub(crate) id: BrokerId,
    pub(crate) bucket: Uuid,
    pub(crate) originals: Vec<Uuid>,
    pub(crate) url: String,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct UnregisterBroker {
    pub(crate) id: BrokerId,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct SetDraining {
    pub(crate) id: BrokerId,
    pub(crate) is_draining: bool,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct SetBalancing {
    pub(crate) is_requested: bool,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct FenceBroker {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct BeginStop {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct AlterPartitions {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
    pub(crate) partitions: Vec<AlterPartition>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct GiveUpReplicas {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
    pub(crate) partitions: Vec<(TopicId, i32)>,
    #[serde(default)]
    pub(crate) offline: Vec<(TopicId, i32)>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ElectLeaders {
    pub(crate) election: Election,
    /// Topic names and partition indexes, or `None` for all partitions.
    pub(crate) partitions: Option<Vec<(String, i32)>>,
    /// The reported log ends. The controller fills this in.
    #[serde(skip)]
    pub(crate) known: Vec<(BrokerId, i64, ReplicaEnd)>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ReportLogEnds {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
    pub(crate) ends: Vec<ReplicaEnd>,
    /// The reports of all brokers. The controller fills this in.
    #[serde(skip)]
    pub(crate) known: Vec<(BrokerId, i64, ReplicaEnd)>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct CreateAcls {
    pub(crate) acls: Vec<Acl>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct DeleteAcls {
    pub(crate) filters: Vec<AclFilter>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct DeleteTopics {
    pub(crate) topics: Vec<TopicRef>,
    #[serde(default)]
    pub(crate) principal: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct CreatePartitions {
    pub(crate) topics: Vec<NewPartitions>,
    pub(crate) validate_only: bool,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct AllocateProducerIds {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
    pub(crate) at_least: ProducerId,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct RaiseLeaderEpochs {
    pub(crate) id: BrokerId,
    pub(crate) epoch: i64,
    pub(crate) by: u32,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct UpdateFeatures {
    pub(crate) updates: Vec<FeatureUpdate>,
    pub(crate) validate_only: bool,
}

/// Finalizes the initial features of a new cluster (D-61). Every node sends this request at
/// startup. It has no effect once a broker is registered, so a restart cannot restore features that
/// an operator removed.
///
/// The credentials apply while the cluster has none. It therefore does not matter which node starts
/// first.
pub(crate) fn bootstrap(
    image: &Image,
    features: &[(String, i16)],
    credentials: &[UserScramCredentialRecord],
) -> Decision<()> {
    let features = if image.is_new() { features } else { &[] };
    let record = |(name, level): &(String, i16)| {
        Record::FeatureLevel(FeatureLevelRecord {
            name: name.clone(),
            level: *level,
        })
    };
    let mut records: Vec<_> = features.iter().map(record).collect();
    if image.scram().is_empty() && !floor::is_below(image) {
        records.extend(credentials.iter().cloned().map(Record::UserScramCredential));
    }
    Ok((records, ()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_keep_the_wire_form_that_released_nodes_use() {
        let step = AlterPartitions {
            id: BrokerId(1),
            epoch: 0,
            partitions: Vec::new(),
        };
        for (request, json) in [
            (CatchUp.into_any(), r#"{"offset":7,"result":{"Ok":null}}"#),
            (step.into_any(), r#"{"offset":7,"result":{"Ok":[true]}}"#),
        ] {
            let answer = request.decode_answer(json.as_bytes()).unwrap();
            assert_eq!(serde_json::to_string(&answer).unwrap(), json);
        }
    }
}
