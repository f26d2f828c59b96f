//! Keeps a rebuild from granting access that the cluster denied. This module does no I/O.

use std::collections::BTreeSet;

use strandline_config::BrokerConfig;
use strandline_metadata::{
    AclFilter, ConfigResourceType, Image, OVERLAP_LEVEL, PatternFilter, Record, ReplayError,
};
use strandline_types::{Acl, METADATA_VERSION, PatternType, Permission, ResourceType};

use crate::rebuild::error::RebuildError;

/// Fails if the node would not enforce the cluster's ACLs.
pub(super) fn check_authorizer(image: &Image, config: &BrokerConfig) -> Result<(), RebuildError> {
    if image.acls().iter().next().is_none() || !config.settings.authorizer_class_name.is_empty() {
        return Ok(());
    }
    Err(RebuildError::Refused(
        "the cluster has ACLs, but this node would give every client full access: set authorizer.class.name and super.users \
         on all nodes, or add --ignore-acls".to_owned(),
    ))
}

/// Returns the metadata of a kept cut with the newest users, ACLs, and TLS and SASL settings.
/// `is_open` is `allow.everyone.if.no.acl.found`.
pub(super) fn with_newest(
    kept: &Image,
    newest: &Image,
    is_open: bool,
) -> Result<Image, ReplayError> {
    let is_access = |record: &Record| match record {
        Record::AccessControlEntry(_) | Record::UserScramCredential(_) | Record::CopiedAcls(_) => {
            true
        }
        Record::Config(setting) => {
            setting.resource.kind == ConfigResourceType::Broker
                && setting
                    .name
                    .split('.')
                    .any(|word| word == "ssl" || word == "sasl")
        }
        _ => false,
    };
    let mut records = kept.records();
    records.retain(|record| !is_access(record));
    let may_overlap = kept.features().level(METADATA_VERSION) >= OVERLAP_LEVEL;
    for mut record in newest.records().into_iter().filter(is_access) {
        if let Record::UserScramCredential(user) = &mut record {
            user.overlap.take_if(|_| !may_overlap);
        }
        records.push(record);
    }
    for topic in kept.topics().iter() {
        if newest.topics().by_name(topic.name()).is_none() {
            let acls = protection(kept, newest, topic.name(), is_open);
            records.extend(acls.into_iter().map(Record::AccessControlEntry));
        }
    }
    Image::empty(kept.cluster_id()).after(&records)
}

/// A deleted topic often loses its ACLs too. Returns those that it needs to stay closed.
fn protection(kept: &Image, newest: &Image, topic: &str, is_open: bool) -> BTreeSet<Acl> {
    let filter = AclFilter {
        kind: Some(ResourceType::Topic),
        name: Some(topic.to_owned()),
        pattern: PatternFilter::Match,
        principal: None,
        host: None,
        operation: None,
        permission: None,
    };
    let current = Vec::from_iter(filter.select(newest.acls()).map(|acl| acl.entry));
    let needed = filter.select(kept.acls()).filter(|acl| {
        is_open && current.is_empty()
            || acl.entry.permission == Permission::Deny && !current.contains(&acl.entry)
    });
    let narrowed = needed.map(|mut acl| {
        acl.pattern.pattern_type = PatternType::Literal;
        acl.pattern.name = topic.to_owned();
        acl
    });
    narrowed.collect()
}
