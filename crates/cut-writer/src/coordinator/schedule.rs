//! Decides when this broker takes a cut and writes a heartbeat, and notices a rebuild of the cluster.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_calls::Refusal;
use strandline_calls::history::TakenCut;
use strandline_cut::CutStore;
use strandline_env::BackoffOptions;
use strandline_metadata::{BucketRecord, Image, Metadata};
use strandline_tiering::{BucketIdentity, RemoteTier};

use crate::bucket_id;
use crate::coordinator::capture::Brokers;
use crate::coordinator::commit::{Coordinator, CutFailure, Newest};
use crate::coordinator::heartbeats::{beat, interval};
use crate::coordinator::next_cut;
use crate::coordinator::sweeper::Sweeper;
use crate::coordinator::upkeep::Upkeep;
use crate::messages::Peers;
use crate::participant::Participant;

/// The loop reads its interval at least this often.
const MAX_SLEEP: Duration = Duration::from_secs(30);
/// The delay after a failed attempt. It doubles up to the interval, because attempts can upload much.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Deletions cause at most one cut in this time.
const DELETION_DELAY: Duration = Duration::from_secs(5);
/// The other brokers write heartbeats too if a cut is this late.
const LATE_MS: i64 = 1000;
/// A broker warns when the recovery point is older than this, and than two intervals.
const WARN_AFTER_MS: i64 = 600_000;

/// Returns `true` if a rebuild has replaced the bucket id `known` with `found`.
pub async fn was_rebuilt(
    cut_store: &CutStore,
    known: &BucketRecord,
    found: &BucketIdentity,
) -> bool {
    found.id != known.id
        && !found.is_damaged_form_of(known.id)
        && found.originals.is_empty()
        && cut_store
            .numbers()
            .await
            .is_ok_and(|numbers| !numbers.is_empty())
}

/// Takes cuts while this broker is the cut coordinator. Returns only if the cluster was rebuilt elsewhere.
pub async fn run(own: &Arc<Participant>, metadata: &Metadata, peers: impl Peers + 'static) {
    let Some(tier) = own.host.replicas.tier() else {
        return std::future::pending().await;
    };
    let Some(cut_store) = &own.cut_store else {
        return std::future::pending().await;
    };
    let brokers = Brokers::new(own, metadata, peers);
    let mut schedule = Schedule {
        brokers: &brokers,
        tier,
        cut_store,
        newest: None,
        sweeper: Sweeper::default(),
        upkeep: Upkeep::default(),
        saved: None,
        has_cuts: None,
    };
    let clock = &own.host.clock;
    let mut began = clock.instant();
    let mut failures = 0_u32;
    let mut deletions = 0;
    loop {
        let longest = interval(&own.host.config.get());
        let delay = match failures {
            0 => longest,
            _ => BackoffOptions::doubling(RETRY_DELAY, longest).delay(failures),
        };
        let remaining = delay.saturating_sub(clock.since(began));
        // A long interval may be shortened in the meantime.
        let woken = clock.timeout(remaining.min(MAX_SLEEP), async {
            tokio::select! {
                () = own.demanded.notified() => {}
                // A disk does not shorten the delay after a failure.
                () = own.host.until_cut_is_needed(), if failures == 0 => {}
                () = until_deletion(&brokers, deletions, began), if failures == 0 => {}
            }
        });
        if woken.await.is_err() && remaining > MAX_SLEEP {
            continue;
        }
        began = clock.instant();
        deletions = metadata.image().undo().deletions();
        let urgent_work = std::mem::take(&mut *own.urgent_work.lock());
        schedule.saved = None;
        let tick = schedule.tick().await;
        for demand in urgent_work {
            if let Some(result) = schedule.taken_cut() {
                let _ = demand.send(result);
            }
        }
        match tick {
            Tick::Done => failures = 0,
            Tick::Failed => {
                began = clock.instant();
                failures = failures.saturating_add(1);
            }
            Tick::Rebuilt => return,
        }
    }
}

/// Waits until the cut coordinator should take the last records of a deleted topic, which frees the disks.
async fn until_deletion(brokers: &Brokers, known: u64, last_cut: Instant) {
    let mut images = brokers.metadata.subscribe();
    let clock = &brokers.own.host.clock;
    let is_due = |image: &Arc<Image>| {
        image.undo().deletions() != known
            && image.cluster().cut_coordinator() == Some(brokers.node_id)
    };
    if images.wait_for(is_due).await.is_err() {
        return std::future::pending().await;
    }
    clock
        .sleep(DELETION_DELAY.saturating_sub(clock.since(last_cut)))
        .await;
}

enum Tick {
    Done,
    Failed,
    Rebuilt,
}

struct Schedule<'a> {
    brokers: &'a Brokers,
    tier: &'a RemoteTier,
    cut_store: &'a CutStore,
    newest: Option<Newest>,
    sweeper: Sweeper,
    upkeep: Upkeep,
    /// The result of the current tick's attempt, if it has made one.
    saved: Option<Result<(), String>>,
    /// `None` until it is known. Stored cuts need heartbeats even after new ones were disabled.
    has_cuts: Option<bool>,
}

