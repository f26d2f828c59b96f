//! Broker settings and changes of settings for tests.

use std::fmt;

use crate::broker::{BrokerConfig, Machine};
use crate::data_removal::{Direction, Removal};
use crate::def::{Allowed, Setting};
use crate::error::ConfigErrors;
use crate::sources::Sources;

/// Loads `name=value` pairs on a machine with 1 GiB of memory and 1 GiB of free disk space.
pub fn broker_config(
    settings: impl IntoIterator<Item = impl Into<String>>,
) -> Result<BrokerConfig, ConfigErrors> {
    let sources = Sources {
        flags: settings.into_iter().map(Into::into).collect(),
        ..Sources::default()
    };
    let machine = Machine {
        memory_bytes: 1 << 30,
        processors: 2,
        disk_total_bytes: &|_| 1 << 30,
        host_name: "localhost".to_owned(),
        current_dir: "/".into(),
    };
    Ok(BrokerConfig::load(&sources, &machine)?.config)
}

/// An example of a change that can remove data.
#[derive(Debug, Clone)]
pub struct RemovingChange {
    /// The setting.
    pub setting: &'static Setting,
    /// What the change from `safe` to `lossy` allows.
    pub removal: Removal,
    /// The value before.
    pub safe: String,
    /// The value after.
    pub lossy: String,
}

impl RemovingChange {
    /// Returns `true` if the opposite change removes nothing.
    pub fn is_one_way(&self) -> bool {
        self.removal.direction != Direction::Changes
    }
}

impl fmt::Display for RemovingChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.setting.name;
        write!(f, "{name} from {:?} to {:?}", self.safe, self.lossy)
    }
}

/// Returns an example of each removal that these settings define.
pub fn removing_changes(
    settings: impl IntoIterator<Item = &'static Setting>,
) -> Vec<RemovingChange> {
    let mut changes = Vec::new();
    for setting in settings {
        for &removal in setting.data_removal.removals() {
            let safe = match removal.direction {
                Direction::Falls => "7200",
                Direction::Becomes(word) | Direction::Gains(word) => other_word(setting, word),
                Direction::Empties | Direction::Changes => "one",
            };
            let lossy = match removal.direction {
                Direction::Falls => "3600".to_owned(),
                Direction::Becomes(word) => word.to_owned(),
                Direction::Gains(item) => format!("{safe},{item}"),
                Direction::Empties => String::new(),
                Direction::Changes => "other".to_owned(),
            };
            changes.push(RemovingChange {
                setting,
                removal,
                safe: safe.to_owned(),
                lossy,
            });
        }
    }
    changes
}

fn other_word(setting: &Setting, word: &str) -> &'static str {
    let words = match setting.allowed {
        Allowed::OneOf(words) | Allowed::ListOf(words) => words,
        _ => &["true", "false"],
    };
    let other = words.iter().find(|other| **other != word);
    other.copied().unwrap_or_default()
}
