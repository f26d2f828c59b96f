//! Decides whether a change can remove data or access. A value that a broker's file could have changed,
//! and that the cluster has not described, counts as the worst one.

use strandline_config::{Direction, Setting, broker_setting, group_settings, topic_setting};
use strandline_types::{Acl, PatternType, Permission};

use crate::admin::apply::state::{Described, Live, Wanted};

/// Says what the change of a topic's setting can remove. `new` is `None` if the topic returns to a default
/// that the cluster has not described.
pub(super) fn of_topic(name: &str, old: Option<&str>, new: Option<&str>) -> Option<&'static str> {
    of_override(topic_setting(name)?, old, new)
}

/// Like [`of_topic`], for a group's setting.
pub(super) fn of_group(name: &str, old: Option<&str>, new: Option<&str>) -> Option<&'static str> {
    let setting = group_settings().find(|setting| setting.name == name)?;
    of_override(setting, old, new)
}

/// Says what the change of a default for the cluster can remove. Without one, each broker's own file applies.
pub(super) fn of_default(live: &Live, name: &str, new: Option<&str>) -> Option<&'static str> {
    let setting = broker_setting(name)?;
    let new = new.map(|value| in_topic_unit(name, value));
    let removes = |old: Option<String>| {
        of_data(setting, old.as_deref(), new.as_deref())
            .or_else(|| of_connections(name, old.as_deref(), new.as_deref()))
    };
    if live.brokers.is_empty() {
        return removes(None);
    }
    let mut brokers = live.brokers.iter();
    brokers.find_map(|broker| removes(value_on(broker, setting)))
}

/// Converts the value of a broker setting to the unit of the topic setting that inherits it.
pub(super) fn in_topic_unit(name: &str, value: &str) -> String {
    let heir = broker_setting(name).and_then(|setting| setting.inherited_by);
    let synonym = heir.and_then(|heir| heir.synonyms.iter().find(|synonym| synonym.name == name));
    synonym.map_or_else(|| value.to_owned(), |synonym| synonym.convert(value))
}

/// Returns the value that applies on a broker. It may come from a synonym with another unit.
fn value_on(broker: &Described, setting: &Setting) -> Option<String> {
    match setting.inherited_by {
        Some(heir) => heir
            .synonyms
            .iter()
            .find_map(|synonym| Some(synonym.convert(&broker.get(synonym.name)?.value))),
        None => Some(broker.get(setting.name)?.value.clone()),
    }
}

fn of_override(setting: &Setting, old: Option<&str>, new: Option<&str>) -> Option<&'static str> {
    // No broker can replace the built-in default of a setting that inherits none.
    let default = setting
        .default_text()
        .filter(|_| setting.synonyms.is_empty());
    of_data(setting, old.or(default), new.or(default))
}

fn of_data(setting: &Setting, old: Option<&str>, new: Option<&str>) -> Option<&'static str> {
    Some(setting.data_removal.of_change(old, new).next()?.effect)
}

/// Says what access the change of a limit of connections can remove.
fn of_connections(name: &str, old: Option<&str>, new: Option<&str>) -> Option<&'static str> {
    let locks_out = match name {
        "max.connections" | "max.connections.per.ip" | "max.connection.creation.rate" => {
            new.is_some() && Direction::Falls.matches(old, new)
        }
        "max.connections.per.ip.overrides" => old != new,
        _ => false,
    };
    locks_out.then_some("can lock clients out")
}

/// Says what access a new ACL can remove.
pub(super) fn of_acl(live: &Live, new: &Acl) -> Option<&'static str> {
    if new.entry.permission == Permission::Deny {
        return Some("removes access");
    }
    (may_be_open(live) && !live.acls.iter().flatten().any(|acl| covers(acl, new)))
        .then_some("removes the others' access if allow.everyone.if.no.acl.found is true")
}

/// Says what protection the pruning of an ACL can remove.
pub(super) fn of_pruned_acl(live: &Live, wanted: &Wanted, old: &Acl) -> Option<&'static str> {
    (may_be_open(live) && !wanted.acls.keys().any(|acl| covers(acl, old)))
        .then_some("this opens the resource to all if allow.everyone.if.no.acl.found is true")
}

fn may_be_open(live: &Live) -> bool {
    let mut values = live
        .brokers
        .iter()
        .filter_map(|broker| broker.get("allow.everyone.if.no.acl.found"));
    live.brokers.is_empty() || values.any(|setting| setting.equals("true"))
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

#[cfg(test)]
mod tests;
