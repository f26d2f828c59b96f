//! Hides the tiered records that a lowered retention removes, for as long as that can be undone.
//!
//! **Consistency**: the bucket and the logs keep their start. Only the metadata has the hidden offsets,
//! so all replicas agree on them, and one record undoes them.

use std::time::Duration;

use futures::{StreamExt, stream};
use strandline_metadata::{HideRecordsRecord, Image, Metadata, Undo};
use strandline_telemetry::data_log::{self, Event};
use strandline_tiering::ExpireRequest;

use crate::host::Host;
use crate::partition::Partition;
use crate::tiering::{lag, snapshot};

const INTERVAL: Duration = Duration::from_secs(1);
const PARALLEL: usize = 16;

pub(super) async fn run(host: &Host, metadata: &Metadata) {
    loop {
        host.clock.sleep(INTERVAL).await;
        let image = metadata.image();
        let mut led = Vec::new();
        for hold in image
            .undo()
            .holds()
            .filter(|it| !it.record.window.is_purging)
        {
            let id = hold.record.topic_id;
            let count = image
                .topics()
                .by_id(id)
                .map_or(0, |it| it.partitions().len());
            led.extend(
                (0..)
                    .take(count)
                    .filter_map(|index| host.replicas.by_id(id, index).ok()),
            );
        }
        let expired = stream::iter(led).map(|partition| async move { expired(&partition).await });
        let expired = expired
            .buffer_unordered(PARALLEL)
            .filter_map(std::future::ready);
        let records: Vec<_> = expired.collect().await;
        if records.is_empty() {
            continue;
        }
        match metadata.undo(Undo::Hide(records.clone())).await {
            Ok(()) => records.iter().for_each(|it| log(&metadata.image(), it)),
            Err(error) => tracing::debug!(%error, "cannot hide the records of a lowered retention"),
        }
    }
}

/// Returns where the partition would start by now under its new retention, if that is higher.
async fn expired(partition: &Partition) -> Option<HideRecordsRecord> {
    let (settings, log) = (partition.settings(), &partition.log);
    let (remote, tiered_end) = (
        partition.chain().get()?,
        lag::highest_tiered_offset(partition)? + 1,
    );
    let now_ms = partition
        .neighbours
        .second_clock
        .confirmed_ms(snapshot::now(&partition.clock))?;
    let retention = settings.topic.retention();
    if settings.hold.is_none() || !retention.is_shorter_than(settings.bucket_retention()) {
        return None;
    }
    let request = ExpireRequest {
        log_start_offset: log.log_start_offset(),
        retention_ms: retention.ms,
        retention_bytes: retention.bytes,
        local_unuploaded_bytes: lag::untiered_bytes(partition),
        without_grace: false,
    };
    // After a failure of the store, the next round tries again.
    let offset = remote.start_after_expiry(&request, now_ms).await.ok()?;
    let (topic_id, index) = partition.identity();
    let offset = offset.min(tiered_end);
    (offset > request.log_start_offset).then_some(HideRecordsRecord {
        topic_id,
        partition: index,
        offset,
    })
}

fn log(image: &Image, record: &HideRecordsRecord) {
    let (Some(topic), Some(hold)) = (
        image.topics().by_id(record.topic_id),
        image.undo().hold(record.topic_id),
    ) else {
        return;
    };
    let reason = "lowered retention";
    if data_log::admit(Event::RecordsRemoved, topic.name(), reason) {
        let partition = format_args!("{}-{}", topic.name(), record.partition);
        tracing::info!(
            %partition, below_offset = record.offset, reason, until_ms = hold.record.window.until_ms,
            "expired records: 'strandline undelete' restores them until the undo window ends"
        );
    }
}
