//! Predicts what an undelete could bring back, for the dialog and for `topics delete --dry-run`.

use strandline_calls::history::{DeletionOutlook, Returning};
use strandline_config::BrokerConfig;
use strandline_hosting::{is_saved, topic_config};
use strandline_metadata::Image;
use strandline_types::TopicName;

/// Returns what could be undone if the topic were deleted now.
pub fn outlook(image: &Image, broker: &BrokerConfig, topic: &TopicName) -> DeletionOutlook {
    let own = topic_config(image, topic, broker);
    let has_window = image.bucket().is_some() && !topic.is_internal();
    DeletionOutlook {
        window_ms: if has_window {
            broker.undo_window_ms()
        } else {
            0
        },
        records: match is_saved(&own, broker) {
            true => Returning::All,
            false if own.remote_storage_enable => Returning::Tiered,
            false => Returning::Nothing,
        },
    }
}

/// Returns for how long removed records can return, or 0 if none can.
pub(crate) fn window_of_records(outlook: DeletionOutlook) -> i64 {
    match outlook.records {
        Returning::All | Returning::Tiered => outlook.window_ms,
        Returning::Nothing => 0,
    }
}
