//! Formats what an import leaves behind, and what it could not check.
//!
//! Each reason of an ACL and each other subject has its own limit of lines, so a long list hides no other.

use std::collections::{BTreeMap, BTreeSet};

use strandline_calls::import::{Finding, LeftAcl, LeftReason, Report, Subject};
use strandline_types::Acl;

use crate::admin::import::lines::{MAX_LINES, limit, list};
use crate::admin::options::ConnectOptions;
use crate::admin::undo::entries::add_acl;
use crate::progress::count;

const MAX_NAMES: usize = 10;

/// Adds the commands for the missing ACLs.
pub(super) fn complete(report: &mut Report, connect: &ConnectOptions) {
    for left in report.left_acls.iter_mut().flatten() {
        // Running all commands must not stop the producers here.
        let comment = if left.reason == LeftReason::Fence {
            "# "
        } else {
            ""
        };
        left.command = add_acl(connect, &left.acl).map(|call| format!("{comment}{call}"));
    }
}

/// Returns a heading for each reason, with one command per ACL.
pub(super) fn acls(report: &Report) -> String {
    let all = report.left_acls.as_deref().unwrap_or_default();
    let by_reason = all.chunk_by(|first, second| first.reason == second.reason);
    let paragraphs = by_reason.map(|same| {
        let amount = count(same.len() as u64, "ACL");
        let why = explain(same[0].reason);
        let commands = list(
            "  ",
            &Vec::from_iter(same.iter().map(command)),
            limit(report),
        );
        format!("left behind: {amount} {why}:\n{commands}")
    });
    Vec::from_iter(paragraphs).join("\n")
}

/// Says how to get past the denials that prevent a promotion.
pub(super) fn void_denials(report: &Report) -> String {
    let principals = report
        .void_denials
        .iter()
        .map(|acl| acl.entry.principal.clone());
    let lines = Vec::from_iter(BTreeSet::from_iter(principals));
    if lines.is_empty() {
        return String::new();
    }
    format!(
        "'import promote' refuses, because denials for these principals match nothing here. Replace each with 'acls add --deny' and 'acls delete --deny', or do without it with 'import promote --waive PRINCIPAL':\n{}",
        list("  ", &lines, limit(report))
    )
}

/// Returns one line for the findings that differ only in their names.
pub(super) fn findings(prefix: &str, all: &[Finding]) -> String {
    let mut by_subject = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
    for finding in all {
        let lines = by_subject.entry(finding.subject).or_default();
        let names = lines.entry((&finding.detail, &finding.reason)).or_default();
        names.extend(finding.name.as_deref());
    }
    let paragraphs = by_subject.iter().map(|(subject, lines)| {
        let lines = lines.iter().map(|((detail, reason), names)| {
            let mut line = title(*subject).to_owned();
            if !names.is_empty() {
                line += &format!(" ({})", some_of(names));
            }
            if let Some(detail) = detail {
                line += &format!(": {detail}");
            }
            format!("{line}: {reason}")
        });
        list(prefix, &Vec::from_iter(lines), MAX_LINES)
    });
    Vec::from_iter(paragraphs).join("\n")
}

fn explain(reason: LeftReason) -> &'static str {
    match reason {
        LeftReason::Administrative => "on the cluster, users or tokens, which no import copies",
        LeftReason::OtherTopics => "for topics that are not being imported",
        LeftReason::NotRequested => "that only --acls would copy",
        LeftReason::Fence => {
            "denying Write to all users, as a cut-over does, which would stop the producers here"
        }
        LeftReason::Missing => "deleted here, or not created",
    }
}

fn command(left: &LeftAcl) -> String {
    let Acl { pattern, entry } = &left.acl;
    left.command.clone().unwrap_or_else(|| {
        format!(
            "# 'acls add' cannot express this one, so try 'strandline apply': {} {} from {}: {} on {} {} ({})",
            entry.permission.name(),
            entry.principal,
            entry.host,
            entry.operation.name(),
            pattern.kind.name(),
            pattern.name,
            pattern.pattern_type.name()
        )
    })
}

