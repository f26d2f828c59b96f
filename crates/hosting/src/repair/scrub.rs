//! The work of reading the chains that this broker leads, to find damage before a replay does.
//!
//! With an interval, it reads the whole history in passes. Otherwise it reads each new object once.
//! A job checks one object. Missing and shortened ones show earlier, in the daily listing of `bucket_survey.rs`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_config::SCRUB_ONCE;
use strandline_partition::repair::{Allowance, Pass};
use strandline_partition::work::{Key, Kind, Need, Outcome, Room};
use strandline_tiering::{ChainObject, RemotePartition, SegmentEntry, TieringError};

use crate::host::Host;
use crate::partition::Partition;
use crate::repair::scrub_file::Saved;
use crate::suspicion;
use crate::work::scheduler::{Job, Scan, Work};

const SCAN_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after 8 MiB, which limits a broker's scrub to 32 MiB/s.
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_BYTES: f64 = (8 << 20) as f64;
/// New objects must be read as fast as they arrive, so that work has no pauses and no allowance.
const FIRST_READS: usize = 4;
const MONTH_MS: f64 = 30.0 * 86_400_000.0;

pub(crate) struct Scrub {
    host: Host,
    state: Arc<Mutex<State>>,
    /// The content of the file, once it was read.
    saved: Option<Arc<Saved>>,
    scanned_ms: i64,
    /// Whether the last scan has looked for new objects.
    reads_once: bool,
}

#[derive(Default)]
struct State {
    passes: BTreeMap<Key, Pass>,
    allowance: Allowance,
}

impl Scrub {
    pub(crate) fn new(host: &Host) -> Self {
        Self {
            host: host.clone(),
            state: Arc::default(),
            saved: None,
            reads_once: false,
            scanned_ms: host.clock.monotonic_ms(),
        }
    }

    /// Returns the partitions with new objects that are due.
    fn scan_new_objects(&self) -> Scan {
        let mut scan = Scan::default();
        let mut longest_wait_ms = 0;
        for partition in self.host.replicas.led() {
            scan.checked += 1;
            let remote = partition.chain().get();
            if let Some(waiting) = remote.and_then(|remote| remote.first_reads().watch()) {
                longest_wait_ms = longest_wait_ms.max(waiting.age_ms);
                scan.due
                    .extend(waiting.is_due.then(|| (partition, Need::default())));
            }
        }
        let suspected_damage = &self.host.replicas.broker_context().suspected_damage;
        *suspected_damage.scrubbed_ms.lock() = Some(self.host.clock.now_ms() - longest_wait_ms);
        scan
    }

    /// Reads the file at the first call. Later, writes it if its content has changed.
    async fn sync(&mut self) -> Option<()> {
        let host = &self.host;
        let suspected_damage = &self.host.replicas.broker_context().suspected_damage;
        let dir = host.log_dirs.online().next()?.path().to_owned();
        if self.saved.is_none() {
            let saved = host.io.run(move || Saved::read(&dir)).await.ok()?;
            self.state.lock().passes.clone_from(&saved.passes);
            for (key, object) in &saved.damaged {
                suspected_damage.add_object(*key, object, true, host.clock.monotonic_ms());
            }
            self.saved = Some(Arc::new(saved));
            return Some(());
        }
        let mut now = Saved {
            passes: self.state.lock().passes.clone(),
            damaged: Vec::new(),
        };
        for key in suspected_damage.keys() {
            suspected_damage.with(key, |damage| {
                now.damaged
                    .extend(damage.objects.keys().map(|object| (key, object.clone())))
            });
        }
        now.damaged.sort_unstable();
        if self.saved.as_deref() != Some(&now) {
            self.saved = Some(
                host.io
                    .run(move || now.write(&dir).map(|()| Arc::new(now)))
                    .await
                    .ok()?
                    .ok()?,
            );
        }
        Some(())
    }
}

impl Work for Scrub {
    const KIND: Kind = Kind::Scrub;
    const FAILURE: &'static str = "the scrub failed, will try again";

    fn room(&mut self) -> Room {
        match self.host.config.get().strandline.tier_scrub_interval_ms {
            SCRUB_ONCE => Room::of(FIRST_READS),
            _ => Room::of(usize::from(self.state.lock().allowance.is_ready())),
        }
    }

    fn interval(&self) -> Option<Duration> {
        Some(SCAN_INTERVAL)
    }

    async fn scan(&mut self) -> Scan {
        self.sync().await;
        let host = &self.host;
        let mut scan = Scan::default();
        let interval_ms = host.config.get().strandline.tier_scrub_interval_ms;
        let now_ms = host.clock.now_ms();
        let elapsed_ms = host.clock.monotonic_ms()
            - std::mem::replace(&mut self.scanned_ms, host.clock.monotonic_ms());
        if interval_ms == SCRUB_ONCE {
            self.reads_once = true;
            return self.scan_new_objects();
        }
        if std::mem::take(&mut self.reads_once) {
            let led = host.replicas.led().into_iter();
            let chains = led.filter_map(|partition| partition.chain().get());
            chains.for_each(|remote| remote.first_reads().stop());
        }
        let Some(tier) = host.replicas.tier().filter(|_| interval_ms > 0) else {
            *host
                .replicas
                .broker_context()
                .suspected_damage
                .scrubbed_ms
                .lock() = None;
            return scan;
        };
        let led = host.replicas.led().into_iter();
        let led: Vec<_> = led
            .filter_map(|partition| Some((partition.chain().get()?.size_in_bytes(), partition)))
            .collect();
        let mut state = self.state.lock();
        let mut bytes = 0;
        let mut oldest_ms = now_ms;
        let mut has_full = false;
        state
            .passes
            .retain(|key, _| host.replicas.is_assigned(*key));
        for (size, partition) in led.into_iter().filter(|entry| entry.0 > 0) {
            let first = Pass {
                began_ms: now_ms,
                full_ms: None,
                next: None,
            };
            let pass = state.passes.entry(partition.identity()).or_insert(first);
            bytes += size;
            scan.checked += 1;
            oldest_ms = oldest_ms.min(pass.full_ms.unwrap_or(pass.began_ms));
            has_full = has_full || pass.full_ms.is_some();
            if pass.advance(interval_ms, now_ms) {
                scan.due.push((partition, Need::default()));
            }
        }
        let storage = bytes as f64 * tier.prices().byte_month() * elapsed_ms as f64 / MONTH_MS;
        state
            .allowance
            .earn(tier.fees().values().map(|fees| fees.total).sum(), storage);
        *host
            .replicas
            .broker_context()
            .suspected_damage
            .scrubbed_ms
            .lock() = has_full.then_some(oldest_ms);
        scan
    }

