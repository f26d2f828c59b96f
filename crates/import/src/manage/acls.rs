//! Lets the ACLs follow the source, and lists the differences. Rules: I-8.

use std::collections::BTreeSet;

use strandline_metadata::{AclChanges, AclFilter, ChangeImport, CopiedAcls, Image, PatternFilter};
use strandline_types::{Acl, AclOperation, Permission, ResourceType};

use crate::backend::Node;
use crate::manage::denials::{first, is_exception, limits, others};
use crate::source::acls::{self, Listed, Unlisted, belongs, describe};
use crate::source::connections::{Result, Source};

/// The most ACLs in one request to the controller.
const ACLS_PER_REQUEST: usize = 2000;

/// Returns the names of the topics that are being copied.
pub(super) fn running(image: &Image) -> Vec<String> {
    let all = image.topics().iter();
    let all = all.filter(|topic| topic.import().is_some_and(|import| !import.is_cancelled));
    all.map(|topic| topic.name().to_string()).collect()
}

pub(super) fn local(image: &Image) -> BTreeSet<Acl> {
    let all = AclFilter {
        kind: None,
        name: None,
        pattern: PatternFilter::Any,
        principal: None,
        host: None,
        operation: None,
        permission: None,
    };
    all.select(image.acls()).collect()
}

fn denies_write(acl: &Acl) -> bool {
    (acl.entry.permission, acl.entry.operation) == (Permission::Deny, AclOperation::Write)
}

pub(super) fn denies_all_writers(acl: &Acl) -> bool {
    denies_write(acl) && acl.entry.principal == "User:*" && acl.entry.host == "*"
}

/// The cut-over denies Write to all users on topics that are being copied.
fn may_be_fence(acl: &Acl, running: &[String]) -> bool {
    denies_all_writers(acl) && !running.is_empty() && belongs(acl, running)
}

/// Returns notes about the ACLs here that will keep these topics from having the source's.
pub(super) fn forecast(image: &Image, theirs: &[Acl], names: &[String]) -> Vec<String> {
    let ours = local(image);
    let known = image.copied_acls();
    let is_copied = |acl| known.is_some_and(|known| known.copied.contains(acl));
    let fences = ours
        .iter()
        .filter(|acl| denies_write(acl) && belongs(acl, names) && !is_copied(acl));
    let mut notes = Vec::from_iter(
        fences.map(|acl| format!("a denial here stays after the promotion: {}", describe(acl))),
    );
    let own = theirs
        .iter()
        .filter(|acl| ours.contains(acl) && !is_copied(acl));
    if let count @ 1.. = own.count() {
        notes.push(format!(
            "{count} of the source's ACLs exist here already, and will not follow its revocations"
        ));
    }
    notes
}

/// Returns the ACLs that an import of these topics would create now.
pub(super) fn expected(node: &Node, theirs: &BTreeSet<Acl>, names: &[String]) -> Vec<Acl> {
    let image = node.metadata.image();
    let running = running(&image);
    let mut all = first(&image, theirs, names);
    if let Some(known) = image.copied_acls() {
        all.retain(|acl| !known.has(acl) && !may_be_fence(acl, &running));
    }
    keep_cluster_open(node, &mut all);
    all
}

/// Creates the first ACLs of an import. `is_repeated` says that an earlier import has copied ACLs.
pub(super) async fn begin(node: &Node, all: &[Acl], is_repeated: bool) -> Result<()> {
    let mut all = all.to_vec();
    keep_cluster_open(node, &mut all);
    let resumed = running(&node.metadata.image());
    let (ignored, granted) = all
        .into_iter()
        .partition(|acl| is_repeated && may_be_fence(acl, &resumed));
    let changes = AclChanges {
        granted,
        ignored,
        ..AclChanges::default()
    };
    change(node, changes).await
}

