//! Keeps a backup or a recovered quorum from removing records with outdated settings. Rules: H-1, H-3.
//!
//! **Crash safety**: this precedes the bucket's record of the new run, and the next cut. Each start advances the
//! metadata, so a file keeps its first position until the correction is committed.

use std::fs::{self, File};
use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use strandline_config::{BrokerConfig, Secret};
use strandline_cut::stored_image::{self, ImageError, own_retention};
use strandline_cut::{CutError, CutStore, Writer};
use strandline_env::files;
use strandline_metadata::{
    AlterConfigs, ConfigAlteration, ConfigChange, ConfigOp, ConfigResource, CutMetadata, Growth,
    Image, RequestError, SaferSettings, Undo, location,
};
use strandline_tiering::{LastRun, RemotePartitionId, TieringError, partition_prefixes};
use strandline_types::{BrokerId, TIERED_COMPACTION};

use crate::server::error::ServerError;
use crate::server::split_brain::SplitBrainCheck;

const TOPICS_PER_REQUEST: usize = 500;
/// Holds the broker's epoch and the metadata's offset at the first start that has not compared them,
/// and the epochs of the runs since then.
const UNCHECKED: &str = "unchecked-start";
/// The operator creates this file to start older metadata without the comparison.
const CONSENT: &str = "accept-older-settings";

/// What older metadata takes from the bucket.
#[derive(Debug, Default)]
pub(super) struct Changes {
    settings: Vec<SaferSettings>,
    grown: Vec<Growth>,
    /// Whether the metadata has missed changes, which may also be newer than the cut.
    is_outdated: bool,
    has_cut: bool,
}

impl Changes {
    pub(super) fn is_empty(&self) -> bool {
        self.settings.is_empty() && self.grown.is_empty() && !self.is_outdated
    }
}

/// Records the metadata's position, unless an earlier start has left its own. Blocks.
pub(super) fn note_start(node: &SplitBrainCheck<'_>) {
    let Some(epoch) = node.previous_epoch.filter(|_| unchecked(node).len() < 2) else {
        return;
    };
    let dir = &node.config.metadata_log_dir;
    let text = format!("{epoch} {}", node.metadata.image().offset());
    let written = File::create(dir.join(UNCHECKED)).and_then(|mut file| {
        file.write_all(text.as_bytes())?;
        files::flush(&file)?;
        files::flush_path(dir)
    });
    if let Err(error) = written {
        // A full disk must not prevent the start.
        tracing::debug!(%error, "cannot record the metadata's position");
    }
}

/// Records a run that begins without the comparison. Blocks.
pub(super) fn note_run(config: &BrokerConfig, broker_epoch: i64) {
    let file = File::options()
        .append(true)
        .open(config.metadata_log_dir.join(UNCHECKED));
    let written = file.and_then(|mut file| {
        file.write_all(format!(" {broker_epoch}").as_bytes())?;
        files::flush(&file)
    });
    if let Err(error) = written {
        tracing::debug!(%error, "cannot record the run without the object store");
    }
}

fn unchecked(node: &SplitBrainCheck<'_>) -> Vec<i64> {
    let text = fs::read_to_string(node.config.metadata_log_dir.join(UNCHECKED)).unwrap_or_default();
    text.split(' ')
        .map_while(|word| word.parse().ok())
        .collect()
}

fn first_start(node: &SplitBrainCheck<'_>, last_run: Option<LastRun>) -> Option<(i64, i64)> {
    let numbers = unchecked(node);
    let ([epoch, offset], runs) = numbers.split_first_chunk()?;
    // After a rollback, the earlier release has used the bucket and left the file.
    let is_stale = last_run
        .map(|run| run.broker_epoch)
        .is_some_and(|last_epoch| {
            last_epoch > *epoch
                && Some(last_epoch) == node.previous_epoch
                && !runs.contains(&last_epoch)
        });
    (!is_stale).then_some((*epoch, *offset))
}

fn remove_markers(node: &SplitBrainCheck<'_>) {
    let dir = &node.config.metadata_log_dir;
    for path in [UNCHECKED, CONSENT].map(|name| dir.join(name)) {
        let removed = fs::remove_file(&path).and_then(|()| files::flush_path(dir));
        if let Some(error) = removed
            .err()
            .filter(|error| error.kind() != io::ErrorKind::NotFound)
        {
            tracing::warn!(path = %path.display(), %error, "cannot remove a marker: delete it before the next start");
        }
    }
}

