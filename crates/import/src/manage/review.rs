//! Adds to a command's report the ACLs that this cluster lacks, and whether the source hides groups.
//!
//! A source logs each refused request, so the background rounds skip this.

use std::collections::BTreeSet;

use strandline_calls::import::{Finding, Report, Subject};
use strandline_config::units::spell_duration;
use strandline_metadata::{Image, ImportRecord};
use strandline_types::{Acl, ResourceType};

use crate::backend::Node;
use crate::manage::acls::{local, running};
use crate::manage::last_acls::LastAcls;
use crate::manage::left_acls::Target;
use crate::manage::round::{Memory, Round};
use crate::manage::{access_notes, void_denials};
use crate::source::acls::{self, Listed, Unlisted};
use crate::source::connections::Source;

const NO_RESPONSE: &str = "the source does not respond";

/// Completes the report of a round. It sends nothing to a source that the round has not reached.
pub(super) async fn add(node: &Node, memory: &Memory, round: &mut Round) {
    let image = node.metadata.image();
    let source = memory.source.as_ref().filter(|_| round.has_reached_source);
    if let Some((source, import)) = source.zip(image.import()) {
        if round.acls.is_none() {
            let listed = acls::read(source, None).await;
            memory.last_acls.remember(node, import, &listed);
            round.acls = Some(listed);
        }
        if let Some(listed) = &round.acls {
            add_hidden_groups(source, import, listed, &mut round.report).await;
        }
    }
    let report = &mut round.report;
    let Some(cluster_id) = source_id(&image, report) else {
        return;
    };
    let theirs = match round.acls.take() {
        Some(Ok(theirs)) => Some(theirs.unwrap_or_default()),
        Some(Err(unlisted)) => {
            recall(node, &memory.last_acls, cluster_id, &unlisted.why, report).await
        }
        None => recall(node, &memory.last_acls, cluster_id, NO_RESPONSE, report).await,
    };
    let mut topics = running(&image);
    topics.extend(report.topics.iter().map(|row| row.topic.clone()));
    let target = Target {
        acls: local(&image),
        topics,
        copies_acls: match image.import() {
            Some(import) => import.copies_acls,
            None => recorded(&image, cluster_id).is_some(),
        },
    };
    if let Some(theirs) = theirs {
        add_acls(node, &theirs, &target, round);
    }
}

/// Lists the ACLs that this cluster lacks, and where access differs in spite of them.
pub(super) fn add_acls(node: &Node, theirs: &BTreeSet<Acl>, target: &Target, round: &mut Round) {
    let report = &mut round.report;
    report.left_acls = Some(target.lacks(theirs));
    if access_notes::is_closed(&node.host.config.get()) {
        let notes = access_notes::without_grant(target, &round.groups);
        report.notes.extend(notes);
    }
    if target.copies_acls {
        // Without the source, `theirs` may lack the copied ones.
        let image = node.metadata.image();
        let copied = image
            .copied_acls()
            .into_iter()
            .flat_map(|known| &known.copied);
        let known = BTreeSet::from_iter(theirs.iter().chain(copied).cloned());
        let topics = Vec::from_iter(report.topics.iter().map(|row| row.topic.clone()));
        report.void_denials = void_denials::unreplaced(&known, &target.acls, &topics);
    }
    let notes = access_notes::ineffective(theirs, &target.topics, &report.void_denials);
    report.notes.extend(notes);
}

/// Without Describe on the cluster, the source leaves groups out of its list and reports no error.
/// Listing ACLs needs the same right. A refusal gives a note, but an outage proves nothing, and is a problem.
pub(super) async fn add_hidden_groups(
    source: &Source,
    import: &ImportRecord,
    listed: &Listed,
    report: &mut Report,
) {
    if !import.copies_groups {
        return;
    }
    let failure = match listed {
        Ok(_) => None,
        Err(unlisted) if unlisted.is_refused => Some(unlisted.clone()),
        // The whole list may be too large, or have an unknown kind of resource.
        Err(_) => acls::read(source, Some(ResourceType::Cluster)).await.err(),
    };
    match failure {
        None => {}
        Some(Unlisted { why, is_refused: true }) => report.notes.push(format!(
            "groups may be hidden, because {why}: the import copies and waits for only the groups that its login may describe"
        )),
        Some(Unlisted { why, .. }) => report.problems.push(format!(
            "cannot list all groups (--no-groups leaves them out): {why}"
        )),
    }
}

/// Cancelled topics know their source after the import has ended.
fn source_id<'a>(image: &'a Image, report: &Report) -> Option<&'a str> {
    if let Some(import) = image.import() {
        return Some(&import.cluster_id);
    }
    let topic = image.topics().by_name(&report.topics.first()?.topic)?;
    Some(&topic.import()?.cluster_id)
}

/// Returns the best earlier knowledge of the source's ACLs, and reports its limits.
async fn recall(
    node: &Node,
    last_acls: &LastAcls,
    cluster_id: &str,
    why: &str,
    report: &mut Report,
) -> Option<BTreeSet<Acl>> {
    let image = node.metadata.image();
    let brokers = image.cluster().alive_ids();
    last_acls.adopt(node, cluster_id, &brokers).await;
    let (theirs, reason) = if let Some(list) = last_acls.of(cluster_id) {
        let age_s = (node.host.clock.now_ms().saturating_sub(list.read_ms) / 1000).max(1);
        let age = spell_duration(age_s * 1000);
        let reason = format!("{why}, so the list lacks its changes of the last {age}");
        (Some(list.acls.clone()), reason)
    } else if let Some(recorded) = recorded(&image, cluster_id) {
        let reason = format!(
            "{why}, and no broker has listed them since its start: the list lacks those for topics that were not imported, and may have revoked ones"
        );
        (Some(recorded.clone()), reason)
    } else {
        (None, why.to_owned())
    };
    report
        .not_checked
        .push(Finding::about_all(Subject::Acls, reason));
    theirs
}

/// Returns the ACLs of this source that the metadata has, and that the import does not create.
fn recorded<'a>(image: &'a Image, cluster_id: &str) -> Option<&'a BTreeSet<Acl>> {
    let known = image.copied_acls()?;
    (known.cluster_id == cluster_id).then_some(&known.left_alone)
}
