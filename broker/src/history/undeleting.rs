//! Finds out whether a deleted topic can return with all its records. Rules: H-10.

use std::collections::HashSet;
use std::time::Duration;

use strandline_calls::Refusal;
use strandline_config::{BrokerConfig, TopicConfig, TopicKind};
use strandline_cut::Cut;
use strandline_cut_writer::tails::unfinished;
use strandline_hosting::saved_config;
use strandline_metadata::KeptTopicRecord;
use strandline_types::BrokerId;

use crate::broker::Broker;
use crate::cluster::calls::{LONG_TIMEOUT, TIMEOUT};
use crate::history::calls::{DemandCut, KeptLogs};
use crate::history::listing;

/// A cut fails while another partition elects a leader.
const ATTEMPTS: u32 = 8;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Returns why no cut gets the last records of a deleted topic.
pub(crate) fn unexported(kept: &KeptTopicRecord, config: &BrokerConfig) -> Option<&'static str> {
    let overrides = kept.configs.iter().cloned().collect();
    let topic = TopicConfig::resolve_stored(&overrides, config, TopicKind::User).0;
    if kept.source.is_some() || kept.window.is_purging || saved_config(kept, config).is_some() {
        None
    } else if !topic.remote_storage_enable && !topic.cleanup_policy.compact {
        Some("it was neither tiered nor compacted")
    } else if kept.holders.is_empty() {
        Some("the release that deleted it did not keep its logs")
    } else {
        Some("remote.log.copy.disable or the settings of the cuts have kept them out of the bucket")
    }
}

/// Gets the topic's last records into a cut. Fails while a broker may have some that the bucket lacks.
pub(crate) async fn save_last_records(
    broker: &Broker,
    kept: &KeptTopicRecord,
) -> Result<(), Refusal> {
    if saved_config(kept, &broker.config.get()).is_none() {
        return Ok(());
    }
    let mut failure = None;
    for attempt in 0..=ATTEMPTS {
        let cut = listing::newest_cut(broker).await?;
        let open: Vec<_> = unfinished(kept, &cut).collect();
        if open.is_empty() {
            return check_whole(kept, &cut);
        }
        // Before the first cut, a holder may not have applied the deletion yet. The second cut
        // turns to another holder if the first has found a damaged log.
        if attempt > 1 && failure.is_none() || attempt == ATTEMPTS {
            return match first_holder(broker, kept, open.iter().map(|tail| (tail.0, tail.2))).await
            {
                Some((index, id)) => Err(Refusal::Invalid(format!(
                    "the bucket lacks the last records of {}-{index}, which broker {id} may have{}. Try again when the broker and the bucket work, or add --accept-loss",
                    kept.name,
                    failure.map(|why| format!(" ({why})")).unwrap_or_default(),
                ))),
                None => check_whole(kept, &cut),
            };
        }
        failure = broker
            .ask_cut_coordinator(DemandCut, LONG_TIMEOUT)
            .await
            .err();
        if failure.is_some() {
            broker.clock.sleep(RETRY_DELAY).await;
        }
    }
    Ok(())
}

/// Fails if a partition's last saved records came from a log that had lost records.
fn check_whole(kept: &KeptTopicRecord, cut: &Cut) -> Result<(), Refusal> {
    let short = (0..).zip(&kept.leader_epochs).find(|(index, epoch)| {
        cut.log(kept.topic_id, *index).is_some_and(|log| {
            log.is_final_in(**epoch) && log.complete_ms < Some(kept.window.since_ms)
        })
    });
    short.map_or(Ok(()), |(index, _)| {
        Err(Refusal::Invalid(format!(
            "no broker had an intact log of {}-{index}, so its last records may be lost: add --accept-loss to restore the others",
            kept.name
        )))
    })
}

/// Returns a partition whose log a registered broker has, or may have.
async fn first_holder<'a>(
    broker: &Broker,
    kept: &KeptTopicRecord,
    open: impl Iterator<Item = (i32, &'a [BrokerId])>,
) -> Option<(i32, BrokerId)> {
    let open: Vec<_> = open
        .flat_map(|(index, holders)| holders.iter().map(move |id| (index, *id)))
        .collect();
    let image = broker.metadata.image();
    let peers = broker.peers();
    for id in open.iter().map(|replica| replica.1).collect::<HashSet<_>>() {
        let logs = match image.cluster().broker(id) {
            None => continue,
            Some(holder) if holder.fenced => None,
            Some(_) => broker
                .ask(&peers, id, KeptLogs(kept.topic_id), TIMEOUT)
                .await
                .ok(),
        };
        let may_have = |replica: &&(i32, BrokerId)| {
            replica.1 == id && logs.as_ref().is_none_or(|logs| logs.contains(&replica.0))
        };
        if let Some(found) = open.iter().find(may_have) {
            return Some(*found);
        }
    }
    None
}
