//! Decides which of the source's ACLs this cluster lacks, and why. It does no I/O. Rules: I-8.

use std::collections::BTreeSet;

use strandline_calls::import::{LeftAcl, LeftReason};
use strandline_metadata::CopiedAcls;
use strandline_types::{Acl, Permission};

use crate::manage::acls::denies_all_writers;
use crate::source::acls::belongs;

/// This cluster's side of the comparison.
pub(super) struct Target {
    /// The ACLs that it has, or will get.
    pub(super) acls: BTreeSet<Acl>,
    /// The topics of the import.
    pub(super) topics: Vec<String>,
    pub(super) copies_acls: bool,
}

impl Target {
    /// Returns the missing ACLs, sorted by their reason. Denials come first, so a shortened list has no grant without them.
    pub(super) fn lacks(&self, theirs: &BTreeSet<Acl>) -> Vec<LeftAcl> {
        let missing = theirs.difference(&self.acls).map(|acl| LeftAcl {
            acl: acl.clone(),
            reason: self.reason(acl),
            command: None,
        });
        let mut left = Vec::from_iter(missing);
        left.sort_by_key(|left| (left.reason, left.acl.entry.permission != Permission::Deny));
        left
    }

    fn reason(&self, acl: &Acl) -> LeftReason {
        if CopiedAcls::is_administrative(acl) {
            LeftReason::Administrative
        } else if denies_all_writers(acl) {
            // On other topics, it may be the fence of an earlier promotion.
            LeftReason::Fence
        } else if !belongs(acl, &self.topics) {
            LeftReason::OtherTopics
        } else if self.copies_acls {
            LeftReason::Missing
        } else {
            LeftReason::NotRequested
        }
    }
}

#[cfg(test)]
mod tests {
    use strandline_types::AclOperation::{self, Create, IdempotentWrite, Read, Write};
    use strandline_types::ResourceType::{self, Cluster, Group, Topic, User};
    use strandline_types::{AclEntry, PatternType, ResourcePattern};

    use super::*;

    fn grant(kind: ResourceType, name: &str, operation: AclOperation) -> Acl {
        Acl {
            pattern: ResourcePattern {
                kind,
                pattern_type: PatternType::Literal,
                name: name.to_owned(),
            },
            entry: AclEntry {
                principal: "User:*".to_owned(),
                host: "*".to_owned(),
                operation,
                permission: Permission::Allow,
            },
        }
    }

    fn reason(acl: Acl, copies_acls: bool) -> Option<LeftReason> {
        let target = Target {
            acls: [grant(Topic, "orders", Write)].into(),
            topics: vec!["orders".to_owned()],
            copies_acls,
        };
        target.lacks(&[acl].into()).pop().map(|left| left.reason)
    }

    // I-8
    #[test]
    fn each_missing_acl_has_its_reason() {
        let mut fence = grant(Topic, "promoted", Write);
        fence.entry.permission = Permission::Deny;
        for (acl, expected) in [
            (
                grant(Cluster, "kafka-cluster", Create),
                LeftReason::Administrative,
            ),
            (grant(User, "User:ann", Read), LeftReason::Administrative),
            (grant(Topic, "billing", Read), LeftReason::OtherTopics),
            (fence, LeftReason::Fence),
        ] {
            assert_eq!(reason(acl.clone(), true), Some(expected));
            assert_eq!(reason(acl, false), Some(expected));
        }
        for acl in [
            grant(Cluster, "kafka-cluster", IdempotentWrite),
            grant(Group, "billing", Read),
            grant(Topic, "orders", Read),
        ] {
            assert_eq!(reason(acl.clone(), true), Some(LeftReason::Missing));
            assert_eq!(reason(acl, false), Some(LeftReason::NotRequested));
        }
        assert_eq!(reason(grant(Topic, "orders", Write), false), None);
    }
}