/// Applies the source's changes, and adds the ACLs of the topics `new`. Changes nothing after a failed listing.
pub(super) async fn follow(node: &Node, listed: &Listed, new: &[String]) -> Result<()> {
    let image = node.metadata.image();
    // A source without an authorizer has revoked nothing.
    let Some(theirs) = listed.as_ref().map_err(Unlisted::problem)? else {
        return Ok(());
    };
    let running = running(&image);
    let mut changes = changes(theirs, image.copied_acls(), &running, new, &others(&image));
    keep_cluster_open(node, &mut changes.granted);
    spare_moved_clients(&image, &mut changes.revoked);
    spare_denials(&image, theirs, &mut changes.revoked);
    record_administrative(theirs, image.copied_acls(), &mut changes);
    changes.is_open_by_default = node.host.config.get().settings.allows_without_acl;
    let is_empty =
        changes.granted.is_empty() && changes.ignored.is_empty() && changes.revoked.is_empty();
    if is_empty && image.copied_acls().is_some() {
        return Ok(());
    }
    change(node, changes).await
}

fn changes(
    theirs: &BTreeSet<Acl>,
    known: Option<&CopiedAcls>,
    running: &[String],
    new: &[String],
    others: &[String],
) -> AclChanges {
    let names = [running, new].concat();
    let mut changes = AclChanges::default();
    for acl in theirs
        .iter()
        .filter(|acl| known.is_none_or(|known| !known.has(acl)) && belongs(acl, &names))
    {
        // An old import has no list of its ACLs, so it does not know which ones were deleted here.
        let may_be_deleted = known.is_none() && belongs(acl, running);
        match may_be_deleted || may_be_fence(acl, running) {
            true => changes.ignored.push(acl.clone()),
            false => changes.granted.push(acl.clone()),
        }
    }
    let exceptions = theirs.iter().filter(|acl| {
        // Such a denial that comes after its grant may be a fence.
        let is_needed = || match denies_all_writers(acl) {
            true => is_exception(acl, &changes.granted, &names),
            false => is_exception(acl, theirs, &names),
        };
        known.is_none_or(|known| !known.has(acl))
            && is_needed()
            && !belongs(acl, &names)
            && !belongs(acl, others)
    });
    let exceptions = Vec::from_iter(exceptions.cloned());
    changes.granted.extend(exceptions);
    // An ACL whose topics are deleted must go too, or it would apply to later ones.
    let gone = known
        .iter()
        .flat_map(|known| known.copied.difference(theirs));
    changes.revoked.extend(
        gone.filter(|acl| belongs(acl, running) || !belongs(acl, others))
            .cloned(),
    );
    changes
}

/// Keeps the ACLs that no import copies in the metadata, so that a promotion can name them without the source.
fn record_administrative(
    theirs: &BTreeSet<Acl>,
    known: Option<&CopiedAcls>,
    changes: &mut AclChanges,
) {
    let is_administrative = |acl: &&Acl| CopiedAcls::is_administrative(acl);
    let new = theirs
        .iter()
        .filter(is_administrative)
        .filter(|acl| known.is_none_or(|known| !known.has(acl)));
    changes.ignored.extend(new.cloned());
    let gone = known
        .iter()
        .flat_map(|known| known.left_alone.difference(theirs))
        .filter(is_administrative);
    changes.revoked.extend(gone.cloned());
}

/// The first ACL on an open cluster would lock out the brokers and administrators that are no super users.
fn keep_cluster_open(node: &Node, granted: &mut Vec<Acl>) {
    let image = node.metadata.image();
    if node.host.config.get().settings.allows_without_acl
        && !image
            .acls()
            .iter()
            .any(|acl| acl.0.kind == ResourceType::Cluster)
    {
        granted.retain(|acl| acl.pattern.kind != ResourceType::Cluster);
    }
}

/// A cleanup at the source must not take the groups and transactional ids from clients that have moved.
fn spare_moved_clients(image: &Image, revoked: &mut Vec<Acl>) {
    let is_grant = |acl: &Acl, on_topic| {
        acl.entry.permission == Permission::Allow
            && (acl.pattern.kind == ResourceType::Topic) == on_topic
    };
    if !revoked.iter().any(|acl| is_grant(acl, false)) {
        return;
    }
    let promoted = image
        .topics()
        .iter()
        .filter(|topic| topic.promoted_ms().is_some());
    let promoted = Vec::from_iter(promoted.map(|topic| topic.name().to_string()));
    let moved = local(image).into_iter().filter(|acl| {
        is_grant(acl, true)
            && !promoted.is_empty()
            && belongs(acl, &promoted)
            && !revoked.contains(acl)
    });
    let moved = BTreeSet::from_iter(moved.map(|acl| acl.entry.principal));
    revoked.retain(|acl| !is_grant(acl, false) || !moved.contains(&acl.entry.principal));
}