    fn start(&mut self, Job { partition, .. }: Job) -> BoxFuture<'static, Outcome> {
        let state = Arc::clone(&self.state);
        Box::pin(async move {
            let config = &partition.broker_context.config;
            let interval_ms = config.get().strandline.tier_scrub_interval_ms;
            let Some(remote) = partition.chain().get().filter(|_| interval_ms != 0) else {
                return Outcome::SKIPPED;
            };
            let background = remote.compactor().background().clone();
            let of = Arc::clone(&partition);
            let work = async move {
                match interval_ms {
                    SCRUB_ONCE => check_new(&of, &remote).await,
                    _ => check_next(&of, &remote, &state).await,
                }
            };
            match background.run("scrub an object", work).await {
                Some(Ok(has_more)) => Outcome::Done { has_more },
                // Tiering reports an outage.
                _ => Outcome::failed("", false),
            }
        })
    }
}

/// Returns `true` if the pass can continue at once.
async fn check_next(
    partition: &Partition,
    remote: &RemotePartition,
    state: &Mutex<State>,
) -> Result<bool, TieringError> {
    let key = partition.identity();
    let view = remote.view();
    let change = |change: &dyn Fn(&mut Pass)| state.lock().passes.get_mut(&key).map(change);
    let Some(at) = state.lock().passes.get(&key).and_then(|pass| pass.next) else {
        return Ok(false);
    };
    let entry = match view.segment_for_offset(at).await {
        Err(error) if error.damaged_key().is_some() => {
            suspicion::suspect_object(partition, &error);
            let list = view
                .manifest()
                .sealed
                .iter()
                .find(|list| list.last_offset >= at);
            change(&|pass| pass.next = list.map(|list| list.last_offset + 1));
            return Ok(true);
        }
        entry => entry?,
    };
    let Some(entry) = entry else {
        let lists = view
            .manifest()
            .sealed
            .iter()
            .cloned()
            .map(ChainObject::List);
        if !state
            .lock()
            .allowance
            .spend(remote.scrubber().price_of_lists())
        {
            return Ok(true);
        }
        // The leader's memory may be the only intact copy of these.
        for object in lists.chain([ChainObject::Manifest(0..at)]) {
            check(partition, remote, &object, PAUSE).await?;
        }
        remote.producers().check().await?;
        change(&Pass::finish);
        return Ok(false);
    };
    let next = entry.next_offset();
    let bytes = entry.object_bytes;
    if let Some(price) = remote.scrubber().price_of_check(&entry) {
        if !state.lock().allowance.spend(price) {
            return Ok(true);
        }
        if check_segment(partition, remote, &entry, PAUSE).await? {
            partition
                .clock
                .sleep(PAUSE.mul_f64((bytes as f64 / PAUSE_BYTES).clamp(0.04, 1.0)))
                .await;
        }
    }
    change(&|pass| pass.next = Some(next));
    Ok(true)
}

/// Reads the oldest new object that is due. Returns `true` if another one is due.
pub async fn check_new(
    partition: &Partition,
    remote: &RemotePartition,
) -> Result<bool, TieringError> {
    let first_reads = remote.first_reads();
    let Some(entry) = first_reads.next().await? else {
        return Ok(false);
    };
    if remote.scrubber().price_of_check(&entry).is_some() {
        check_segment(partition, remote, &entry, Duration::ZERO).await?;
    }
    first_reads.finish(&entry);
    if first_reads.next().await?.is_some() {
        return Ok(true);
    }
    for object in first_reads.new_lists() {
        check(partition, remote, &object, Duration::ZERO).await?;
    }
    remote.producers().check_new().await?;
    Ok(false)
}

/// Returns `false` if the segment's storage class charges for a read.
async fn check_segment(
    partition: &Partition,
    remote: &RemotePartition,
    entry: &SegmentEntry,
    pause: Duration,
) -> Result<bool, TieringError> {
    if !remote.scrubber().is_free_to_read(entry).await? {
        return Ok(false);
    }
    check(
        partition,
        remote,
        &ChainObject::Segment(entry.clone()),
        pause,
    )
    .await?;
    let scrubbed_bytes = &partition.broker_context.suspected_damage.scrubbed_bytes;
    scrubbed_bytes.fetch_add(entry.object_bytes, Ordering::Relaxed);
    Ok(true)
}

async fn check(
    partition: &Partition,
    remote: &RemotePartition,
    object: &ChainObject,
    pause: Duration,
) -> Result<(), TieringError> {
    match remote.scrubber().check(object, pause).await {
        Err(error) if error.damaged_key().is_some() => suspicion::suspect_object(partition, &error),
        checked => checked?,
    }
    Ok(())
}
