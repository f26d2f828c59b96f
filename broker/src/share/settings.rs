//! The settings that apply to a share group now.

use strandline_config::{LiveConfig, ShareGroupConfig};
use strandline_metadata::{ConfigResource, Image, SHARE_VERSION};
use strandline_share::Limits;

/// The level of `share.version` that has dead-letter queues (KIP-1191).
const DEAD_LETTER_LEVEL: i16 = 2;

pub(crate) fn of_group(config: &LiveConfig, image: &Image, group_id: &str) -> ShareGroupConfig {
    let overrides = image.configs().get(&ConfigResource::group(group_id));
    let mut settings = config
        .get()
        .share_groups
        .of_group(overrides.map(AsRef::as_ref));
    if image.features().level(SHARE_VERSION) < DEAD_LETTER_LEVEL {
        settings.deadletterqueue_topic_name = None;
    }
    settings
}

pub(crate) fn limits(settings: &ShareGroupConfig) -> Limits {
    Limits {
        lock_ms: settings.record_lock_duration_ms.into(),
        max_deliveries: settings.delivery_count_limit,
        max_locks: settings.partition_max_record_locks.into(),
        may_renew: settings.renew_acknowledge_enable,
        has_dead_letters: settings.deadletterqueue_topic_name.is_some(),
    }
}
