//! Finds the deleted topics that have served again, although the metadata does not know that. Rules: H-1.
//!
//! A backup or a cut can be from before an undelete. Its undo window must not end by itself, because
//! the purge would take all records of a topic that was in use.

use std::collections::HashSet;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_cut::NewestCut;
use strandline_hosting::RestoreError;
use strandline_metadata::{Image, KeptTopicRecord};
use strandline_tiering::{RemotePartitionId, RemoteTier};
use strandline_types::{TopicId, UndoKey};

const PARALLEL: usize = 16;

/// The topics that were found, each with the time of its deletion.
#[derive(Debug, Default)]
pub(super) struct Undeleted {
    /// Each topic, and the start of its undo window.
    windows: HashSet<(TopicId, i64)>,
}

impl Undeleted {
    pub(super) fn contains(&self, image: &Image, key: UndoKey) -> bool {
        kept(image, key).is_some_and(|topic| {
            self.windows
                .contains(&(topic.topic_id, topic.window.since_ms))
        })
    }

    /// Returns those of the `due` windows that may end. A topic waits if the store fails.
    pub(super) async fn filter(
        &mut self,
        tier: &RemoteTier,
        image: &Image,
        due: Vec<UndoKey>,
    ) -> Vec<UndoKey> {
        let newest = NewestCut::new(tier);
        let mut ended = Vec::new();
        for key in due {
            let Some(kept) = kept(image, key) else {
                ended.push(key);
                continue;
            };
            match was_undeleted(tier, &newest, kept).await {
                Ok(false) => ended.push(key),
                Ok(true) => {
                    self.windows.insert((kept.topic_id, kept.window.since_ms));
                    tracing::error!(
                        topic = %kept.name, topic_id = %kept.topic_id,
                        "a deleted topic was in use after its deletion, so the metadata is older than the bucket: its records stay until \
                         you run 'strandline undelete' with --restore or --purge"
                    );
                }
                Err(error) => {
                    tracing::warn!(topic = %kept.name, %error, "a deleted partition is still in the bucket, will retry the deletion");
                }
            }
        }
        ended
    }
}

/// A hold counts as part of its deleted topic.
fn kept(image: &Image, key: UndoKey) -> Option<&KeptTopicRecord> {
    let (UndoKey::Topic(id) | UndoKey::Retention(id)) = key;
    image.undo().topic(id).map(AsRef::as_ref)
}

/// Returns `true` if the bucket has a later leader epoch than the deletion.
async fn was_undeleted(
    tier: &RemoteTier,
    newest: &NewestCut,
    kept: &KeptTopicRecord,
) -> Result<bool, RestoreError> {
    let cut = &newest.get().await?.cut;
    let epochs: Vec<_> = (0..).zip(kept.leader_epochs.clone()).collect();
    let checks = stream::iter(epochs).map(|(partition, epoch)| async move {
        if cut
            .log(kept.topic_id, partition)
            .is_some_and(|log| log.last_epoch > epoch || log.leader_epoch > Some(epoch))
        {
            return Ok(true);
        }
        let id = RemotePartitionId {
            topic_id: kept.topic_id,
            topic: kept.name.to_string(),
            partition,
        };
        let view = match tier.peek(id).await {
            // Damage must not prevent an erasure.
            Err(error) if error.is_corruption() || error.is_gone() => return Ok(false),
            chain => chain?.view(),
        };
        Ok::<_, RestoreError>(!view.manifest().deleted && view.manifest().leader_epoch > epoch)
    });
    checks
        .buffer_unordered(PARALLEL)
        .try_any(std::future::ready)
        .await
}
