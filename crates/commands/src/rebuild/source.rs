//! Chooses the cluster in the bucket, and reads its newest usable cut with the metadata.

use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_config::{BrokerConfig, Secret};
use strandline_cut::stored_image::{self, ImageError};
use strandline_cut::{Cut, CutError, CutStore, KeptCuts, ObjectId, StoredObject, without_drills};
use strandline_metadata::{CutMetadata, Image, Record, SaferSettings, features};
use strandline_types::BrokerId;

use crate::rebuild::access;
use crate::rebuild::error::RebuildError;
use crate::rebuild::report::print;

/// The state to rebuild.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) cut: Cut,
    /// The number of the newest cut, which is higher than that of `cut` if it is damaged.
    pub(super) newest: u64,
    pub(super) image: Image,
    /// Everything that was acknowledged before this time is in the cut.
    pub(super) recovery_point_ms: i64,
    /// Why newer cuts were skipped.
    pub(super) damage: Vec<String>,
    /// The password settings that the cut lacks.
    pub(super) omitted: Vec<String>,
    /// The newest cut, if the operator has chosen an older one.
    pub(super) skipped: Option<Cut>,
}

/// Returns the id of the cluster to rebuild. Without a `wanted` one, that is the only original.
pub(super) async fn choose_cluster(
    bucket: &Arc<Bucket>,
    wanted: Option<&str>,
) -> Result<String, RebuildError> {
    let found = CutStore::clusters(bucket).await?;
    let url = bucket.url();
    let list = found.join(", ");
    let found = match wanted {
        Some(_) => found,
        None => without_drills(bucket, found).await?,
    };
    Err(RebuildError::Refused(match (wanted, found.as_slice()) {
        (_, []) => format!(
            "{url} has no cut: check the URL. A cluster takes cuts unless strandline.recovery.interval.ms is 0"
        ),
        (Some(id), _) if found.iter().any(|found_id| found_id == id) => return Ok(id.to_owned()),
        (Some(id), _) => format!("{url} has no cut of cluster {id}, only of {list}"),
        (None, [id]) => return Ok(id.clone()),
        (None, _) => format!("{url} holds the clusters {list}: choose one with --cluster"),
    }))
}

/// Prints a note for each other cluster in the bucket, which [`choose_cluster`] has skipped as a copy.
pub(super) async fn name_skipped_copies(
    bucket: &Arc<Bucket>,
    chosen: &str,
) -> Result<(), RebuildError> {
    let all = CutStore::clusters(bucket).await?;
    for id in all.iter().filter(|id| *id != chosen) {
        print(&format!(
            "Note: the bucket also holds the copy {id}, which 'strandline copies' can delete."
        ));
    }
    Ok(())
}

/// Reads the cut with this number, or else the newest one.
pub(super) async fn read(
    cut_store: &CutStore,
    cluster_id: &str,
    number: Option<u64>,
    config: &BrokerConfig,
) -> Result<Source, RebuildError> {
    let newest = read_newest(cut_store, cluster_id, config).await?;
    let Some(number) = number.filter(|number| *number != newest.cut.number) else {
        return Ok(newest);
    };
    let kept = KeptCuts(cut_store).numbers().await?;
    if !kept.contains(&number) {
        return Err(RebuildError::Refused(format!(
            "cut {number} is not kept: choose the newest cut ({}), or one of {kept:?}",
            newest.cut.number
        )));
    }
    let mut cut = KeptCuts(cut_store).read(number).await?;
    let (image, _) = image_of(&cut_store.get(&cut.metadata).await?, cluster_id, config)?;
    let image = access::with_newest(&image, &newest.image, config.settings.allows_without_acl)?;
    // H-1: the chains also have the records that only later settings have kept.
    let newer = CutMetadata {
        image: &newest.image,
        taken_ms: newest.cut.taken_ms,
    };
    let node_id = BrokerId(config.settings.node_id);
    let own_retention = stored_image::own_retention(config);
    let safer = SaferSettings::find(&image, &newer, node_id, own_retention);
    let image = image.after(&Vec::from_iter(
        safer.iter().flat_map(|setting| setting.records(&image)),
    ))?;
    // The new cluster's epochs and ids must also be above those of the cuts that it skips.
    let generations = newest.image.generation().saturating_sub(image.generation());
    cut.rebuilds = newest
        .cut
        .rebuilds
        .saturating_add(u32::try_from(generations).unwrap_or(u32::MAX));
    cut.metadata_offset = cut.metadata_offset.max(newest.cut.metadata_offset);
    Ok(Source {
        recovery_point_ms: cut.taken_ms,
        newest: newest.newest,
        damage: Vec::new(),
        skipped: Some(newest.cut),
        cut,
        image,
        omitted: newest.omitted,
    })
}

