//! The requests that a broker answers while it waits for the floor of the metadata level. Rule: U-4.
//!
//! They are those of `strandline features` and `strandline unregister`. Any other request closes its
//! connection, so that the client tries another broker and concludes nothing about its topics.

use std::sync::Arc;

use bytes::Bytes;
use strandline_metadata::{BrokerImage, Listener, Metadata, Requester};
use strandline_net::{ClientConnection, OpenListeners, Outcome, Service, Slot};
use strandline_security::{Actor, Topics};
use strandline_types::{AclOperation, BrokerId, Resource};
use strandline_wire::messages::metadata_response::MetadataResponseBroker;
use strandline_wire::messages::{MetadataRequest, MetadataResponse};
use strandline_wire::{Api, ErrorCode, RequestHeader, WireError, decode_request, encode_response};
use tokio::sync::Mutex;

use crate::api::cluster::{api_versions, unregister_broker, update_features};
use crate::api::context::{send, some_text, text};
use crate::api::refusals::Refusal;
use crate::api::security::access::DENIED;
use crate::api::security::audit::{Auditor, Change};
use crate::api::security::authorized_operations::NOT_REQUESTED;
use crate::security::authorization::Authorization;

const WAITING: &str = "this broker waits for a higher metadata level";

/// The service on the listeners of a waiting broker.
#[derive(Debug)]
pub(crate) struct BelowFloor {
    pub(crate) node_id: BrokerId,
    pub(crate) metadata: Metadata,
    pub(crate) authorization: Arc<Authorization>,
    pub(crate) listeners: OpenListeners,
    /// Held during a change. A raise of the level ends this service, which must first audit it.
    pub(crate) changing: Mutex<()>,
}

impl Service for BelowFloor {
    type Session = ();

    async fn start(
        self: &Arc<Self>,
        client: &ClientConnection,
        _session: &mut (),
        header: RequestHeader,
        body: Bytes,
    ) -> Result<Slot, WireError> {
        let metadata = &self.metadata;
        let version = header.decoded_version();
        let encoded = match header.api.api {
            Api::ApiVersions if !header.api.serves(header.version) => {
                api_versions::unsupported_version(&header)
            }
            Api::ApiVersions => {
                let request = decode_request(&header, body)?;
                let response = api_versions::describe(metadata, self.node_id, version, &request);
                encode_response(&header, &response)
            }
            Api::Metadata => {
                let request: MetadataRequest = decode_request(&header, body)?;
                // in version 0, an empty list means all topics.
                if version == 0 || request.topics.is_none_or(|topics| !topics.is_empty()) {
                    return Ok(Slot::Ready(Outcome::Close(WAITING)));
                }
                encode_response(&header, &self.brokers(&client.listener))
            }
            Api::UpdateFeatures => {
                let request = decode_request(&header, body)?;
                let change = update_features::apply(metadata, version, &request);
                let response = self.alter_cluster(client, &header, &request, change).await;
                encode_response(&header, &response)
            }
            Api::UnregisterBroker => {
                let request = decode_request(&header, body)?;
                let change = unregister_broker::apply(metadata, &request);
                let response = self.alter_cluster(client, &header, &request, change).await;
                encode_response(&header, &response)
            }
            _ => return Ok(Slot::Ready(Outcome::Close(WAITING))),
        };
        Ok(Slot::Ready(send(encoded)))
    }
}

impl BelowFloor {
    /// Names the brokers that serve clients. Without any, it names this one.
    fn brokers(&self, listener: &str) -> MetadataResponse {
        let entry = |id: BrokerId, host: &str, port: u16| {
            MetadataResponseBroker::default()
                .with_node_id(id.0.into())
                .with_host(text(host))
                .with_port(port.into())
        };
        let serving = |broker: &Arc<BrokerImage>| {
            let Listener { host, port, .. } = broker.listener(listener)?;
            let rack = broker.rack.clone().map(text);
            (broker.is_alive() && broker.id != self.node_id)
                .then(|| entry(broker.id, host, *port).with_rack(rack))
        };
        let image = self.metadata.image();
        let mut brokers: Vec<_> = image.cluster().brokers().filter_map(serving).collect();
        if brokers.is_empty()
            && let Some((host, port)) = self.listeners.advertised(listener)
        {
            brokers.push(entry(self.node_id, &host, port));
        }
        let controller = brokers.first().map_or((-1).into(), |broker| broker.node_id);
        MetadataResponse::default()
            .with_brokers(brokers)
            .with_cluster_id(some_text(self.metadata.cluster_id()))
            .with_controller_id(controller)
            .with_cluster_authorized_operations(NOT_REQUESTED)
    }

    /// Makes the change if the client has Alter on the cluster, and audits it.
    async fn alter_cluster<R: Change + Refusal>(
        &self,
        client: &ClientConnection,
        header: &RequestHeader,
        request: &R,
        change: impl Future<Output = R::Response>,
    ) -> R::Response {
        let auditor = Auditor {
            log: &self.authorization.audit,
            api: header.api.name,
            actor: Actor {
                principal: Some(&client.principal),
                peer: client.peer,
                listener: &client.listener,
                call: None,
            },
        };
        if !self.may_alter_cluster(client) {
            self.authorization.record_denial(
                auditor.actor,
                auditor.api,
                AclOperation::Alter,
                Resource::CLUSTER,
                Topics::new,
            );
            auditor.record_denial(Topics::new);
            let code = ErrorCode::ClusterAuthorizationFailed;
            return request.refusal(header.decoded_version(), code, DENIED);
        }
        let _changing = self.changing.lock().await;
        let response = change.await;
        request.targets(Some(&response), |target, code| {
            auditor.record(Topics::new(), target, code)
        });
        response
    }

    fn may_alter_cluster(&self, client: &ClientConnection) -> bool {
        let requester = Requester {
            principal: &client.principal,
            address: client.peer.ip(),
        };
        let authorizer = self.authorization.authorizer.as_ref();
        authorizer.is_none_or(|authorizer| {
            authorizer
                .operations(self.metadata.image().acls(), requester, Resource::CLUSTER)
                .contains(AclOperation::Alter)
        })
    }
}
