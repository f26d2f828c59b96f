//! Finds the value that a topic inherits from the broker's settings.
//!
//! Rules: D-33, D-34.

use crate::def::Setting;
use crate::error::Origin;
use crate::layers::Layers;
use crate::safest;
use crate::table::Given;
use crate::topic::Overrides;

/// Returns the topic's override, or else the value inherited from the broker.
pub(crate) fn given(setting: &Setting, overrides: &Overrides, layers: &Layers) -> Option<Given> {
    match overrides.get(setting.name) {
        Some(text) => Some(Given {
            text: text.clone(),
            origin: Origin::Request,
        }),
        None => inherited(setting, layers),
    }
}

/// Returns the value inherited from the broker: a configured value or a computed default.
pub(crate) fn inherited(setting: &Setting, layers: &Layers) -> Option<Given> {
    let set = setting.synonyms.iter().find_map(|synonym| {
        let given = layers.value(synonym.name)?;
        Some(Given {
            text: multiplied(&given.text, synonym.multiplier),
            origin: given.origin,
        })
    });
    let computed = || {
        let mut names = setting.synonyms.iter().map(|synonym| synonym.name);
        let text = names.find_map(|name| layers.derived.get(name).cloned())?;
        Some(Given {
            text,
            origin: Origin::Table,
        })
    };
    let own = set.or_else(computed);
    let other = longest_retention(setting, own.as_ref(), layers);
    other
        .or_else(|| safest(setting, own.as_ref(), layers))
        .or(own)
}

/// Returns the default that all brokers allow, if it is not this broker's (H-12).
fn safest(setting: &Setting, own: Option<&Given>, layers: &Layers) -> Option<Given> {
    let own = own.map(|it| it.text.as_str()).or(setting.default_text())?;
    Some(Given {
        text: safest::instead_of(setting.synonyms.first()?.name, own, layers)?,
        origin: Origin::Table,
    })
}

/// Returns another broker's default retention if it is longer than this broker's (H-2).
fn longest_retention(setting: &Setting, own: Option<&Given>, layers: &Layers) -> Option<Given> {
    let longest = layers.dynamic.longest_retention?;
    let other = match setting.name {
        "retention.ms" => longest.ms,
        "retention.bytes" => longest.bytes,
        _ => return None,
    };
    let own = own.map(|it| it.text.as_str()).or(setting.default_text())?;
    let own: i64 = own.trim().parse().ok()?;
    (own >= 0 && (other < 0 || other > own)).then(|| Given {
        text: other.to_string(),
        origin: Origin::Table,
    })
}

/// Converts minutes or hours to ms. Leaves -1 (no limit) unchanged.
fn multiplied(text: &str, multiplier: i64) -> String {
    match text.trim().parse::<i64>() {
        Ok(number) if multiplier != 1 && number >= 0 => {
            number.saturating_mul(multiplier).to_string()
        }
        _ => text.to_owned(),
    }
}