/// Writes the source's metadata for the next cut.
pub(super) async fn save_metadata(
    cut_store: &CutStore,
    source: &Source,
    config: &BrokerConfig,
) -> Result<StoredObject, CutError> {
    let secret = config
        .strandline
        .recovery_secret
        .as_ref()
        .map(Secret::expose);
    let records = stored_image::encode(&source.image, secret.is_some());
    let content = stored_image::wrap(records, secret).ok_or(CutError::Cancelled)?;
    let id = ObjectId {
        cut: source.newest + 1,
        random: strandline_env::random(),
    };
    cut_store.put(id, vec![content.into()]).await
}

/// Decodes a cut's metadata. Also returns the password settings that it lacks.
fn image_of(
    object: &[u8],
    cluster_id: &str,
    config: &BrokerConfig,
) -> Result<(Image, Vec<String>), RebuildError> {
    let secret = config.strandline.recovery_secret.as_ref();
    let records = stored_image::decode(object, secret.map(Secret::expose))?;
    let image = Image::empty(cluster_id).after(&records)?;
    check_features(&image)?;
    Ok((image, records.iter().filter_map(omitted).collect()))
}

/// Reads the newest cut whose metadata is intact.
async fn read_newest(
    cut_store: &CutStore,
    cluster_id: &str,
    config: &BrokerConfig,
) -> Result<Source, RebuildError> {
    // The heartbeat is read first, so the listing has the cut that it names.
    let heartbeat = cut_store.heartbeat().await?.and_then(|stored| stored.0);
    let numbers = cut_store.numbers().await?;
    let mut damage = Vec::new();
    if let Some(newer) =
        heartbeat.filter(|heartbeat| heartbeat.cut > numbers.last().copied().unwrap_or(0))
    {
        damage.push(format!("cut {} is missing", newer.cut));
    }
    for number in numbers.iter().rev() {
        let read = async {
            let cut = cut_store.read(*number).await?;
            Ok::<_, CutError>((cut_store.get(&cut.metadata).await?, cut))
        };
        let (object, mut cut) = match read.await {
            Err(error) if error.is_loss() => {
                damage.push(format!("cut {number} cannot be used: {error}"));
                continue;
            }
            read => read?,
        };
        // A skipped cut may have been the start of a rebuild.
        cut.rebuilds = cut.rebuilds.saturating_add(damage.len() as u32);
        let (image, omitted) = image_of(&object, cluster_id, config)?;
        let confirmed = heartbeat.filter(|heartbeat| heartbeat.cut == cut.number);
        return Ok(Source {
            recovery_point_ms: confirmed
                .map_or(0, |heartbeat| heartbeat.confirmed_ms)
                .max(cut.taken_ms),
            newest: numbers.last().copied().unwrap_or(cut.number),
            omitted,
            skipped: None,
            cut,
            image,
            damage,
        });
    }
    damage.dedup();
    Err(RebuildError::Refused(format!(
        "the bucket has no intact cut: {}",
        damage.join("; ")
    )))
}

fn check_features(image: &Image) -> Result<(), ImageError> {
    for (name, level) in image.features().iter() {
        let mut supported = features::registered().into_iter();
        if !supported.any(|feature| feature.name == name && level <= feature.max) {
            return Err(ImageError::Newer(format!(
                "it uses level {level} of {name}"
            )));
        }
    }
    Ok(())
}

fn omitted(record: &Record) -> Option<String> {
    let Record::Config(setting) = record else {
        return None;
    };
    let owner = match setting.resource.name.as_str() {
        "" => "all brokers".to_owned(),
        id => format!("broker {id}"),
    };
    setting
        .value
        .is_none()
        .then(|| format!("{} of {owner}", setting.name))
}
