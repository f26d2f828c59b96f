//! Turns a capture into the next cut.
//!
//! **Crash safety**: the cut is written last. Until then, the new objects are unused, and a later
//! sweep deletes them. **Retries**: after any failure, the next attempt reads the newest cut again.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::atomic::Ordering;

use strandline_config::Secret;
use strandline_cut::{
    Cut, CutError, CutLog, CutStore, Joins, KeptCuts, ObjectId, Resume, StoredObject, stored_image,
};
use strandline_tiering::BucketIdentity;
use strandline_types::{BrokerId, SourceAccess, TopicId};

use crate::coordinator::capture::{Attempt, Brokers, Capture};
use crate::coordinator::next_cut::{self, NextCut};
use crate::coordinator::tails;
use crate::messages::Step;

/// An idle cluster commits a cut this often, so that repacking and sweeping continue.
const MAX_IDLE_MS: i64 = 3_600_000;
/// The sweep runs after this many cuts, or after [`MAX_IDLE_MS`].
const CUTS_PER_SWEEP: u64 = 20;
/// Some stores round the time of an object up to a whole second.
const ROUNDING_MS: i64 = 1000;

/// Why an attempt has no cut.
#[derive(Debug, thiserror::Error)]
pub(super) enum CutFailure {
    #[error(transparent)]
    CutStore(#[from] CutError),
    #[error("{0}")]
    Brokers(String),
    #[error("partitions have no leader, or have changed during the cut")]
    Incomplete,
    #[error("a rebuild has taken over the cuts")]
    TakenOver,
}

/// What the cut coordinator remembers about the newest cut.
#[derive(Debug, Default)]
pub(super) struct Newest {
    pub(super) cut: Cut,
    /// The cut was still current at this time.
    pub(super) confirmed_ms: i64,
    /// Whether this cut coordinator has written the cut.
    pub(super) has_committed: bool,
    /// The capture's state and the metadata's offset, if the cut has everything that was captured.
    state: Option<(u64, i64)>,
    /// The metadata's records before their encryption.
    records: Vec<u8>,
    /// The import's credentials that the metadata holds in encrypted form.
    credentials: Option<SourceAccess>,
    swept: (u64, i64),
    /// The cut's objects that the last sweep has missed, or that were unreadable since.
    lost: HashSet<ObjectId>,
    tails: tails::Search,
    /// The times from which a sweep deletes erased records, earliest first.
    erasures: VecDeque<i64>,
}

/// The input of a sweep.
#[derive(Debug)]
pub(super) struct Sweep {
    pub(super) cut: Cut,
    /// The objects that are known to be missing or damaged.
    pub(super) lost: HashSet<ObjectId>,
    /// The time of the previous sweep's cut.
    pub(super) since_ms: i64,
}

impl Newest {
    /// Returns what to sweep from, if a sweep is due.
    pub(super) fn begin_sweep(&mut self) -> Option<Sweep> {
        let cut = &self.cut;
        let (number, at_ms) = self.swept;
        let is_due = cut.number >= number + CUTS_PER_SWEEP
            || cut.taken_ms >= at_ms + MAX_IDLE_MS
            || self.is_erasure_due(cut.taken_ms);
        if !is_due {
            return None;
        }
        self.swept = (cut.number, cut.taken_ms);
        // The next cut writes the metadata again, so that the cuts do not all depend on one object.
        self.records.clear();
        Some(Sweep {
            cut: cut.clone(),
            lost: self.lost.clone(),
            // A new cut coordinator does not know the previous sweep.
            since_ms: if number == 0 {
                cut.taken_ms - MAX_IDLE_MS
            } else {
                at_ms
            },
        })
    }

    /// Records a successful sweep from the cut of `taken_ms`, which lacks the objects `missing`.
    pub(super) fn end_sweep(&mut self, taken_ms: i64, missing: HashSet<ObjectId>) {
        self.erasures.retain(|at_ms| *at_ms > taken_ms);
        if !missing.is_empty() {
            self.cut.mark_stale(&missing);
            self.state = None;
        }
        self.lost = missing;
    }

    fn is_erasure_due(&self, now_ms: i64) -> bool {
        self.erasures.front().is_some_and(|at_ms| *at_ms <= now_ms)
    }
}

/// Takes cuts.
#[derive(Debug)]
pub(super) struct Coordinator<'a> {
    pub(super) brokers: &'a Brokers,
    pub(super) cut_store: &'a CutStore,
    pub(super) identity: &'a BucketIdentity,
}

