//! Turns a capture into the next cut.
//!
//! **Crash safety**: the cut is written last. Until then, the new objects are unused, and a later
//! sweep deletes them. **Retries**: after any failure, the next attempt reads the newest cut again.

use std::collections::{BTreeMap, HashMap};

use strandline_config::Secret;
use strandline_node::exported_image;
use strandline_recovery::{
    Catalogue, Cut, ExportedLog, ExportedTopic, ObjectId, RecoveryError, StoredObject,
};
use strandline_tiering::BucketIdentity;
use strandline_types::BrokerId;

use crate::export::capture::{Attempt, Brokers, Capture};
use crate::export::messages::{Reply, Step};

/// An idle cluster commits a cut this often, so that repacking and sweeping continue.
const MAX_IDLE_MS: i64 = 3_600_000;
/// The sweep runs after this many cuts, or after [`MAX_IDLE_MS`].
const CUTS_PER_SWEEP: u64 = 20;

/// Why an attempt has no cut.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExportFailure {
    #[error(transparent)]
    Catalogue(#[from] RecoveryError),
    #[error("{0}")]
    Brokers(String),
    #[error("partitions have no leader, or have changed during their export")]
    Incomplete,
    #[error("a rebuild has taken over the catalogue")]
    TakenOver,
}

/// What the exporter remembers about the newest cut.
#[derive(Debug, Default)]
pub(super) struct Newest {
    pub(super) cut: Cut,
    /// The cut was still current at this time.
    pub(super) confirmed_ms: i64,
    /// The capture's state and the metadata's offset, if the cut has everything that was captured.
    state: Option<(u64, i64)>,
    /// The metadata's records before their encryption.
    records: Vec<u8>,
    swept: (u64, i64),
}

/// Takes cuts.
#[derive(Debug)]
pub(super) struct Exporter<'a> {
    pub(super) brokers: &'a Brokers,
    pub(super) catalogue: &'a Catalogue,
    pub(super) identity: &'a BucketIdentity,
}

impl Exporter<'_> {
    /// Commits a cut, unless nothing has changed since `newest`. Accepts a cut without some
    /// partitions only if `may_be_incomplete` is set.
    pub(super) async fn export(
        &self,
        newest: &mut Option<Newest>,
        may_be_incomplete: bool,
    ) -> Result<(), ExportFailure> {
        let known = match newest {
            Some(known) => known,
            None => newest.insert(self.load().await?),
        };
        let attempt = self.brokers.attempt();
        let result = self.take(&attempt, known, may_be_incomplete).await;
        let point_ms = known.cut.stale_since_ms().unwrap_or(known.confirmed_ms);
        let recovery_point_ms = result.is_ok().then_some(point_ms);
        // A broker that misses this step gets the next cut's.
        let _ = attempt.on_all(|_| Step::End { recovery_point_ms }).await;
        match result {
            Ok(()) => self.sweep(known).await,
            Err(ExportFailure::Catalogue(_)) => *newest = None,
            Err(_) => {}
        }
        result
    }

    async fn load(&self) -> Result<Newest, ExportFailure> {
        let Some(number) = self.catalogue.numbers().await?.pop() else {
            return Ok(Newest::default());
        };
        let BucketIdentity { id, originals } = self.identity;
        let cut = match self.catalogue.read(number).await {
            Ok(cut) if cut.bucket_id == *id || originals.contains(&cut.bucket_id) => cut,
            Ok(_) => return Err(ExportFailure::TakenOver),
            Err(error @ RecoveryError::Damaged { .. }) => {
                tracing::warn!(%error, "the recovery catalogue is damaged: exporting everything again");
                Cut {
                    number,
                    ..Cut::default()
                }
            }
            Err(error) => return Err(error.into()),
        };
        Ok(Newest {
            confirmed_ms: cut.taken_ms,
            cut,
            ..Newest::default()
        })
    }

    async fn take(
        &self,
        attempt: &Attempt<'_>,
        newest: &mut Newest,
        may_be_incomplete: bool,
    ) -> Result<(), ExportFailure> {
        let capture = attempt.capture().await.map_err(ExportFailure::Brokers)?;
        // This saves the uploads. With stale partitions, only the check after them can decide.
        if !capture.is_complete && !may_be_incomplete && newest.cut.stale_since_ms().is_none() {
            return Err(ExportFailure::Incomplete);
        }
        let state = Some((capture.state, capture.image.offset()));
        let is_recent = (0..MAX_IDLE_MS).contains(&(capture.taken_ms - newest.cut.taken_ms));
        // Another broker may have been the exporter for a while, but then the metadata has changed.
        if state == newest.state && is_recent {
            newest.confirmed_ms = capture.taken_ms;
            return Ok(());
        }
        let (own, number) = (&self.brokers.own, newest.cut.number + 1);
        let mut requests = requests(&capture, newest);
        let responses = attempt.on_each(|id| {
            requests.remove(&id).unwrap_or(Step::Write {
                cut: number,
                logs: Vec::new(),
            })
        });
        let responses = responses.await;
        let failure = responses.iter().find_map(|it| it.as_ref().err().cloned());
        let combined = combine(&capture, newest, responses.into_iter().flatten().collect());
        if !may_be_incomplete && combined.has_new_stale_partition(&newest.cut) {
            return Err(failure.map_or(ExportFailure::Incomplete, ExportFailure::Brokers));
        }
        if let Some(error) = failure {
            tracing::debug!(
                error,
                "the cut keeps an older state of a broker's partitions"
            );
        }
        let (metadata, records) = self.export_metadata(&capture, newest).await?;
        let mut cut = Cut {
            number,
            bucket_id: self.identity.id,
            taken_ms: capture.taken_ms,
            rebuilds: 0,
            metadata_offset: capture.image.offset(),
            retention: exported_image::default_retention(&own.host.config.get()),
            metadata,
            ..combined
        };
        for error in self.catalogue.repack(&mut cut, &own.background).await? {
            tracing::warn!(%error, "the recovery catalogue is damaged: exporting the affected partitions again");
        }
        self.catalogue.index_topics(&newest.cut, &cut).await?;
        self.catalogue.commit(&cut).await?;
        own.metrics.cuts.inc();
        newest.state = state.filter(|_| cut.stale_since_ms().is_none());
        (newest.confirmed_ms, newest.records, newest.cut) = (cut.taken_ms, records, cut);
        Ok(())
    }

    async fn export_metadata(
        &self,
        capture: &Capture,
        newest: &Newest,
    ) -> Result<(StoredObject, Vec<u8>), RecoveryError> {
        let own = &self.brokers.own;
        let (config, image) = (own.host.config.get(), capture.image.clone());
        let known = newest.records.clone();
        let encoded = own.background.run("encode the metadata", async move {
            let secret = config.strandline.recovery_secret.as_ref();
            let records = exported_image::encode(&image, secret.is_some());
            if records == known && !known.is_empty() {
                return Some((None, records));
            }
            let content = exported_image::wrap(records.clone(), secret.map(Secret::expose))?;
            Some((Some(content), records))
        });
        let (content, records) = encoded.await.flatten().ok_or(RecoveryError::Cancelled)?;
        let Some(content) = content else {
            return Ok((newest.cut.metadata, records));
        };
        let id = ObjectId {
            cut: newest.cut.number + 1,
            random: strandline_env::random(),
        };
        Ok((self.catalogue.put(id, vec![content.into()]).await?, records))
    }

    async fn sweep(&self, newest: &mut Newest) {
        let (cut, config) = (&mut newest.cut, self.brokers.own.host.config.get());
        let (number, at_ms) = newest.swept;
        if cut.number < number + CUTS_PER_SWEEP && cut.taken_ms < at_ms + MAX_IDLE_MS {
            return;
        }
        newest.swept = (cut.number, cut.taken_ms);
        // The next cut writes the metadata again, so that the cuts do not all depend on one object.
        newest.records.clear();
        let before_ms = cut
            .taken_ms
            .saturating_sub(config.strandline.tier_delete_delay_ms);
        match self.catalogue.sweep(cut, before_ms).await {
            Ok(missing) if missing.is_empty() => {}
            Ok(missing) => {
                let objects = missing.len();
                tracing::warn!(
                    objects,
                    "the recovery catalogue lacks objects: exporting their content again"
                );
                cut.forget(&missing);
                newest.state = None;
            }
            Err(error) => tracing::debug!(%error, "cannot sweep the recovery catalogue"),
        }
    }
}

