//! Finds the value that a topic inherits from the broker's settings.
//!
//! Rules: D-33, D-34.

use crate::def::Setting;
use crate::error::Origin;
use crate::layers::Layers;
use crate::reader::Given;
use crate::safest;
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
            text: synonym.convert(&given.text),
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
    safest(setting, own.as_ref(), layers).or(own)
}

/// Returns the default that all brokers allow, if it is not this broker's (H-2, H-12).
fn safest(setting: &Setting, own: Option<&Given>, layers: &Layers) -> Option<Given> {
    let own = own.map(|given| given.text.as_str());
    Some(Given {
        text: safest::instead_of(setting, own.or(setting.default_text())?, layers)?,
        origin: Origin::Table,
    })
}
