//! The leader's part of `strandline topics upload`.

use strandline_calls::history::{Upload, Uploading};
use strandline_calls::{Refusal, unavailable};
use strandline_hosting::LedPartition;

use crate::broker::Broker;

/// Demands the uploads, and returns without waiting for them.
pub(crate) fn start(broker: &Broker, upload: &Upload) -> Result<Vec<Uploading>, Refusal> {
    for (&index, &end) in &upload.ends {
        tiered_partition(broker, &upload.topic, index)?.seal_and_upload(end);
    }
    describe(broker, upload)
}

/// Reports what the bucket still lacks.
pub(crate) fn describe(broker: &Broker, upload: &Upload) -> Result<Vec<Uploading>, Refusal> {
    let each = upload.ends.iter().map(|(&partition, &end)| {
        let led = tiered_partition(broker, &upload.topic, partition)?;
        Ok(Uploading {
            partition,
            is_requested: led.demanded_end() >= Some(end),
            remaining_offsets: led.untiered_offsets_below(end),
            obstacle: led.upload_obstacle(end).map(str::to_owned),
        })
    });
    each.collect()
}

fn tiered_partition(broker: &Broker, topic: &str, index: i32) -> Result<LedPartition, Refusal> {
    let partition = broker.replicas.by_name(topic, index).map_err(unavailable)?;
    let config = partition.config();
    let why = if !config.remote_storage_enable {
        "its remote.storage.enable is false"
    } else if config.remote_log_copy_disable {
        "its remote.log.copy.disable is true"
    } else if broker.replicas.tier().is_none() {
        "the broker has no bucket"
    } else {
        return LedPartition::of(&partition).ok_or_else(|| unavailable("the leader has changed"));
    };
    Err(Refusal::Invalid(format!(
        "topic {topic} is not tiered: {why}"
    )))
}
