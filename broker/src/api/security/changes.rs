//! What the audit log records about each administrative request.
//!
//! A name that is repeated for each partition is shortened first, so that the work stays small.

use std::collections::HashMap;
use std::hash::Hash;

use serde_json::{Value, json};
use strandline_security::short_name;
use strandline_types::{Acl, ResourceType, TopicId};
use strandline_wire::messages as m;

use crate::api::security::acl_filter;
use crate::api::security::alter_client_quotas::{self, Entity};
use crate::api::security::audit::Change;
use crate::api::security::create_acls;
use crate::cluster::peers::SENDER_TAG;

/// Each row has a request type and the body of its [`Change::targets`].
macro_rules! changes {
    (|$request:ident, $response:ident, $line:ident| $($type:ident $body:block)*) => {
        $(impl Change for m::$type {
            fn targets(&self, $response: Option<&Self::Response>, mut $line: impl FnMut(Value, Option<i16>)) {
                let $request = self;
                $body
            }
        })*
    };
}

changes! {
    |request, response, line|

    CreateTopicsRequest {
        let codes = codes(response.map(|r| &r.topics), |t| [(t.name.as_str(), t.error_code)]);
        for t in request.topics.iter().filter(|_| !request.validate_only) {
            line(json!({"topic": t.name.as_str()}), codes.get(t.name.as_str()).copied());
        }
    }
    DeleteTopicsRequest {
        let target = |name: Option<&m::TopicName>, id| {
            json!({"topic": name.map(|name| name.as_str()), "topic_id": TopicId(id).to_string()})
        };
        if let Some(response) = response {
            for t in &response.responses {
                line(target(t.name.as_ref(), t.topic_id), Some(t.error_code));
            }
        } else {
            let names = request.topic_names.iter().map(|name| (Some(name), TopicId::ZERO.0));
            for (name, id) in request.topics.iter().map(|t| (t.name.as_ref(), t.topic_id)).chain(names) {
                line(target(name, id), None);
            }
        }
    }
    CreatePartitionsRequest {
        for (at, t) in request.topics.iter().enumerate().filter(|_| !request.validate_only) {
            let code = response.and_then(|r| Some(r.results.get(at)?.error_code));
            line(json!({"topic": t.name.as_str(), "partitions": t.count}), code);
        }
    }
    DeleteRecordsRequest {
        for (topic, t) in request.topics.iter().enumerate() {
            for (at, p) in t.partitions.iter().enumerate() {
                let code = response.and_then(|r| Some(r.topics.get(topic)?.partitions.get(at)?.error_code));
                line(json!({"topic": short_name(&t.name), "partition": p.partition_index, "offset": p.offset}), code);
            }
        }
    }
    AlterConfigsRequest {
        for (at, resource) in request.resources.iter().enumerate().filter(|_| !request.validate_only) {
            let code = response.and_then(|r| Some(r.responses.get(at)?.error_code));
            let names = resource.configs.iter().map(|config| config.name.as_str());
            line(settings(resource.resource_type, &resource.resource_name, names), code);
        }
    }
    IncrementalAlterConfigsRequest {
        for (at, resource) in request.resources.iter().enumerate().filter(|_| !request.validate_only) {
            let code = response.and_then(|r| Some(r.responses.get(at)?.error_code));
            let names = resource.configs.iter().map(|config| config.name.as_str());
            line(settings(resource.resource_type, &resource.resource_name, names), code);
        }
    }

    CreateAclsRequest {
        for (at, creation) in request.creations.iter().enumerate() {
            let code = response.and_then(|r| Some(r.results.get(at)?.error_code));
            let acl: Option<Acl> = create_acls::parse(creation);
            line(json!({"acl": acl}), code);
        }
    }
    DeleteAclsRequest {
        for (at, filter) in request.filters.iter().enumerate() {
            let result = response.and_then(|r| r.filter_results.get(at));
            let deleted = result.map(|result| result.matching_acls.len());
            let acls = result.into_iter().flat_map(|result| &result.matching_acls);
            let on_topics = acls.filter(|acl| acl.resource_type == ResourceType::Topic.id());
            let topics = Vec::from_iter(on_topics.map(|acl| acl.resource_name.as_str()));
            let target = json!({"filter": acl_filter::parse(filter), "deleted": deleted, "topics": topics});
            line(target, result.map(|result| result.error_code));
        }
    }
    AlterUserScramCredentialsRequest {
        let codes = codes(response.map(|r| &r.results), |result| [(result.user.as_str(), result.error_code)]);
        let deletions = request.deletions.iter().map(|deletion| (deletion.name.as_str(), "delete"));
        let upsertions = request.upsertions.iter().map(|upsertion| (upsertion.name.as_str(), "set"));
        for (user, action) in deletions.chain(upsertions) {
            line(json!({"user": user, "action": action}), codes.get(user).copied());
        }
    }
    AlterClientQuotasRequest {
        let codes = codes(response.map(|r| &r.entries), |entry| {
            let parts = entry.entity.iter().map(|part| (part.entity_type.as_str(), part.entity_name.as_deref()));
            [(parts.collect::<Entity<'_>>(), entry.error_code)]
        });
        let mut counts = alter_client_quotas::counts(request);
        for entry in request.entries.iter().filter(|_| !request.validate_only) {
            let entity = alter_client_quotas::entity_of(entry);
            let quotas: HashMap<_, _> = entry.ops.iter().map(|op| (op.key.as_str(), (!op.remove).then_some(op.value))).collect();
            // The first entry of a repeated entity may have been applied despite the error.
            let is_hidden = counts.remove(&entity).is_some_and(|count| count > 1);
            let code = codes.get(&entity).copied().filter(|_| !is_hidden);
            line(json!({"entity": entity, "quotas": quotas}), code);
        }
    }

    DeleteGroupsRequest {
        let codes = codes(response.map(|r| &r.results), |result| [(result.group_id.as_str(), result.error_code)]);
        for group in &request.groups_names {
            line(json!({"group": group.as_str()}), codes.get(group.as_str()).copied());
        }
    }
    OffsetDeleteRequest {
        let codes = codes(response.map(|r| &r.topics), |t| {
            t.partitions.iter().map(|p| ((short_name(&t.name), p.partition_index), p.error_code))
        });
        for t in &request.topics {
            for p in &t.partitions {
                let topic = short_name(&t.name);
                let index = p.partition_index;
                let code = codes.get(&(topic, index)).copied().or(response.map(|r| r.error_code));
                line(json!({"group": short_name(&request.group_id), "topic": topic, "partition": index}), code);
            }
        }
    }
    AlterShareGroupOffsetsRequest {
        let codes = codes(response.map(|r| &r.responses), |t| {
            t.partitions.iter().map(|p| ((short_name(&t.topic_name), p.partition_index), p.error_code))
        });
        for t in &request.topics {
            for p in &t.partitions {
                let topic = short_name(&t.topic_name);
                let index = p.partition_index;
                let code = codes.get(&(topic, index)).copied().or(response.map(|r| r.error_code));
                line(json!({"group": short_name(&request.group_id), "topic": topic, "partition": index, "offset": p.start_offset}), code);
            }
        }
    }
    DeleteShareGroupOffsetsRequest {
        let codes = codes(response.map(|r| &r.responses), |t| [(t.topic_name.as_str(), t.error_code)]);
        for t in &request.topics {
            let code = codes.get(t.topic_name.as_str()).copied().or(response.map(|r| r.error_code));
            line(json!({"group": short_name(&request.group_id), "topic": t.topic_name.as_str()}), code);
        }
    }
    WriteTxnMarkersRequest {
        // Coordinators send this tag. Their markers are ordinary traffic.
        let is_from_tool = !request.unknown_tagged_fields.contains_key(&SENDER_TAG);
        for (at, marker) in request.markers.iter().enumerate().filter(|_| is_from_tool) {
            let results = response.and_then(|r| Some(&r.markers.get(at)?.topics));
            let codes = codes(results, |t| {
                t.partitions.iter().map(|p| ((short_name(&t.name), p.partition_index), p.error_code))
            });
            for t in &marker.topics {
                for index in &t.partition_indexes {
                    let topic = short_name(&t.name);
                    let id = marker.producer_id.0;
                    let target = json!({"topic": topic, "partition": index, "producer_id": id, "commit": marker.transaction_result});
                    line(target, codes.get(&(topic, *index)).copied());
                }
            }
        }
    }

    ElectLeadersRequest {
        let elections = response.iter().flat_map(|r| &r.replica_election_results);
        for t in elections.clone() {
            for p in &t.partition_result {
                let target = json!({"topic": short_name(&t.topic), "partition": p.partition_id, "election_type": request.election_type});
                line(target, Some(p.error_code));
            }
        }
        if elections.count() == 0 {
            let topics = Vec::from_iter(request.topic_partitions.iter().flatten().map(|t| t.topic.as_str()));
            line(json!({"election_type": request.election_type, "topics": topics}), response.map(|r| r.error_code));
        }
    }
    AlterPartitionReassignmentsRequest {
        for (topic, t) in request.topics.iter().enumerate() {
            for (at, p) in t.partitions.iter().enumerate() {
                let own = response.and_then(|r| Some(r.responses.get(topic)?.partitions.get(at)?.error_code));
                let replicas: Option<Vec<i32>> = p.replicas.as_ref().map(|ids| ids.iter().map(|id| id.0).collect());
                let target = json!({"topic": short_name(&t.name), "partition": p.partition_index, "replicas": replicas});
                line(target, own.or(response.map(|r| r.error_code)));
            }
        }
    }
    UpdateFeaturesRequest {
        for update in request.feature_updates.iter().filter(|_| !request.validate_only) {
            let target = json!({"feature": update.feature.as_str(), "level": update.max_version_level});
            line(target, response.map(|r| r.error_code));
        }
    }
    UnregisterBrokerRequest {
        line(json!({"node": request.broker_id.0}), response.map(|r| r.error_code));
    }
    UnregisterControllerRequest {
        line(json!({"node": request.controller_id}), response.map(|r| r.error_code));
    }
    AlterReplicaLogDirsRequest {
        let codes = codes(response.map(|r| &r.results), |t| {
            t.partitions.iter().map(|p| ((short_name(&t.topic_name), p.partition_index), p.error_code))
        });
        for dir in &request.dirs {
            for t in &dir.topics {
                for index in &t.partitions {
                    let topic = short_name(&t.name);
                    let target = json!({"topic": topic, "partition": index, "log_dir": short_name(&dir.path)});
                    line(target, codes.get(&(topic, *index)).copied());
                }
            }
        }
    }
    AddRaftVoterRequest {
        line(json!({"node": request.voter_id}), response.map(|r| r.error_code));
    }
    RemoveRaftVoterRequest {
        line(json!({"node": request.voter_id}), response.map(|r| r.error_code));
    }
}

/// Indexes the error codes of a response that does not keep the order of the request.
fn codes<'a, T, K: Eq + Hash, I: IntoIterator<Item = (K, i16)>>(
    results: Option<&'a Vec<T>>,
    of: impl Fn(&'a T) -> I,
) -> HashMap<K, i16> {
    results.into_iter().flatten().flat_map(of).collect()
}

fn settings<'a>(kind: i8, name: &str, settings: impl Iterator<Item = &'a str>) -> Value {
    let kind = strandline_metadata::ConfigResourceType::from_id(kind);
    let settings: Vec<_> = settings.collect();
    json!({"resource_type": kind, "resource": name, "settings": settings})
}
