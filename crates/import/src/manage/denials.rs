//! Finds the denials that a copied grant needs, although they cover no imported topic. Rules: I-8.

use strandline_metadata::Image;
use strandline_types::{Acl, PatternType, Permission, ResourceType};

use crate::source::acls::belongs;

/// Returns the names of the other topics, which clients may use here.
pub(super) fn others(image: &Image) -> Vec<String> {
    let all = image.topics().iter();
    let all = all.filter(|it| it.import().is_none_or(|it| it.is_cancelled));
    all.map(|it| it.name().to_string()).collect()
}

/// Returns `true` if `denial` makes an exception to a wider grant that covers one of these topics.
/// The grant alone would open the topics that are created after the promotion.
pub(super) fn is_exception<'a>(
    denial: &Acl,
    grants: impl IntoIterator<Item = &'a Acl>,
    names: &[String],
) -> bool {
    let is = |acl: &Acl, permission| {
        (acl.pattern.kind, acl.entry.permission) == (ResourceType::Topic, permission)
    };
    is(denial, Permission::Deny)
        && grants.into_iter().any(|grant| {
            let users = [&grant.entry.principal, &denial.entry.principal];
            let is_wider = match grant.pattern.pattern_type {
                PatternType::Literal => grant.pattern.name == "*",
                PatternType::Prefixed => denial.pattern.name.starts_with(&grant.pattern.name),
            };
            is(grant, Permission::Allow)
                && is_wider
                && (users[0] == users[1] || users.iter().any(|it| *it == "User:*"))
                && belongs(grant, names)
        })
}

/// Returns the source's ACLs with which an import of these topics begins.
pub(super) fn first(image: &Image, theirs: &[Acl], names: &[String]) -> Vec<Acl> {
    let others = others(image);
    let is_wanted =
        |it: &&Acl| belongs(it, names) || is_exception(it, theirs, names) && !belongs(it, &others);
    theirs.iter().filter(is_wanted).cloned().collect()
}
