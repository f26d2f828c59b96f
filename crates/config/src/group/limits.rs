//! The numbers that a group can override within the broker's `min` and `max` settings.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::def::{Allowed, Setting};
use crate::error::{ConfigError, conflict};

/// The broker's limits for one type of group.
pub(crate) struct Limits<const N: usize> {
    /// The group's settings. The session timeout is first, and the heartbeat interval second.
    pub(super) settings: &'static [Setting],
    /// The broker's value and its limits for each of the first settings.
    pub(super) bounded: [(i32, RangeInclusive<i32>); N],
}

impl<const N: usize> Limits<N> {
    /// Returns a group's values. A value outside the limits counts as the nearest limit.
    pub(super) fn values(&self, overrides: Option<&BTreeMap<String, String>>) -> [i32; N] {
        std::array::from_fn(|index| {
            let (default, limits) = &self.bounded[index];
            let text = overrides.and_then(|overrides| overrides.get(self.settings[index].name));
            let value = text.and_then(|text| text.trim().parse().ok());
            let value = value.unwrap_or(*default);
            value.min(*limits.end()).max(*limits.start())
        })
    }

    /// Returns the group's settings with the limits as their bounds.
    pub(super) fn narrowed(&self) -> Vec<Setting> {
        let mut settings = self.settings.to_vec();
        for (setting, (_, limits)) in settings.iter_mut().zip(&self.bounded) {
            setting.allowed = Allowed::Range {
                min: (*limits.start()).into(),
                max: (*limits.end()).into(),
            };
        }
        settings
    }

    /// Checks a group's overrides against each other.
    pub(super) fn check_group(&self, overrides: &BTreeMap<String, String>) -> Option<ConfigError> {
        let values = self.values(Some(overrides));
        let [session, heartbeat] = [0, 1].map(|index| NamedValue {
            name: self.settings[index].name,
            value: values[index],
        });
        let is_own = overrides.contains_key(session.name) || overrides.contains_key(heartbeat.name);
        check_heartbeat(session, heartbeat).filter(|_| is_own)
    }

    /// Checks the broker's settings against each other.
    pub(crate) fn check_broker(&self) -> Vec<ConfigError> {
        let name = |index: usize| self.settings[index].synonyms[0].name;
        let mut errors = Vec::new();
        for (index, (value, limits)) in self.bounded.iter().enumerate() {
            if !limits.contains(value) {
                let rule = "must be within the limits of its `min` and `max` settings";
                errors.push(conflict(&[(name(index), value)], rule));
            }
        }
        let [session, heartbeat] = [0, 1].map(|index| NamedValue {
            name: name(index),
            value: self.bounded[index].0,
        });
        errors.extend(check_heartbeat(session, heartbeat));
        errors
    }
}

#[derive(Clone, Copy)]
struct NamedValue {
    name: &'static str,
    value: i32,
}

fn check_heartbeat(session: NamedValue, heartbeat: NamedValue) -> Option<ConfigError> {
    let rule = "the heartbeat interval must be shorter than the session timeout";
    let values = [
        (heartbeat.name, &heartbeat.value as _),
        (session.name, &session.value as _),
    ];
    (heartbeat.value >= session.value).then(|| conflict(&values, rule))
}