impl Coordinator<'_> {
    /// Commits a cut, unless nothing has changed since `newest`. Accepts a cut without some
    /// partitions only if `may_be_incomplete` is set.
    pub(super) async fn take_cut(
        &self,
        newest: &mut Option<Newest>,
        may_be_incomplete: bool,
    ) -> Result<(), CutFailure> {
        let known = match newest {
            Some(known) => known,
            None => newest.insert(self.load().await?),
        };
        let mut attempt = self.brokers.attempt();
        let result = self.take(&mut attempt, known, may_be_incomplete).await;
        let point_ms = known.cut.stale_since_ms().unwrap_or(known.confirmed_ms);
        let recovery_point_ms = result.is_ok().then_some(point_ms);
        // A broker that misses this step gets the next cut's.
        let _ = attempt.on_all(|_| Step::End { recovery_point_ms }).await;
        if let Err(CutFailure::CutStore(_)) = result {
            *newest = None;
        }
        result
    }

    /// Reads the newest cut. If it is damaged, continues from an older one, which may have the only
    /// copy of waiting partitions and deleted topics (H-11).
    async fn load(&self) -> Result<Newest, CutFailure> {
        let numbers = self.cut_store.numbers().await?;
        let Some(&number) = numbers.last() else {
            return Ok(Newest::default());
        };
        self.brokers.own.count_kept_cuts().await?;
        let BucketIdentity { id, originals } = self.identity;
        let mut cut = Cut::default();
        for older in numbers.into_iter().rev() {
            match self.cut_store.read(older).await {
                Ok(read) if read.bucket_id == *id || originals.contains(&read.bucket_id) => {
                    cut = read;
                    break;
                }
                Ok(_) if older == number => return Err(CutFailure::TakenOver),
                Ok(_) => break,
                Err(error @ CutError::Damaged { .. }) => {
                    tracing::warn!(%error, "a cut is damaged: continuing from an older cut");
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Newest {
            confirmed_ms: cut.taken_ms,
            cut: Cut { number, ..cut },
            ..Newest::default()
        })
    }

    async fn take(
        &self,
        attempt: &mut Attempt<'_>,
        newest: &mut Newest,
        may_be_incomplete: bool,
    ) -> Result<(), CutFailure> {
        let may_lack_brokers = may_be_incomplete || newest.cut.stale_since_ms().is_some();
        let capture = attempt
            .capture(may_lack_brokers)
            .await
            .map_err(CutFailure::Brokers)?;
        self.write(attempt, &capture, newest, may_be_incomplete)
            .await?;
        let covered = |id: &BrokerId| (*id, tails::covered(&capture.image, &newest.cut));
        attempt
            .on_some(capture.with_tails.iter().map(covered))
            .await;
        Ok(())
    }

    async fn write(
        &self,
        attempt: &Attempt<'_>,
        capture: &Capture,
        newest: &mut Newest,
        may_be_incomplete: bool,
    ) -> Result<(), CutFailure> {
        // This saves the uploads. With stale partitions, only the check after them can decide.
        if !capture.is_complete && !may_be_incomplete && newest.cut.stale_since_ms().is_none() {
            return Err(CutFailure::Incomplete);
        }
        let state = Some((capture.state, capture.image.changed_offset()));
        let is_recent = (0..MAX_IDLE_MS).contains(&(capture.taken_ms - newest.cut.taken_ms));
        let config = self.brokers.own.host.config.get();
        let tails = newest
            .tails
            .find(attempt, &capture.image, &newest.cut, &config)
            .await;
        // Another broker may have been the cut coordinator for a while, but then the metadata has changed.
        if state == newest.state
            && is_recent
            && tails.is_empty()
            && !newest.is_erasure_due(capture.taken_ms)
        {
            newest.confirmed_ms = capture.taken_ms;
            return Ok(());
        }
        let mut requests = requests(capture, newest, &tails);
        let write = |id| {
            let (logs, tails) = requests.remove(&id).unwrap_or_default();
            let cut = newest.cut.number + 1;
            Step::Write { cut, logs, tails }
        };
        let responses = attempt.on_each(write).await;
        let failure = responses
            .iter()
            .find_map(|response| response.as_ref().err().cloned());
        let replies = responses.into_iter().flatten().collect();
        let next = next_cut::combine(&capture.image, &newest.cut, newest.confirmed_ms, replies);
        self.brokers
            .own
            .refused
            .store(next.refused.len(), Ordering::Relaxed);
        if let Some((partition, why)) = next.refused.first() {
            let count = next.refused.len();
            tracing::error!(partition, count, %why, "refused a change that breaks an invariant: the cut keeps an older state of these partitions. See docs/operations/alerts.md#strandlineworkhalted");
        }
        if !may_be_incomplete && next.cut.has_new_stale_partition(&newest.cut) {
            return Err(failure.map_or(CutFailure::Incomplete, CutFailure::Brokers));
        }
        if let Some(error) = failure {
            tracing::debug!(
                error,
                "the cut keeps an older state of a broker's partitions"
            );
        }
        self.commit(capture, newest, next).await?;
        let is_final = newest.cut.stale_since_ms().is_none() && !newest.cut.awaits_erasure();
        newest.state = state.filter(|_| is_final);
        Ok(())
    }

    async fn commit(
        &self,
        capture: &Capture,
        newest: &mut Newest,
        next: NextCut,
    ) -> Result<(), CutFailure> {
        let own = &self.brokers.own;
        let number = newest.cut.number + 1;
        let config = own.host.config.get();
        if !next.set_back.is_empty() {
            KeptCuts(self.cut_store).add(&newest.cut).await?;
            own.metrics.kept_cuts.inc();
            let count = next.set_back.len();
            let first = &next.set_back[..next.set_back.len().min(10)];
            tracing::warn!(
                cut = newest.cut.number,
                count,
                ?first,
                "partitions have lost records that the last cut has, so that cut is kept: read it with 'strandline rebuild --as-copy --cut', or remove it with 'strandline cut --purge'"
            );
        }
        let (metadata, records) = self.save_metadata(capture, newest).await?;
        let mut cut = Cut {
            number,
            bucket_id: self.identity.id,
            taken_ms: capture.taken_ms,
            rebuilds: 0,
            metadata_offset: capture.image.offset(),
            retention: stored_image::default_retention(&config),
            metadata,
            ..next.cut
        };
        let repacked = self
            .cut_store
            .repack(&mut cut, &mut newest.lost, &own.background);
        for error in repacked.await? {
            match error {
                CutError::Violated(why) => {
                    own.refused.fetch_add(1, Ordering::Relaxed);
                    tracing::error!(%why, "refused a change that breaks an invariant: the cut keeps a partition's pieces. See docs/operations/alerts.md#strandlineworkhalted")
                }
                _ => {
                    tracing::warn!(%error, "a cut is damaged: saving the affected partitions again")
                }
            }
        }
        self.cut_store.index_topics(&newest.cut, &cut).await?;
        self.cut_store.commit(&cut).await?;
        own.metrics.cuts.inc();
        let import = capture
            .image
            .import()
            .filter(|_| config.strandline.recovery_secret.is_some());
        let credentials = import.and_then(|import| import.access.clone());
        let drops_credentials = newest.credentials.is_some() && newest.credentials != credentials;
        newest.credentials = credentials;
        if next.erases || drops_credentials {
            let delay_ms = config
                .strandline
                .tier_delete_delay_ms
                .saturating_add(ROUNDING_MS);
            newest
                .erasures
                .push_back(own.host.clock.now_ms().saturating_add(delay_ms));
        }
        newest.confirmed_ms = cut.taken_ms;
        newest.has_committed = true;
        newest.records = records;
        newest.cut = cut;
        Ok(())
    }

    async fn save_metadata(
        &self,
        capture: &Capture,
        newest: &Newest,
    ) -> Result<(StoredObject, Vec<u8>), CutError> {
        let own = &self.brokers.own;
        let config = own.host.config.get();
        let image = capture.image.clone();
        let known = newest.records.clone();
        let encoded = own.background.run("encode the metadata", async move {
            let secret = config.strandline.recovery_secret.as_ref();
            let records = stored_image::encode(&image, secret.is_some());
            if records == known && !known.is_empty() {
                return Some((None, records));
            }
            let content = stored_image::wrap(records.clone(), secret.map(Secret::expose))?;
            Some((Some(content), records))
        });
        let (content, records) = encoded.await.flatten().ok_or(CutError::Cancelled)?;
        let Some(content) = content else {
            return Ok((newest.cut.metadata, records));
        };
        let id = ObjectId {
            cut: newest.cut.number + 1,
            random: strandline_env::random(),
        };
        Ok((self.cut_store.put(id, vec![content.into()]).await?, records))
    }
}

type Logs = Vec<(TopicId, i32, Resume)>;

/// Returns the led and the deleted partitions that each broker saves.
fn requests(
    capture: &Capture,
    newest: &Newest,
    tails: &[(BrokerId, (TopicId, i32))],
) -> HashMap<BrokerId, (Logs, Logs)> {
    let mut requests = HashMap::<_, (Logs, Logs)>::new();
    let none = CutLog::default();
    let joins = Joins::after(&newest.cut);
    let request = |(id, index), may_join: bool| {
        let log = newest.cut.log(id, index).unwrap_or(&none);
        let mut resume = log.resume(log.complete_ms.unwrap_or(newest.confirmed_ms));
        resume.join = joins.of(id, index, log).filter(|_| may_join);
        if log.uses(&newest.lost) {
            resume.start_over();
        }
        (id, index, resume)
    };
    for topic in capture.image.topics().iter() {
        for (index, partition) in (0..).zip(topic.partitions()) {
            if let Some(leader) = partition.leader {
                requests
                    .entry(leader)
                    .or_default()
                    .0
                    .push(request((topic.id(), index), true));
            }
        }
    }
    for (holder, key) in tails {
        requests
            .entry(*holder)
            .or_default()
            .1
            .push(request(*key, false));
    }
    requests
}