/// Returns the changes that the topics need if the metadata is older than the newest readable cut.
pub(super) async fn compare(
    node: &SplitBrainCheck<'_>,
    last_run: Option<LastRun>,
    may_be_copy: bool,
) -> Result<Changes, ServerError> {
    let config = node.config;
    let metadata = node.metadata;
    let image = metadata.image();
    let is_empty = image.topics().is_empty() && image.undo().topics().next().is_none();
    if is_empty {
        return Ok(Changes::default());
    }
    let (first_epoch, first_offset) = first_start(node, last_run).unzip();
    let runs = last_run.zip(first_epoch.or(node.previous_epoch));
    let cut_store = CutStore::new(Arc::clone(node.tier.bucket()), metadata.cluster_id());
    let lacks_run = runs.is_some_and(|(run, known)| run.broker_epoch > known)
        || may_be_copy && node.has_missed(last_writer(&cut_store).await?).await?;
    let mut uncompared = Changes {
        is_outdated: lacks_run || location::was_recovered(config),
        ..Changes::default()
    };
    if config.strandline.recovery_interval_ms == 0 {
        return Ok(uncompared);
    }
    for number in cut_store.numbers().await?.into_iter().rev() {
        let Some(cut) = unless_lost(cut_store.read(number).await)? else {
            continue;
        };
        let own = metadata.image();
        let is_own_bucket = own
            .bucket()
            .is_some_and(|bucket| bucket.id == cut.bucket_id);
        // A rebuild has copied this cut from the old cluster, and all metadata with its bucket id descends from it.
        if cut.rebuilds > 0 && is_own_bucket {
            uncompared.has_cut = true;
            break;
        }
        // Other brokers may have taken cuts since the first start.
        let offset = first_offset.filter(|_| own.cluster().brokers().count() == 1);
        // A standalone node's start has added an entry. In a cluster, equal offsets are also normal.
        let offset = offset.unwrap_or(own.offset()) - i64::from(!config.is_in_cluster());
        let is_certain = lacks_run || cut.metadata_offset > offset;
        uncompared.is_outdated |= is_certain;
        let is_older = is_certain || cut.metadata_offset == own.offset();
        if !is_older && !may_be_copy || !is_own_bucket {
            break;
        }
        let Some(object) = unless_lost(cut_store.get(&cut.metadata).await)? else {
            continue;
        };
        let writer = last_writer(&cut_store).await?;
        let is_own_beat = writer.map(|writer| writer.generation == own.generation());
        let Some(newer) = decode(node, &object, is_certain || is_own_beat == Some(false))? else {
            tracing::info!(
                cut = number,
                "cannot decode the metadata of the newest cut, so the topics' settings are not compared with it"
            );
            break;
        };
        // The offsets of a recovered quorum do not show what it has missed.
        let is_current = match newer.generation() == own.generation() {
            true => !is_older,
            // The writer has made the correction. A second one would reverse the changes since then.
            false => {
                is_own_beat == Some(true)
                    && (!lacks_run || node.is_member(&own, writer))
                    && !location::was_recovered(config)
            }
        };
        if is_current {
            return Ok(Changes::default());
        }
        let node_id = BrokerId(config.settings.node_id);
        let in_cut = CutMetadata {
            image: &newer,
            taken_ms: cut.taken_ms,
        };
        return Ok(Changes {
            settings: SaferSettings::find(&own, &in_cut, node_id, own_retention(config)),
            grown: Growth::find(&own, &newer),
            has_cut: true,
            ..uncompared
        });
    }
    Ok(uncompared)
}

async fn last_writer(cut_store: &CutStore) -> Result<Option<Writer>, CutError> {
    let stored = cut_store.heartbeat().await?;
    Ok(stored.and_then(|(beat, _)| beat?.writer))
}

/// Decodes a cut's metadata. If it `is_needed`, a wrong secret is an error.
fn decode(
    node: &SplitBrainCheck<'_>,
    object: &Bytes,
    is_needed: bool,
) -> Result<Option<Image>, ServerError> {
    let secret = node.config.strandline.recovery_secret.as_ref();
    let records = stored_image::decode(object, secret.map(Secret::expose));
    if is_needed && matches!(records, Err(ImageError::NoSecret | ImageError::WrongSecret)) {
        require_consent(node)?;
    }
    let empty = Image::empty(node.metadata.cluster_id());
    Ok(records.ok().and_then(|records| empty.after(&records).ok()))
}

