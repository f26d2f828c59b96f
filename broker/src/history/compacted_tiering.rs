//! Refuses to end a compacted topic's tiering unless its disks have exactly its records. Rules: K-9.
//!
//! The disks lack the keys whose values are only in the bucket. They also keep the values that compaction
//! has removed there, because a tiered log is never compacted locally.
//!
//! **Consistency**: records can leave a disk between this check and the change. They then stay in the
//! bucket, because no confirmation gives up a compacted chain (`TopicConfig::gives_up_bucket`).

use std::time::Duration;

use futures::future::join_all;
use strandline_config::{BrokerConfig, Overrides, TopicConfig, TopicKind};
use strandline_hosting::Partition;
use strandline_metadata::TopicImage;
use strandline_types::{Offset, TopicId};

use crate::broker::Broker;
use crate::history::calls::{CompactedStarts, Starts};

/// A leader waits this long for a manifest that it has not loaded yet.
const MANIFEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns `true` if the change ends the tiering of a topic that is or was compacted.
pub(crate) fn applies(previous: &Overrides, wanted: &Overrides, broker: &BrokerConfig) -> bool {
    let (before, _) = TopicConfig::resolve_stored(previous, broker, TopicKind::User);
    let is_compacted = before.cleanup_policy.compact || TopicConfig::compacts_in_bucket(previous);
    let ends = TopicConfig::ends_tiering(wanted) && !TopicConfig::ends_tiering(previous);
    let deletes = TopicConfig::gives_up_bucket(wanted) && !TopicConfig::gives_up_bucket(previous);
    is_compacted && (ends || deletes)
}

/// Fails with the reason, unless the leaders prove that the end of tiering changes no key's value.
pub(crate) async fn check(
    broker: &Broker,
    topic: &TopicImage,
    previous: &Overrides,
) -> Result<(), String> {
    let answers = broker.ask_all(CompactedStarts(topic.id())).await;
    let mut all = Vec::from_iter(answers.into_iter().flatten().flatten());
    if !TopicConfig::compacts_in_bucket(previous) {
        all.iter_mut()
            .for_each(|starts| starts.cleaned_end = Some(0));
    }
    let leader_epochs = topic.partitions().iter().map(|it| it.leader_epoch);
    // A deposed leader knows nothing of later rounds.
    let current = (0..).zip(leader_epochs).map(|(index, epoch)| {
        let mut own = all.iter().filter(|starts| starts.partition == index);
        own.find(|starts| starts.leader_epoch >= epoch).copied()
    });
    judge(&Vec::from_iter(current))
}

/// `partitions` has each leader's answer, by index.
fn judge(partitions: &[Option<Starts>]) -> Result<(), String> {
    for starts in partitions.iter().flatten() {
        let cleaned_end = starts.cleaned_end.unwrap_or(0);
        let harm = if starts.local_start > starts.log_start {
            "lose the keys whose values are only in the bucket"
        } else if cleaned_end > starts.log_start {
            "bring back old values that compaction has removed in the bucket"
        } else {
            continue;
        };
        return Err(format!(
            "the topic is or was compacted, and ending its tiering would {harm}, even with remote.log.delete.on.disable=true: \
             keep remote.storage.enable=true, or copy the records to a new topic with remote.storage.enable=false. \
             To give up the older records instead, set cleanup.policy=delete, and remove them with `strandline topics trim` \
             (in partition {}, up to offset {})",
            starts.partition,
            starts.local_start.max(cleaned_end)
        ));
    }
    let is_unknown =
        |starts: &Option<Starts>| starts.is_none_or(|starts| starts.cleaned_end.is_none());
    match partitions.iter().position(is_unknown) {
        None => Ok(()),
        Some(index) => Err(format!(
            "cannot tell whether ending this compacted topic's tiering would lose keys or bring back old values: \
             try again when partition {index} has a leader that runs this release and reaches the bucket"
        )),
    }
}

/// Describes the partitions of a topic that this broker leads.
pub(crate) async fn starts(broker: &Broker, id: TopicId) -> Vec<Starts> {
    let mut led = broker.replicas.led();
    led.retain(|partition| partition.log.topic_id() == id && partition.check_online().is_ok());
    join_all(led.iter().map(async |partition| {
        let leader_epoch = partition.leader_epoch();
        let cleaned_end = cleaned_end(broker, partition).await;
        Starts {
            partition: partition.id.partition,
            leader_epoch,
            log_start: partition.log.start().stored_offset(),
            local_start: partition.log.local_log_start_offset(),
            cleaned_end,
        }
    }))
    .await
}

async fn cleaned_end(broker: &Broker, partition: &Partition) -> Option<Offset> {
    if partition.log.start().stored_offset() >= partition.log.log_end_offset() {
        return Some(0);
    }
    let chain = partition.chain();
    let opened = broker.clock.timeout(MANIFEST_TIMEOUT, chain.open()).await;
    Some(opened.ok()?.ok()?.view().manifest().cleaned_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    // K-9
    #[test]
    fn only_a_complete_and_uncleaned_log_may_leave_the_bucket() {
        let starts = |local_start, cleaned_end| {
            Some(Starts {
                partition: 1,
                leader_epoch: 0,
                log_start: 10,
                local_start,
                cleaned_end,
            })
        };
        let safe = starts(10, Some(10));
        assert_eq!(judge(&[safe, safe]), Ok(()));
        for (other, why) in [
            (starts(11, Some(0)), "lose the keys"),
            (starts(11, Some(20)), "up to offset 20"),
            (starts(10, Some(11)), "bring back old values that"),
            (starts(10, None), "when partition 1 has a leader"),
            (None, "when partition 1 has a leader"),
        ] {
            let refusal = judge(&[safe, other]).unwrap_err();
            assert!(refusal.contains(why), "{refusal}");
        }
    }
}
