//! Decides whether a change can remove data or access. An unknown value counts as the worst one.

use strandline_types::{Acl, PatternType, Permission};

use crate::admin::apply::state::{Live, Wanted};

/// Says what the change of a setting, or of its default for the cluster, can remove.
pub(super) fn of_setting(name: &str, old: Option<&str>, new: Option<&str>) -> Option<&'static str> {
    let has = |text: &str, word: &str| {
        text.split(',')
            .any(|it| it.trim().eq_ignore_ascii_case(word))
    };
    let gains = |word| new.is_none_or(|it| has(it, word)) && !old.is_some_and(|it| has(it, word));
    // -1 means no limit.
    let limit = |text: Option<&str>| {
        text?
            .parse::<i64>()
            .ok()
            .map(|it| if it == -1 { i64::MAX } else { it })
    };
    let falls = limit(new).unwrap_or(i64::MIN) < limit(old).unwrap_or(i64::MAX);
    Some(
        match name
            .trim_start_matches("log.")
            .trim_start_matches("cleaner.")
        {
            "retention.ms" | "retention.bytes" if falls => "removes older records",
            "cleanup.policy" if gains("compact") => "removes the older values of each key",
            "cleanup.policy" if gains("delete") => "lets the retention remove records",
            "delete.retention.ms" | "min.compaction.lag.ms" if falls => {
                "lets compaction remove records sooner"
            }
            "remote.storage.enable" | "strandline.remote.storage.enable" if gains("false") => {
                "can remove the records in the bucket"
            }
            "remote.log.delete.on.disable" if new.is_some() && gains("true") => {
                "can remove the records in the bucket"
            }
            "strandline.table.retention.ms" | "strandline.table.iceberg.snapshot.retention.ms"
                if falls =>
            {
                "removes older files of the table"
            }
            "strandline.table.format" if gains("none") => {
                "lets records expire or be compacted without their rows"
            }
            "strandline.table.iceberg.enable" if gains("false") => {
                "lets the Iceberg table lose its files"
            }
            "strandline.table.iceberg.name"
                if old.unwrap_or_default() != new.unwrap_or_default() =>
            {
                "drops the former Iceberg table, with its snapshots and grants"
            }
            "strandline.undo.window.ms" if falls => "purges deleted records sooner",
            "strandline.tier.outage.policy" if gains("drop") => {
                "drops records during an outage of the store"
            }
            "unclean.leader.election.enable" if gains("true") => "lets an election lose records",
            "max.connections" | "max.connections.per.ip" | "max.connection.creation.rate"
                if new.is_some() && falls =>
            {
                "can lock clients out"
            }
            "max.connections.per.ip.overrides" if old != new => "can lock clients out",
            "errors.deadletterqueue.topic.name"
                if new.is_none_or(str::is_empty) && old.is_some_and(|it| !it.is_empty()) =>
            {
                "discards failed records"
            }
            "errors.deadletterqueue.group.enable" | "errors.deadletterqueue.copy.record.enable"
                if gains("false") =>
            {
                "can discard failed records"
            }
            _ => return None,
        },
    )
}

/// Like [`of_setting`]. Without a default for the cluster, each broker's own file applies.
pub(super) fn of_default(live: &Live, name: &str, new: Option<&str>) -> Option<&'static str> {
    if live.brokers.is_empty() {
        return of_setting(name, None, new);
    }
    live.brokers.iter().find_map(|broker| {
        let names = [".ms", ".minutes", ".hours"].map(|unit| name.replace(".ms", unit));
        let old = names
            .iter()
            .find_map(|it| Some(in_ms(it, &broker.get(it)?.value)));
        of_setting(name, old.as_deref(), new)
    })
}

/// Converts the value of a setting in minutes or hours, and leaves any other.
pub(super) fn in_ms(name: &str, value: &str) -> String {
    match (name.rsplit('.').next(), value.parse::<i64>()) {
        (Some("minutes"), Ok(count)) => count.saturating_mul(60_000).max(-1).to_string(),
        (Some("hours"), Ok(count)) => count.saturating_mul(3_600_000).max(-1).to_string(),
        _ => value.to_owned(),
    }
}

/// Says what access a new ACL can remove.
pub(super) fn of_acl(live: &Live, new: &Acl) -> Option<&'static str> {
    if new.entry.permission == Permission::Deny {
        return Some("removes access");
    }
    (may_be_open(live) && !live.acls.iter().flatten().any(|it| covers(it, new)))
        .then_some("removes the others' access if allow.everyone.if.no.acl.found is true")
}

/// Says what protection the pruning of an ACL can remove.
pub(super) fn of_pruned_acl(live: &Live, wanted: &Wanted, old: &Acl) -> Option<&'static str> {
    (may_be_open(live) && !wanted.acls.keys().any(|it| covers(it, old)))
        .then_some("this opens the resource to all if allow.everyone.if.no.acl.found is true")
}

fn may_be_open(live: &Live) -> bool {
    let mut values = live
        .brokers
        .iter()
        .filter_map(|it| it.get("allow.everyone.if.no.acl.found"));
    live.brokers.is_empty() || values.any(|it| it.equals("true"))
}

fn covers(
    Acl { pattern: wide, .. }: &Acl,
    Acl {
        pattern: narrow, ..
    }: &Acl,
) -> bool {
    wide.kind == narrow.kind
        && match wide.pattern_type {
            PatternType::Literal => wide.name == "*" || wide == narrow,
            PatternType::Prefixed => narrow.name.starts_with(&wide.name),
        }
}
