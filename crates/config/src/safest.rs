//! Combines the brokers' defaults that remove data, so that one broker's file removes none.
//!
//! Rules: H-2, H-12.

use strandline_types::Retention;

use crate::data_removal::{DataRemoval, RemovalKind};
use crate::def::Setting;
use crate::layers::Layers;
use crate::topic::topic_setting;

/// A broker registers an empty value for the default of this setting. Release 0.6.0 does so too, and would
/// report the number as a difference between the brokers.
pub(crate) const UNDO_WINDOW: &str = "strandline.undo.window.ms";

/// Returns `true` if brokers register this broker setting by its name.
pub(crate) fn is_registered(setting: &Setting) -> bool {
    let in_retention_record = |heir| retention_limit(heir, Retention::UNLIMITED).is_some();
    let removals = setting.data_removal.removals();
    let is_for_elections = removals
        .iter()
        .any(|removal| removal.kind == RemovalKind::Election);
    setting.data_removal != DataRemoval::Never
        && !is_for_elections
        && !setting.inherited_by.is_some_and(in_retention_record)
}

/// Returns the value that all brokers allow, if another broker makes it differ from `own`. The setting
/// is a topic's, which inherits `own`, or a broker's.
pub(crate) fn instead_of(setting: &Setting, own: &str, layers: &Layers) -> Option<String> {
    if setting.data_removal == DataRemoval::Never {
        return None;
    }
    let others = values_of_brokers(setting, layers);
    if others.is_empty() {
        return None;
    }
    let safer = |value: String, other: &String| setting.data_removal.safer(&value, other);
    let mut safest = others.iter().fold(own.to_owned(), safer);
    if let DataRemoval::Deadline { not_before } = setting.data_removal {
        let delay = topic_setting(not_before)?;
        let later = |value: String, other: &String| delay.data_removal.safer(&value, other);
        safest = values_of_brokers(delay, layers).iter().fold(safest, later);
    }
    (safest != own).then_some(safest)
}

/// Returns the valid values that the brokers have registered. An older broker may register none.
fn values_of_brokers(setting: &Setting, layers: &Layers) -> Vec<String> {
    let longest = layers.dynamic.longest_retention;
    if let Some(limit) = longest.and_then(|retention| retention_limit(setting, retention)) {
        return vec![limit.to_string()];
    }
    let name = setting.default_name().unwrap_or(setting.name);
    let registered = layers.dynamic.broker_defaults.get(name);
    let values = registered.into_iter().flatten();
    values
        .map(|value| match value.is_empty() && name == UNDO_WINDOW {
            true => setting.default_text().unwrap_or_default(),
            false => value.as_str(),
        })
        .filter(|value| setting.parse(value).is_ok())
        .map(str::to_owned)
        .collect()
}

/// Returns the part of `retention` that a topic setting names. Brokers register these two defaults in a
/// record of their own.
fn retention_limit(setting: &Setting, retention: Retention) -> Option<i64> {
    match setting.name {
        "retention.ms" => Some(retention.ms),
        "retention.bytes" => Some(retention.bytes),
        _ => None,
    }
}
