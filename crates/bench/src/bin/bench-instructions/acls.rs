//! The benchmark case for authorizing a produce request on a cluster with 10,000 ACLs.

use std::net::Ipv4Addr;

use strandline_metadata::{Authorizer, Image, Record, Requester, TopicDecisions};
use strandline_types::{
    Acl, AclEntry, AclOperation, PatternType, Permission, Principal, Resource, ResourcePattern,
    ResourceType, TopicId,
};

use crate::Outcome;
use crate::counted::calls;

/// Allows one of 100 users to write to a topic, or to the topics with a prefix.
fn acl(number: usize) -> Record {
    let pattern = ResourcePattern {
        kind: ResourceType::Topic,
        pattern_type: [PatternType::Literal, PatternType::Prefixed][number % 2],
        name: format!("orders.{number}"),
    };
    let entry = AclEntry {
        principal: format!("User:{}", number % 100),
        host: "*".to_owned(),
        operation: AclOperation::Write,
        permission: Permission::Allow,
    };
    Record::AccessControlEntry(Acl { pattern, entry })
}

pub(crate) fn produce() -> Outcome<()> {
    let records: Vec<_> = (0..10_000).map(acl).collect();
    let image = Image::empty("").after(&records)?;
    let authorizer = Authorizer::new("User:admin", false);
    let acls = image.acls();
    let requester = Requester {
        principal: &Principal::user("55"),
        address: Ipv4Addr::LOCALHOST.into(),
    };
    let mut decisions = TopicDecisions::default();
    calls(
        |_| Ok(Resource::topic("orders.5555.eu-central")),
        |topic| {
            let decide = || Some(authorizer.operations(acls, requester, topic));
            decisions.get_or_decide(acls, TopicId::ZERO, topic.name, decide)
        },
        |allowed| allowed.is_some_and(|operations| operations.contains(AclOperation::Write)),
    )
}
