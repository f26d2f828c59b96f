//! Combines the brokers' defaults that remove data, so that one broker's file removes none. Rules: H-12.

use crate::layers::Layers;

const POLICY: &str = "log.cleanup.policy";
const OUTAGE_POLICY: &str = "strandline.tier.outage.policy";
const MIN_LAG: &str = "log.cleaner.min.compaction.lag.ms";
const MAX_LAG: &str = "log.cleaner.max.compaction.lag.ms";
const TOMBSTONES: &str = "log.cleaner.delete.retention.ms";
pub(crate) const UNDO_WINDOW: &str = "strandline.undo.window.ms";
pub(crate) const OFFSETS: &str = "offsets.retention.minutes";

pub(crate) const REGISTERED: [&str; 7] = [
    POLICY,
    OUTAGE_POLICY,
    MIN_LAG,
    MAX_LAG,
    TOMBSTONES,
    UNDO_WINDOW,
    OFFSETS,
];

/// Returns the value of a broker setting that topics inherit, if another broker makes it differ from `own`.
pub(crate) fn instead_of(name: &str, own: &str, layers: &Layers) -> Option<String> {
    let values = layers.dynamic.broker_defaults.get(name)?;
    let number = || own.trim().parse::<i64>().ok();
    let other = |safest: i64| (Some(safest) != number()).then(|| safest.to_string());
    match name {
        MIN_LAG | TOMBSTONES => other(numbers(layers, name).fold(number()?, i64::max)),
        MAX_LAG => {
            let shortest = numbers(layers, name).fold(number()?, i64::min);
            other(numbers(layers, MIN_LAG).fold(shortest, i64::max))
        }
        OUTAGE_POLICY => {
            let is_refuse = |it: &str| it.trim().eq_ignore_ascii_case("refuse");
            (!is_refuse(own) && values.iter().any(|it| is_refuse(it))).then(|| "refuse".to_owned())
        }
        POLICY => {
            let is_shared = |item: &&str| values.iter().all(|it| items(it).any(|it| it == *item));
            let shared: Vec<_> = items(own).filter(is_shared).collect();
            (shared.len() < items(own).count()).then(|| shared.join(","))
        }
        _ => None,
    }
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|it| !it.is_empty())
}

pub(crate) fn numbers(layers: &Layers, name: &str) -> impl Iterator<Item = i64> {
    let values = layers.dynamic.broker_defaults.get(name);
    values
        .into_iter()
        .flatten()
        .filter_map(|it| it.parse().ok())
}
