//! Keeps a backup or a recovered quorum from removing records with outdated settings. Rules: H-1.
//!
//! **Crash safety**: this precedes the bucket's record of the new run, and the next cut.

use std::sync::Arc;

use strandline_config::Secret;
use strandline_metadata::{
    AlterConfigs, ConfigAlteration, ConfigChange, ConfigOp, ConfigResource, Image, Metadata,
    RequestError, SaferSettings, Undo,
};
use strandline_node::exported_image::{self, own_retention};
use strandline_recovery::{Catalogue, RecoveryError};
use strandline_tiering::LastRun;
use strandline_types::BrokerId;

use crate::server::error::ServerError;
use crate::server::twin::TwinCheck;

const TOPICS_PER_REQUEST: usize = 500;

/// Returns the changes that the topics need if the metadata is older than the newest readable cut.
pub(super) async fn compare(
    node: &TwinCheck<'_>,
    last_run: Option<LastRun>,
    may_be_copy: bool,
) -> Result<Vec<SaferSettings>, ServerError> {
    let (config, metadata) = (node.config, node.metadata);
    if config.strandline.recovery_interval_ms == 0 || metadata.image().topics().is_empty() {
        return Ok(Vec::new());
    }
    let runs = last_run.zip(node.previous_epoch);
    let lacks_run = runs.is_some_and(|(run, known)| run.broker_epoch > known);
    let catalogue = Catalogue::new(Arc::clone(node.tier.bucket()), metadata.cluster_id());
    for number in catalogue.numbers().await?.into_iter().rev() {
        let Some(cut) = unless_lost(catalogue.read(number).await)? else {
            continue;
        };
        let own = metadata.image();
        // The start itself has added an entry.
        let is_older = lacks_run || cut.metadata_offset >= own.offset();
        if !is_older && !may_be_copy || own.bucket().is_none_or(|it| it.id != cut.bucket_id) {
            break;
        }
        let Some(object) = unless_lost(catalogue.get(&cut.metadata).await)? else {
            continue;
        };
        let secret = config.strandline.recovery_secret.as_ref();
        let records = exported_image::decode(&object, secret.map(Secret::expose)).ok();
        let Some(newer) = records.and_then(|it| Image::empty(own.cluster_id()).after(&it).ok())
        else {
            // The secret may have changed.
            tracing::info!(
                cut = number,
                "cannot decode the metadata of the newest cut, so the topics' settings are not compared with it"
            );
            break;
        };
        // The offsets of a recovered quorum do not show what it has missed.
        if !is_older && newer.generation() == own.generation() {
            break;
        }
        let node = (BrokerId(config.settings.node_id), own_retention(config));
        return Ok(SaferSettings::find(&own, &newer, node));
    }
    Ok(Vec::new())
}

fn unless_lost<T>(read: Result<T, RecoveryError>) -> Result<Option<T>, RecoveryError> {
    match read {
        Err(error) if error.is_loss() => Ok(None),
        read => read.map(Some),
    }
}

/// Commits the changes.
pub(super) async fn correct(metadata: &Metadata, all: &[SaferSettings]) -> Result<(), ServerError> {
    for it in all.iter().filter(|it| it.ends_hold) {
        match metadata.undo(Undo::RestoreRetention(it.topic_id)).await {
            // Another broker may have been first.
            Ok(()) | Err(RequestError::InvalidRequest(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    for topics in all.chunks(TOPICS_PER_REQUEST) {
        let request = AlterConfigs {
            resources: topics.iter().map(alteration).collect(),
            validate_only: false,
        };
        for (it, result) in topics.iter().zip(metadata.alter_configs(request).await?) {
            let (topic, settings) = (&it.name, &it.settings);
            match result {
                Ok(()) => {
                    tracing::warn!(%topic, ?settings, "the metadata is older than the bucket (a restored backup?): changed the topic's settings to keep its records")
                }
                Err(error) => {
                    tracing::error!(%topic, ?settings, %error, "the topic's outdated settings can remove records, and their correction was refused: change them now")
                }
            }
        }
    }
    Ok(())
}

fn alteration(topic: &SaferSettings) -> (ConfigResource, ConfigAlteration) {
    let changes = topic.settings.iter().map(|(name, value)| ConfigChange {
        name: (*name).to_owned(),
        op: ConfigOp::Set,
        value: Some(value.clone()),
    });
    let resource = ConfigResource::topic(topic.name.as_str());
    (resource, ConfigAlteration::Incremental(changes.collect()))
}