impl Schedule<'_> {
    async fn tick(&mut self) -> Tick {
        let host = &self.brokers.own.host;
        let image = self.brokers.metadata.image();
        let is_enabled = host.config.get().strandline.recovery_interval_ms > 0;
        if !is_enabled {
            host.expect_cut();
        }
        let Some(known) = image.bucket().filter(|_| !self.tier.is_locked()) else {
            self.sweeper.stop();
            return Tick::Done;
        };
        self.upkeep.run_if_due(host, self.tier, &image).await;
        // Only its heartbeat keeps a running copy from being deleted.
        if is_enabled || self.upkeep.is_copy() {
            self.has_cuts = Some(true);
        } else if self.has_cuts.is_none() {
            self.has_cuts = self
                .cut_store
                .numbers()
                .await
                .ok()
                .map(|numbers| !numbers.is_empty());
        }
        if self.has_cuts != Some(true) {
            return Tick::Done;
        }
        let url = host.config.get().store_url.clone();
        let identity = match bucket_id::find_identity(self.tier, &image, &url).await {
            Ok(Some(found)) if found.id == known.id => found,
            Ok(Some(found)) if was_rebuilt(self.cut_store, known, &found).await => {
                return Tick::Rebuilt;
            }
            Ok(_) => {
                self.sweeper.stop();
                let key = self.tier.identity_key();
                let id = known.id;
                let why =
                    format!("the bucket's id is missing or wrong: '{key}' should start with {id}");
                return self.failed(&why, Tick::Done);
            }
            Err(error) => return self.failed(&error, Tick::Done),
        };
        if image.cluster().cut_coordinator() != Some(self.brokers.node_id) {
            self.newest = None;
            self.sweeper.stop();
            self.brokers.own.metrics.kept_cuts.set(0);
            // The cut coordinator may be the only broker that cannot reach the store.
            let due_ms = interval(&host.config.get()).as_millis() as i64 + LATE_MS;
            if self.brokers.own.since_last_cut_ms() > due_ms {
                beat(self.brokers, self.cut_store, None).await;
            }
            return Tick::Done;
        }
        let result = match is_enabled {
            true => self.take_cut(&identity).await,
            false => Ok(()),
        };
        self.saved = is_enabled.then(|| result.as_ref().copied().map_err(ToString::to_string));
        // A rebuild that was interrupted must not be kept from its second attempt by a cluster that it has fenced.
        if matches!(result, Err(CutFailure::TakenOver)) {
            self.sweeper.stop();
        } else {
            beat(self.brokers, self.cut_store, self.newest.as_ref()).await;
        }
        let Err(error) = result else {
            return Tick::Done;
        };
        self.brokers.own.metrics.failures.inc();
        self.failed(&error, Tick::Failed)
    }

    async fn take_cut(&mut self, identity: &BucketIdentity) -> Result<(), CutFailure> {
        let brokers = self.brokers;
        let cut_store = self.cut_store;
        let config = brokers.own.host.config.get();
        let clock = &brokers.own.host.clock;
        // An older cut with all partitions is better than a newer one without some, for a while.
        let may_be_incomplete = brokers.own.since_last_cut_ms() > config.cut_timeout_ms();
        let coordinator = Coordinator {
            brokers,
            cut_store,
            identity,
        };
        let keep_beating = async {
            loop {
                clock.sleep(interval(&config)).await;
                beat(brokers, cut_store, None).await;
            }
        };
        let take_cut = async {
            if let Some(newest) = &mut self.newest {
                self.sweeper.collect(newest);
            }
            coordinator
                .take_cut(&mut self.newest, may_be_incomplete)
                .await?;
            if let Some(newest) = &mut self.newest {
                self.sweeper.start_if_due(brokers, cut_store, newest);
            }
            Ok(())
        };
        tokio::select! {
            result = take_cut => result,
            never = keep_beating => never,
        }
    }

    fn taken_cut(&self) -> Option<Result<TakenCut, Refusal>> {
        if let Err(why) = self.saved.clone()? {
            return Some(Err(Refusal::Unavailable(why)));
        }
        let Newest {
            cut, confirmed_ms, ..
        } = self.newest.as_ref()?;
        Some(Ok(TakenCut {
            number: cut.number,
            recovery_point_ms: *confirmed_ms,
            unexported: next_cut::unexported(cut, &self.brokers.metadata.image()),
        }))
    }

    fn age_ms(&self) -> i64 {
        let own = &self.brokers.own;
        own.host.clock.now_ms() - own.metrics.recovery_point_ms()
    }

    fn failed(&self, error: &dyn std::fmt::Display, next: Tick) -> Tick {
        let host = &self.brokers.own.host;
        let age_ms = self.age_ms();
        let config = host.config.get();
        let is_late = config.strandline.recovery_interval_ms > 0
            && age_ms > WARN_AFTER_MS.max(config.cut_timeout_ms());
        if is_late {
            tracing::warn!(%error, age_ms, "cannot take a cut: a rebuild from the bucket would restore an old state");
        } else {
            tracing::debug!(%error, "cannot take a cut, will try again");
        }
        next
    }
}