/// A grant that stays although the source has revoked it must not become wider.
fn spare_denials(image: &Image, theirs: &BTreeSet<Acl>, revoked: &mut Vec<Acl>) {
    let known = image.copied_acls().into_iter();
    let mut kept = BTreeSet::from_iter(known.flat_map(|known| known.copied.difference(theirs)));
    for acl in revoked.iter() {
        kept.remove(acl);
    }
    revoked.retain(|acl| !kept.iter().any(|grant| limits(acl, grant)));
}

/// Sends the grants first, so that no resource is without ACLs in between.
async fn change(node: &Node, mut rest: AclChanges) -> Result<()> {
    loop {
        let take = |all: &mut Vec<Acl>| all.split_off(all.len().saturating_sub(ACLS_PER_REQUEST));
        let granted = take(&mut rest.granted);
        let ignored = std::mem::take(&mut rest.ignored);
        let revoked = if rest.granted.is_empty() {
            take(&mut rest.revoked)
        } else {
            Vec::new()
        };
        let some = AclChanges {
            granted,
            ignored,
            revoked,
            is_open_by_default: rest.is_open_by_default,
        };
        let changed = node.metadata.change_import(ChangeImport::Acls(some)).await;
        changed.map_err(|error| format!("cannot copy the ACLs: {error}"))?;
        if rest.granted.is_empty() && rest.revoked.is_empty() {
            return Ok(());
        }
    }
}

/// Returns a note for each denial of Write that the source has had on these topics, because only the
/// operator knows which is a fence. It needs no response from the source.
pub(super) fn write_denials(image: &Image, names: &[String]) -> Vec<String> {
    let Some(known) = image.copied_acls() else {
        return Vec::new();
    };
    let copied = known
        .copied
        .iter()
        .filter(|acl| denies_write(acl) && belongs(acl, names));
    let copied =
        copied.map(|acl| format!("the source's denial applies here too: {}", describe(acl)));
    let ours = local(image);
    let fences = known
        .left_alone
        .iter()
        .filter(|acl| may_be_fence(acl, names) && !ours.contains(acl));
    let why = "a later denial of Write to all users is not copied";
    let fences = fences.map(|acl| format!("ACL only at the source ({why}): {}", describe(acl)));
    copied.chain(fences).collect()
}

/// Returns a note for each ACL of these topics, of groups and of transactional ids that only one side has.
pub(super) async fn differences(
    node: &Node,
    source: &Source,
    names: &[String],
) -> Result<Vec<String>> {
    if !node
        .metadata
        .image()
        .import()
        .is_some_and(|import| import.copies_acls)
    {
        return Ok(Vec::new());
    }
    let listed = acls::read(source, None).await;
    let theirs = listed.map_err(|why| why.problem())?.unwrap_or_default();
    let image = node.metadata.image();
    let ours = local(&image);
    let copied = image.copied_acls();
    let missing = theirs
        .difference(&ours)
        .filter(|acl| belongs(acl, names) || is_exception(acl, &ours, names))
        .filter(|acl| !may_be_fence(acl, names) || !copied.is_some_and(|known| known.has(acl)))
        .map(|acl| format!("ACL only at the source: {}", describe(acl)));
    let extra = ours
        .difference(&theirs)
        .filter(|acl| belongs(acl, names))
        .map(|acl| {
            let is_kept = copied.is_some_and(|known| known.copied.contains(acl));
            let why = if is_kept {
                " (revoked at the source, but a moved client needs it, or the resource would be open to all)"
            } else {
                ""
            };
            format!("ACL only here{why}: {}", describe(acl))
        });
    Ok(missing.chain(extra).collect())
}
