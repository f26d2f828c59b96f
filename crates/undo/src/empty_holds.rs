//! Ends the undo window of a lowered retention at once if the topic has nothing in the bucket and
//! uploads nothing. The window would only delay the retention on the disks.

use std::collections::HashSet;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_config::{Overrides, TopicConfig, TopicKind};
use strandline_hosting::Host;
use strandline_metadata::{Image, Metadata, TopicImage, Undo};
use strandline_tiering::{Leadership, RemotePartitionId, RemoteTier, TieringError};
use strandline_types::UndoKey;

const RETRY_DELAY: Duration = Duration::from_secs(2);
const PARALLEL: usize = 16;

pub(super) async fn run(host: &Host, metadata: &Metadata, tier: &RemoteTier) {
    let mut checked = HashSet::new();
    let mut images = metadata.subscribe();
    loop {
        let image = images.borrow_and_update().clone();
        let is_in_charge = image.cluster().cut_coordinator() == Some(host.node_id());
        let holds = image
            .undo()
            .holds()
            .map(|hold| hold.record)
            .filter(|hold| is_in_charge && !hold.window.is_purging)
            .filter(|hold| image.topics().by_id(hold.topic_id).is_some());
        let holds: HashSet<_> = holds
            .map(|hold| (hold.topic_id, hold.window.since_ms))
            .collect();
        checked.retain(|hold| holds.contains(hold));
        for hold @ (id, _) in holds.difference(&checked).copied().collect::<Vec<_>>() {
            let is_empty = match image.topics().by_id(id) {
                Some(topic) if !is_tiered(host, &image, topic) => {
                    has_no_segments(tier, topic).await
                }
                _ => Ok(false),
            };
            let is_done = match is_empty {
                Ok(true) => end(metadata, UndoKey::Retention(id)).await,
                Ok(false) => true,
                Err(_) => break,
            };
            checked.extend(is_done.then_some(hold));
        }
        if checked.len() < holds.len() {
            host.clock.sleep(RETRY_DELAY).await;
        } else if images.changed().await.is_err() {
            return;
        }
    }
}

/// Returns `true` if the window has ended. It has no records whose deletion must be awaited.
async fn end(metadata: &Metadata, key: UndoKey) -> bool {
    metadata.undo(Undo::Purge(vec![key])).await.is_ok()
        && metadata.undo(Undo::Purged(vec![key])).await.is_ok()
}

fn is_tiered(host: &Host, image: &Image, topic: &TopicImage) -> bool {
    let none = Overrides::new();
    let overrides = image
        .configs()
        .topic(topic.name())
        .map_or(&none, |overrides| overrides);
    TopicConfig::resolve_stored(overrides, &host.config.get(), TopicKind::User)
        .0
        .remote_storage_enable
}

async fn has_no_segments(tier: &RemoteTier, topic: &TopicImage) -> Result<bool, TieringError> {
    let ends = stream::iter((0..).take(topic.partitions().len())).map(|partition| async move {
        let id = RemotePartitionId {
            topic_id: topic.id(),
            topic: topic.name().to_string(),
            partition,
        };
        Ok(tier
            .open_partition(id, Leadership::default())
            .await?
            .view()
            .end_offset())
    });
    ends.buffer_unordered(PARALLEL)
        .try_all(|end| std::future::ready(end.is_none()))
        .await
}
