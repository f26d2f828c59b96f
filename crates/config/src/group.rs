//! The settings of groups: the broker's, and those that a single group can override.
//!
//! Rules: D-37, D-43.

pub(crate) mod consumer;
mod limits;
pub(crate) mod offset_reset;
pub(crate) mod share;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::def::Setting;
use crate::error::ConfigErrors;
use crate::group::consumer::{CONSUMER_OVERRIDES, ConsumerGroupSettings};
use crate::group::share::{DEAD_LETTER_OWNER, SHARE_OVERRIDES, ShareGroupSettings};
use crate::reader::parse_overrides;

/// The settings of one group, for all types of groups.
pub(crate) static GROUP_SETTINGS: LazyLock<Vec<Setting>> =
    LazyLock::new(|| [CONSUMER_OVERRIDES, SHARE_OVERRIDES].concat());

/// Returns the settings that a group can have.
pub fn group_settings() -> impl Iterator<Item = &'static Setting> {
    GROUP_SETTINGS.iter()
}

/// Validates the overrides of a group against the broker's limits (D-43).
pub fn validate_group(
    overrides: &BTreeMap<String, String>,
    consumer: &ConsumerGroupSettings,
    share: &ShareGroupSettings,
) -> Result<(), ConfigErrors> {
    let consumer = consumer.limits();
    let share = share.limits();
    let settings = [consumer.narrowed(), share.narrowed()].concat();
    let mut public = overrides.clone();
    public.remove(DEAD_LETTER_OWNER);
    let mut errors = parse_overrides(&settings, &public);
    if errors.0.is_empty() {
        errors.0.extend(consumer.check_group(overrides));
        errors.0.extend(share.check_group(overrides));
    }
    errors.into_result(())
}