fn title(subject: Subject) -> &'static str {
    match subject {
        Subject::Acls => "ACLs",
        Subject::Users => "users",
        Subject::Quotas => "quotas",
        Subject::DelegationTokens => "delegation tokens",
        Subject::Groups => "groups",
        Subject::GroupSettings => "group settings",
        Subject::Topics => "topics",
        Subject::TopicSettings => "topic settings",
        Subject::Other => "the rest",
    }
}

fn some_of(names: &[&str]) -> String {
    match names.split_at_checked(MAX_NAMES) {
        Some((first, rest @ [_, ..])) => {
            format!(
                "{} and {} more, which --json lists",
                first.join(", "),
                rest.len()
            )
        }
        _ => names.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use strandline_calls::import::{State, TopicReport};
    use strandline_types::{
        AclEntry, AclOperation, PatternType, Permission, ResourcePattern, ResourceType,
    };

    use super::*;

    fn left(kind: ResourceType, name: &str, reason: LeftReason) -> LeftAcl {
        let pattern = ResourcePattern {
            kind,
            pattern_type: PatternType::Prefixed,
            name: name.to_owned(),
        };
        let entry = AclEntry {
            principal: "User:CN=a b".to_owned(),
            host: "*".to_owned(),
            operation: AclOperation::Write,
            permission: Permission::Allow,
        };
        LeftAcl {
            acl: Acl { pattern, entry },
            reason,
            command: None,
        }
    }

    fn completed(left_acls: Vec<LeftAcl>) -> Report {
        let mut report = Report {
            source: Some("east:9092".to_owned()),
            left_acls: Some(left_acls),
            ..Report::default()
        };
        complete(&mut report, &ConnectOptions::default());
        report
    }

    #[test]
    fn each_line_below_a_heading_is_a_command_or_a_comment() {
        let text = acls(&completed(vec![
            left(ResourceType::User, "ann\nrm", LeftReason::Administrative),
            left(ResourceType::Group, "-a\nb", LeftReason::NotRequested),
            left(ResourceType::Topic, "orders", LeftReason::Fence),
        ]));
        let lines = Vec::from_iter(text.lines());
        assert_eq!(lines.len(), 6);
        assert!(lines[1].starts_with("  # ") && lines[1].contains(r"ann\nrm"));
        assert_eq!(
            lines[3],
            r"  strandline acls add --principal 'User:CN=a b' --group=$'-a\nb' --prefixed --operation Write"
        );
        assert!(lines[5].starts_with("  # strandline acls add"));
    }

    #[test]
    fn a_promotion_prints_every_command() {
        let names = (0..60).map(|number| format!("group-{number}"));
        let all = names.map(|name| left(ResourceType::Group, &name, LeftReason::Missing));
        let mut report = completed(all.collect());
        assert!(acls(&report).contains("and 10 more"));
        report.topics.push(TopicReport {
            topic: "orders".to_owned(),
            state: State::Promoted,
            partitions: 1,
            remaining: None,
            settings: BTreeMap::new(),
            source_end: None,
            bytes: None,
        });
        assert_eq!(acls(&report).matches("strandline acls add").count(), 60);
    }

    #[test]
    fn a_long_list_is_counted_and_hides_no_other() {
        let mut all = Vec::new();
        for number in 0..20_000 {
            let name = format!("n{number}");
            all.push(Finding::about(Subject::Users, &name, "not copied"));
            all.push(
                Finding::about(Subject::Quotas, &name, "not copied")
                    .with_detail(format!("rate={number}")),
            );
        }
        all.push(Finding::about(Subject::Groups, "last\u{1b}", "not copied"));
        let text = findings("", &all);
        assert_eq!(text.lines().count(), 53);
        assert!(text.contains("n9 and 19990 more") && text.contains("and 19950 more"));
        assert!(text.ends_with(r"groups (last\u{1b}): not copied"));
    }
}