fn require_consent(node: &SplitBrainCheck<'_>) -> Result<(), ServerError> {
    let consent = node.config.metadata_log_dir.join(CONSENT);
    if consent.try_exists().unwrap_or(false) {
        return Ok(());
    }
    Err(ServerError::MetadataDir(io::Error::other(format!(
        "it may be older than the bucket's metadata, which this node cannot decrypt. Start once with the last \
         strandline.recovery.secret. If that is lost, create the file {}: outdated retentions then delete records",
        consent.display()
    ))))
}

fn unless_lost<T>(read: Result<T, CutError>) -> Result<Option<T>, CutError> {
    match read {
        Err(error) if error.is_loss() => Ok(None),
        read => read.map(Some),
    }
}

/// Commits the changes.
pub(super) async fn correct(node: &SplitBrainCheck<'_>, all: &Changes) -> Result<(), ServerError> {
    let metadata = node.metadata;
    let (deleted, live): (Vec<_>, Vec<_>) = all.settings.iter().partition(|topic| topic.is_deleted);
    for topic in deleted {
        metadata.undo(Undo::CorrectDeleted(topic.clone())).await?;
        log_change(topic);
    }
    for topic in live.iter().filter(|topic| topic.ends_hold) {
        match metadata.undo(Undo::RestoreRetention(topic.topic_id)).await {
            // Another broker may have been first.
            Ok(()) | Err(RequestError::InvalidRequest(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    for topics in live.chunks(TOPICS_PER_REQUEST) {
        let request = AlterConfigs {
            resources: topics.iter().copied().map(alteration).collect(),
            validate_only: false,
        };
        for (safer, result) in topics.iter().zip(metadata.alter_configs(request).await?) {
            let topic = &safer.name;
            let settings = &safer.settings;
            match result {
                Ok(()) => log_change(safer),
                Err(error) => {
                    tracing::error!(%topic, ?settings, %error, "the topic's outdated settings can remove records, and their correction was refused: change them now")
                }
            }
        }
    }
    if all.is_outdated && !all.has_cut {
        metadata.undo(Undo::HoldRetentions).await?;
        tracing::warn!(
            "the metadata is older than the bucket (a restored backup?), and no cut has the later settings: check the topics' retentions. During the undo window, 'strandline undelete' returns the tiered records that they remove"
        );
    }
    let mut grown = all.grown.clone();
    if all.is_outdated {
        add_chains(node, &mut grown).await?;
    }
    for growth in &grown {
        metadata
            .undo(Undo::RestorePartitions(growth.clone()))
            .await?;
        tracing::warn!(topic_id = %growth.topic_id, partitions = growth.leader_epochs.len(), "the metadata is older than the bucket (a restored backup?): added the topic's later partitions");
    }
    remove_markers(node);
    Ok(())
}

/// Adds the partitions that have a chain, because no cut may have them.
async fn add_chains(
    node: &SplitBrainCheck<'_>,
    grown: &mut Vec<Growth>,
) -> Result<(), TieringError> {
    let stored = partition_prefixes(node.tier.bucket(), node.metadata.cluster_id()).await?;
    let image = node.metadata.image();
    for (topic_id, partition) in stored {
        if !Growth::is_lacking(&image, topic_id, partition) {
            continue;
        }
        let id = RemotePartitionId {
            topic_id,
            topic: String::new(),
            partition,
        };
        let view = match node.tier.peek(id).await {
            // No log takes a damaged chain for its own.
            Err(error) if error.is_corruption() => continue,
            chain => chain?.view(),
        };
        if view.manifest().number > 0 && !view.manifest().deleted {
            Growth::add(grown, topic_id, partition, view.manifest().leader_epoch);
        }
    }
    Ok(())
}

fn log_change(change: &SaferSettings) {
    tracing::warn!(topic = %change.name, settings = ?change.settings, "the metadata is older than the bucket (a restored backup?): changed the topic's settings to keep its records");
}

fn alteration(topic: &SaferSettings) -> (ConfigResource, ConfigAlteration) {
    // The controller derives this setting from the others.
    let own = topic
        .settings
        .iter()
        .filter(|setting| setting.0 != TIERED_COMPACTION);
    let changes = own.map(|(name, value)| ConfigChange {
        name: name.clone(),
        op: ConfigOp::Set,
        value: Some(value.clone()),
    });
    let resource = ConfigResource::topic(topic.name.as_str());
    (resource, ConfigAlteration::Incremental(changes.collect()))
}