/// Returns the `Write` step of each leader.
fn requests(capture: &Capture, newest: &Newest) -> HashMap<BrokerId, Step> {
    let (mut logs, none) = (HashMap::<_, Vec<_>>::new(), ExportedLog::default());
    for topic in capture.image.topics().iter() {
        for (index, partition) in (0..).zip(topic.partitions()) {
            let log = newest.cut.log(topic.id(), index).unwrap_or(&none);
            if let Some(leader) = partition.leader {
                let resume = log.resume(newest.confirmed_ms);
                logs.entry(leader)
                    .or_default()
                    .push((topic.id(), index, resume));
            }
        }
    }
    let cut = newest.cut.number + 1;
    let steps = logs
        .into_iter()
        .map(|(id, logs)| (id, Step::Write { cut, logs }));
    steps.collect()
}

/// Returns the topics and objects of the next cut. A partition without an update keeps its state.
fn combine(capture: &Capture, newest: &Newest, replies: Vec<Reply>) -> Cut {
    let (mut objects, mut updates) = (newest.cut.objects.clone(), HashMap::new());
    for reply in replies {
        objects.extend(reply.objects.iter().map(|it| (it.id, *it)));
        updates.extend(
            reply
                .updates
                .into_iter()
                .map(|(id, index, it)| ((id, index), it)),
        );
    }
    let (mut topics, none) = (BTreeMap::new(), ExportedLog::default());
    for topic in capture.image.topics().iter() {
        let next = |index| {
            let log = newest.cut.log(topic.id(), index).unwrap_or(&none);
            match updates.remove(&(topic.id(), index)) {
                Some(update) => log.updated(update),
                None => ExportedLog {
                    stale_since_ms: log.stale_since_ms.or(Some(newest.confirmed_ms)),
                    ..log.clone()
                },
            }
        };
        let partitions = (0..).take(topic.partitions().len()).map(next).collect();
        let name = topic.name().clone();
        topics.insert(topic.id(), ExportedTopic { name, partitions });
    }
    let mut cut = Cut {
        objects,
        topics,
        ..Cut::default()
    };
    cut.drop_unused_objects();
    cut
}
