//! Decides what each of the source's groups loses in an import. It does no I/O.

use std::collections::BTreeSet;

use strandline_calls::import::{Finding, Report, Subject};

use crate::source::groups::{GroupSummary, Protocol};

/// Adds nothing for a consumer group whose offsets are all copied.
pub(super) fn add(
    group: &GroupSummary,
    imported: &BTreeSet<String>,
    copies_groups: bool,
    report: &mut Report,
) {
    let about = |reason: String| Finding::about(Subject::Groups, &group.name, reason);
    report
        .left_behind
        .extend(protocol_loss(&group.protocol).map(about));
    match &group.topics {
        Err(why) => report.not_checked.push(about(why.clone())),
        Ok(topics) if topics.is_empty() && group.protocol != Protocol::Consumer => {}
        Ok(topics) => {
            report
                .left_behind
                .extend(offset_losses(&group.name, topics, imported, copies_groups))
        }
    }
}

fn protocol_loss(protocol: &Protocol) -> Option<String> {
    match protocol {
        Protocol::Consumer => None,
        Protocol::Share => Some("the progress of a share group is not copied".to_owned()),
        Protocol::Streams => Some("Strandline has no streams groups: give the application group.protocol=classic".to_owned()),
        Protocol::Other(kind) if kind == "connect" => Some("Kafka Connect keeps its state in its config, offset and status topics: import them too".to_owned()),
        Protocol::Other(kind) => Some(format!("the state of a group with the protocol type {kind} is not copied: its members join again here")),
    }
}

fn offset_losses(
    group: &str,
    topics: &[String],
    imported: &BTreeSet<String>,
    copies_groups: bool,
) -> Vec<Finding> {
    let about = |reason| Finding::about(Subject::Groups, group, reason);
    let others = Vec::from_iter(topics.iter().filter(|topic| !imported.contains(*topic)));
    if others.len() == topics.len() {
        return vec![about(
            "a group without offsets in the imported topics is not copied",
        )];
    }
    if !copies_groups {
        return vec![about("--no-groups leaves out the offsets")];
    }
    let loss = about("the offsets in a topic outside the import are not copied");
    let each = others
        .iter()
        .map(|topic| loss.clone().with_detail(format!("topic {topic}")));
    each.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(protocol: Protocol, topics: Result<&[&str], &str>, copies_groups: bool) -> Report {
        let group = GroupSummary {
            name: "billing".to_owned(),
            protocol,
            topics: topics
                .map(|all| all.iter().map(ToString::to_string).collect())
                .map_err(str::to_owned),
        };
        let mut report = Report::default();
        add(
            &group,
            &["orders".to_owned()].into(),
            copies_groups,
            &mut report,
        );
        report
    }

    fn losses(protocol: Protocol, topics: &[&str], copies_groups: bool) -> String {
        let found = report(protocol, Ok(topics), copies_groups).left_behind;
        Vec::from_iter(found.into_iter().map(|group| group.reason)).join("\n")
    }

    #[test]
    fn a_consumer_group_is_named_if_it_loses_offsets() {
        assert_eq!(losses(Protocol::Consumer, &["orders"], true), "");
        assert!(losses(Protocol::Consumer, &["orders"], false).contains("--no-groups"));
        let split = report(Protocol::Consumer, Ok(&["audit", "orders"]), true).left_behind;
        assert_eq!(split.len(), 1);
        assert_eq!(split[0].detail.as_deref(), Some("topic audit"));
        assert!(losses(Protocol::Consumer, &["audit"], true).contains("without offsets"));
        assert!(losses(Protocol::Consumer, &[], true).contains("without offsets"));
    }

    #[test]
    fn every_other_protocol_is_named() {
        let other = |kind: &str| losses(Protocol::Other(kind.to_owned()), &[], true);
        assert!(other("connect").ends_with("import them too"));
        assert!(other("sr").contains("protocol type sr"));
        assert!(losses(Protocol::Share, &[], true).ends_with("share group is not copied"));
        assert!(losses(Protocol::Streams, &["orders"], true).ends_with("=classic"));
        assert_eq!(
            losses(Protocol::Streams, &["audit", "orders"], true)
                .lines()
                .count(),
            2
        );
    }

    #[test]
    fn unreadable_offsets_are_not_checked() {
        let report = report(Protocol::Consumer, Err("denied"), true);
        assert_eq!(report.left_behind, []);
        assert_eq!(
            report.not_checked,
            [Finding::about(Subject::Groups, "billing", "denied")]
        );
    }
}
