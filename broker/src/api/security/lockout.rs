//! Refuses changes of ACLs and users after which the other nodes would reject this broker.
//!
//! This broker's settings stand for those of the others. Another broker with a different principal
//! can still revoke this one's access.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

use strandline_config::BrokerConfig;
use strandline_metadata::{AclFilter, Authorizer, Image, PatternFilter, Record, Requester};
use strandline_security::NodeLogin;
use strandline_types::AclOperation::ClusterAction;
use strandline_types::{Acl, Permission, Principal, Resource, ResourceType, ScramMechanism};
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::broker::Broker;
use crate::error_codes::Failure;

const ON_CLUSTER: AclFilter = AclFilter {
    kind: Some(ResourceType::Cluster),
    name: None,
    pattern: PatternFilter::Any,
    principal: None,
    host: None,
    operation: None,
    permission: None,
};

/// Fails if the change takes ClusterAction from one of this broker's principals.
pub(super) async fn check_acls(
    context: &RequestContext,
    added: &[Acl],
    deleted: &[AclFilter],
) -> Result<(), Failure> {
    let broker = &context.broker;
    let added = Vec::from_iter(
        added
            .iter()
            .filter(|it| it.pattern.kind == ResourceType::Cluster),
    );
    let deleted = Vec::from_iter(
        deleted
            .iter()
            .filter(|it| it.kind.is_none_or(|kind| kind == ResourceType::Cluster)),
    );
    let matters = broker.config.get().is_in_cluster() && added.len() + deleted.len() > 0;
    let Some(authorizer) = context.authorizer().filter(|_| matters) else {
        return Ok(());
    };
    let own = Arc::clone(broker);
    let mut principals = broker
        .io
        .run(move || principals(&own))
        .await
        .unwrap_or_default();
    principals.retain(|it| !authorizer.is_super_user(it));
    if principals.is_empty() {
        return Ok(());
    }
    // Another broker may just have added a replacement.
    broker.controller.has_newest_metadata().await;
    let before = BTreeSet::from_iter(ON_CLUSTER.select(broker.metadata.image().acls()));
    let (image, mut after) = (image_of(before.clone()), before.clone());
    for acl in deleted.iter().flat_map(|it| it.select(image.acls())) {
        after.remove(&acl);
    }
    after.extend(added.into_iter().cloned());
    let loses =
        |it: &&Principal| admits(authorizer, &before, it) && !admits(authorizer, &after, it);
    match principals.iter().find(loses) {
        None => Ok(()),
        Some(principal) => Err((
            ErrorCode::InvalidRequest,
            format!(
                "this broker connects to the other nodes as {principal}, which would lose ClusterAction on the cluster: \
                allow that with an ACL that stays, or add it to super.users"
            ),
        )),
    }
}

/// Fails if this broker logs in to the other brokers with this credential.
pub(super) fn check_deletion(
    config: &BrokerConfig,
    user: &str,
    mechanism: ScramMechanism,
) -> Result<(), Failure> {
    let listener = inter_broker_listener(config).filter(|it| config.has_sasl(it));
    match listener.and_then(|it| NodeLogin::load(config, it).ok()) {
        Some(login) if login.user() == user && login.mechanism() == mechanism.name() => Err((
            ErrorCode::InvalidRequest,
            format!(
                "this broker logs in to the other brokers as {user}: first give all brokers another user in sasl.jaas.config"
            ),
        )),
        _ => Ok(()),
    }
}

fn inter_broker_listener(config: &BrokerConfig) -> Option<&str> {
    let mut names = config.listeners.iter().map(|it| it.name.as_str());
    names.find(|it| config.connects_through(it))
}

/// Omits a plain controller listener, which needs the cluster's secret or a super user.
fn principals(broker: &Broker) -> Vec<Principal> {
    let config = broker.config.get();
    let to_voters = config
        .controller_sasl_listener
        .as_deref()
        .or(config.controller_tls_listener.as_deref());
    let names = inter_broker_listener(&config).into_iter().chain(to_voters);
    let each = names.filter_map(|name| match broker.network.tls.get(name) {
        _ if config.has_sasl(name) => {
            Some(Principal::user(NodeLogin::load(&config, name).ok()?.user()))
        }
        Some(tls) => tls.own_principal(),
        None => Some(Principal::anonymous()),
    });
    each.collect()
}

/// Returns `true` if the principal may have ClusterAction. The address that the others see is unknown.
fn admits(authorizer: &Authorizer, acls: &BTreeSet<Acl>, principal: &Principal) -> bool {
    let widened = acls.iter().cloned().map(|mut it| {
        if it.entry.permission == Permission::Allow {
            "*".clone_into(&mut it.entry.host);
        }
        it
    });
    let node = Requester {
        principal,
        address: Ipv4Addr::UNSPECIFIED.into(),
    };
    let image = image_of(widened.collect());
    authorizer
        .operations(image.acls(), node, Resource::CLUSTER)
        .contains(ClusterAction)
}

fn image_of(acls: BTreeSet<Acl>) -> Image {
    let records = Vec::from_iter(acls.into_iter().map(Record::AccessControlEntry));
    let empty = Image::empty("");
    empty.after(&records).unwrap_or(empty)
}
