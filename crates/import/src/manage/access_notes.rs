//! Finds where access will differ from the source's, even with all its ACLs. It does no I/O. Rules: I-8.

use std::collections::BTreeSet;

use strandline_client::acls::doubts;
use strandline_config::BrokerConfig;
use strandline_types::{Acl, AclOperation, PatternType, Permission, ResourcePattern, ResourceType};

use crate::manage::left_acls::Target;
use crate::source::acls::{belongs, describe};

const MAX_NAMES: usize = 10;

/// Returns `true` if this cluster denies access to a resource that has no ACL.
pub(super) fn is_closed(config: &BrokerConfig) -> bool {
    !config.settings.authorizer_class_name.is_empty() && !config.settings.allows_without_acl
}

/// Returns a note for each of the source's ACLs that matches no request here, such as one for a role.
/// It includes the denials in `void`.
pub(super) fn ineffective(theirs: &BTreeSet<Acl>, topics: &[String], void: &[Acl]) -> Vec<String> {
    let relevant = theirs.iter().filter(|acl| belongs(acl, topics)).chain(void);
    let mut relevant = Vec::from_iter(BTreeSet::from_iter(relevant));
    // A shortened list must show the denials, without which others gain access.
    relevant.sort_by_key(|acl| acl.entry.permission != Permission::Deny);
    relevant.into_iter().filter_map(lack_of_effect).collect()
}

/// Says why an ACL matches no request here.
pub(super) fn lack_of_effect(acl: &Acl) -> Option<String> {
    let why = doubts(acl).next()?;
    let effect = match acl.entry.permission {
        Permission::Deny => "denies no client",
        Permission::Allow => "allows no client",
    };
    Some(format!(
        "this ACL {effect} here, because {why}: {}",
        describe(acl)
    ))
}

/// Returns notes about the topics and groups that no user may read or write here.
pub(super) fn without_grant(target: &Target, groups: &[String]) -> Vec<String> {
    let grants = target.acls.iter().filter(|acl| allows_use(acl));
    let patterns = BTreeSet::from_iter(grants.map(|acl| &acl.pattern));
    let is_wide = |pattern: &&ResourcePattern| {
        pattern.pattern_type == PatternType::Prefixed || pattern.is_wildcard()
    };
    let wide = Vec::from_iter(patterns.iter().copied().filter(is_wide));
    let note = |kind: ResourceType, plural: &str, names: &[String]| {
        let uncovered = names.iter().filter(|name| {
            let resource = ResourcePattern {
                kind,
                pattern_type: PatternType::Literal,
                name: (*name).clone(),
            };
            !patterns.contains(&resource) && !wide.iter().any(|pattern| pattern.covers(&resource))
        });
        let uncovered = BTreeSet::from_iter(uncovered.map(String::as_str));
        let mut listed = Vec::from_iter(uncovered.iter().take(MAX_NAMES).copied()).join(", ");
        if uncovered.len() > MAX_NAMES {
            listed = format!("{listed} and {} more", uncovered.len() - MAX_NAMES);
        }
        (!uncovered.is_empty()).then(|| {
            format!(
                "no ACL allows access to some {plural} ({listed}), and allow.everyone.if.no.acl.found is false here: add ACLs before their clients move"
            )
        })
    };
    let notes = [
        note(ResourceType::Topic, "topics", &target.topics),
        note(ResourceType::Group, "groups", groups),
    ];
    notes.into_iter().flatten().collect()
}

/// A grant of Describe, such as a lag monitor's, lets no application work.
fn allows_use(acl: &Acl) -> bool {
    acl.entry.permission == Permission::Allow
        && matches!(
            acl.entry.operation,
            AclOperation::Read | AclOperation::Write | AclOperation::All
        )
        && doubts(acl).next().is_none()
}

#[cfg(test)]
mod tests {
    use strandline_types::AclEntry;

    use super::*;

    fn acl(permission: Permission, principal: &str, kind: ResourceType, prefix: &str) -> Acl {
        Acl {
            pattern: ResourcePattern {
                kind,
                pattern_type: PatternType::Prefixed,
                name: prefix.to_owned(),
            },
            entry: AclEntry {
                principal: principal.to_owned(),
                host: "*".to_owned(),
                operation: AclOperation::Read,
                permission,
            },
        }
    }

    #[test]
    fn a_denial_for_a_role_is_named_first() {
        let theirs = BTreeSet::from([
            acl(Permission::Allow, "Group:staff", ResourceType::Topic, "o"),
            acl(Permission::Allow, "User:*", ResourceType::Topic, "or"),
            acl(Permission::Deny, "Role:guest", ResourceType::Topic, "ord"),
            acl(Permission::Deny, "Role:guest", ResourceType::Topic, "other"),
        ]);
        let notes = ineffective(&theirs, &["orders".to_owned()], &[]);
        assert_eq!(notes.len(), 2);
        assert!(notes[0].contains("denies no client") && notes[0].contains("Role:guest"));
        assert!(notes[1].contains("allows no client") && notes[1].contains("Group:staff"));
    }

    #[test]
    fn a_group_that_was_open_at_the_source_is_named() {
        let mut monitor = acl(Permission::Allow, "User:monitor", ResourceType::Group, "b");
        monitor.entry.operation = AclOperation::Describe;
        let target = Target {
            acls: BTreeSet::from([
                acl(Permission::Allow, "User:*", ResourceType::Topic, "orders"),
                acl(Permission::Allow, "User:a", ResourceType::Group, "own"),
                acl(Permission::Deny, "User:a", ResourceType::Group, "billing"),
                monitor,
            ]),
            topics: vec!["orders.paid".to_owned()],
            copies_acls: true,
        };
        let groups = ["billing".to_owned(), "own-1".to_owned()];
        let notes = without_grant(&target, &groups);
        assert_eq!(notes.len(), 1);
        assert!(notes[0].contains("groups (billing)"), "{notes:?}");
    }
}
