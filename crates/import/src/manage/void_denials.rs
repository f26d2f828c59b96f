//! Finds the source's denials that match nothing here, and have no replacement. It does no I/O. Rules: I-8.
//!
//! The source's authorizer may know roles or host names. Without such a denial, a copied grant allows more here.

use std::collections::BTreeSet;

use strandline_client::acls::void_denial;
use strandline_types::{Acl, AclOperation, PatternType, Permission};

use crate::manage::denials::is_exception;
use crate::source::acls::belongs;

/// Returns those that concern these topics, or groups and transactional ids. `ours` are the ACLs here.
pub(super) fn unreplaced(
    theirs: &BTreeSet<Acl>,
    ours: &BTreeSet<Acl>,
    topics: &[String],
) -> Vec<Acl> {
    let is_denial = |acl: &&Acl| acl.entry.permission == Permission::Deny;
    let effective = ours.iter().filter(is_denial);
    let effective = Vec::from_iter(effective.filter(|acl| void_denial(acl).is_none()));
    let void = theirs.iter().filter(|acl| void_denial(acl).is_some());
    let open = void.filter(|void| {
        let meant = as_meant(void);
        let is_deleted = !ours.contains(void);
        let replaces = |other: &&Acl| {
            // Only the operator knows the members of a role. Deleting its denial says that they are complete.
            let is_chosen = is_deleted && !theirs.contains(other);
            includes(other, &meant) || is_chosen && includes(other, &repaired(&meant, other))
        };
        concerns(&meant, theirs, topics) && !effective.iter().any(replaces)
    });
    open.cloned().collect()
}

fn concerns(meant: &Acl, theirs: &BTreeSet<Acl>, topics: &[String]) -> bool {
    // Any user with a wide grant may have the role.
    let mut widest = meant.clone();
    if !widest.entry.principal.starts_with("User:") {
        "User:*".clone_into(&mut widest.entry.principal);
    }
    belongs(meant, topics) || is_exception(&widest, theirs, topics)
}

/// Corrects the mistakes whose intention is clear: `user:bob`, and `orders-*` for a prefix.
fn as_meant(void: &Acl) -> Acl {
    let mut meant = void.clone();
    if let Some((kind, name)) = void.entry.principal.split_once(':')
        && kind.trim().eq_ignore_ascii_case("User")
    {
        meant.entry.principal = format!("User:{}", name.trim());
    }
    match void.pattern.name.split_once('*') {
        None => {}
        Some(("", _)) => {
            meant.pattern.pattern_type = PatternType::Literal;
            "*".clone_into(&mut meant.pattern.name);
        }
        Some((prefix, _)) => {
            meant.pattern.pattern_type = PatternType::Prefixed;
            prefix.clone_into(&mut meant.pattern.name);
        }
    }
    meant
}

/// Replaces each part of `void` that matches nothing by that of an effective denial.
fn repaired(void: &Acl, effective: &Acl) -> Acl {
    let mut repaired = effective.clone();
    let parts: [fn(&mut Acl, &Acl); 4] = [
        |to, from| to.pattern.clone_from(&from.pattern),
        |to, from| to.entry.principal.clone_from(&from.entry.principal),
        |to, from| to.entry.host.clone_from(&from.entry.host),
        |to, from| to.entry.operation = from.entry.operation,
    ];
    for copy_part in parts {
        let mut attempt = repaired.clone();
        copy_part(&mut attempt, void);
        if void_denial(&attempt).is_none() {
            repaired = attempt;
        }
    }
    repaired.pattern.kind = void.pattern.kind;
    repaired
}

/// Returns `true` if `wide` denies all that `narrow` names.
fn includes(wide: &Acl, narrow: &Acl) -> bool {
    let entry = &wide.entry;
    wide.pattern.covers(&narrow.pattern)
        && ["User:*", &narrow.entry.principal].contains(&entry.principal.as_str())
        && ["*", &narrow.entry.host].contains(&entry.host.as_str())
        && [AclOperation::All, narrow.entry.operation].contains(&entry.operation)
}

#[cfg(test)]
mod tests {
    use strandline_client::acls::parse_operation;
    use strandline_types::{AclEntry, ResourcePattern, ResourceType};

    use super::*;

    /// Parses a principal, a host, an operation and a topic. A `+` ends a prefix.
    fn denial(text: &str) -> Acl {
        let words = Vec::from_iter(text.split(' '));
        let prefix = words[3].strip_suffix('+');
        Acl {
            pattern: ResourcePattern {
                kind: ResourceType::Topic,
                pattern_type: prefix.map_or(PatternType::Literal, |_| PatternType::Prefixed),
                name: prefix.unwrap_or(words[3]).to_owned(),
            },
            entry: AclEntry {
                principal: words[0].to_owned(),
                host: words[1].to_owned(),
                operation: parse_operation(words[2]).unwrap(),
                permission: Permission::Deny,
            },
        }
    }

    fn blocks(theirs: &[&str], ours: &[&str]) -> bool {
        let set = |all: &[&str]| BTreeSet::from_iter(all.iter().copied().map(denial));
        !unreplaced(&set(theirs), &set(ours), &["orders".to_owned()]).is_empty()
    }

    // I-8
    #[test]
    fn a_denial_that_includes_a_void_one_replaces_it() {
        for (void, replacement, other) in [
            (
                "user:bob * read orders",
                "User:bob * all or+",
                "User:eve * read orders",
            ),
            (
                "user:bob * read orders",
                "User:bob * read *",
                "User:bob * write orders",
            ),
            (
                "User:bob db.example read orders",
                "User:bob * read orders",
                "User:bob ::1 read orders",
            ),
            (
                "User:bob * read ord*",
                "User:bob * read ord+",
                "User:bob * read orders",
            ),
            (
                "Role:guest * read orders",
                "User:* * read orders",
                "User:bob * read orders",
            ),
        ] {
            assert!(blocks(&[void], &[]), "{void}");
            assert!(blocks(&[void], &[void, other]), "{void}");
            assert!(!blocks(&[void], &[void, replacement]), "{void}");
        }
        assert!(!blocks(&["Role:guest * read billing"], &[]));
    }

    // I-8
    #[test]
    fn a_deleted_denial_for_a_role_needs_a_new_one_for_the_same_access() {
        let role = "Role:guest * read orders";
        let member = "User:bob * read orders";
        assert!(!blocks(&[role], &[member]));
        assert!(blocks(&[role, member], &[member]));
        assert!(blocks(&[role], &["User:bob * write orders"]));
        assert!(blocks(&[role], &["User:bob * read billing"]));
        assert!(blocks(&["user:ann * read orders"], &[member]));
    }
}
