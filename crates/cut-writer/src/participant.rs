//! A broker's part in a cut: it captures the partitions that it leads, and uploads their records.
//!
//! **Cancellation**: a hold and an attempt expire by themselves, in case the cut coordinator dies.

mod busy;
pub(crate) mod captured;
mod error;
mod kept_logs;
mod source;
pub(crate) mod tail;
mod write;

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_calls::Refusal;
use strandline_calls::history::TakenCut;
use strandline_cut::{CutError, CutStore, KeptCuts, Packer, Resume};
use strandline_env::{Background, Parallelism, Task};
use strandline_hosting::{CommitHold, Host, LedPartition, health};
use strandline_telemetry::MetricsRegistry;
use strandline_types::{
    CONSUMER_OFFSETS_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC, TopicId,
    is_internal_topic,
};
use tokio::sync::{Notify, oneshot};

use crate::messages::{self, Reply, Request, Response, Step};
use crate::metrics::CutMetrics;
use crate::participant::captured::Captured;

/// How long a cut may delay transactions: usually, and if a broker is known to be slow.
pub(super) const USUAL_HOLD: Duration = Duration::from_secs(1);
pub(super) const MAX_HOLD: Duration = Duration::from_secs(16);
/// The longest time that an unhealthy broker may take for its uploads.
const UNHEALTHY_WRITE: Duration = Duration::from_secs(3);
/// The longest time that a cut may take, and delay compaction.
pub(super) const MAX_ATTEMPT: Duration = Duration::from_secs(6 * 3600);

/// Serves the cut coordinator's requests.
#[derive(Debug)]
pub struct Participant {
    pub(super) host: Host,
    /// `None` without a cold tier.
    pub(super) cut_store: Option<CutStore>,
    pub(super) background: Background,
    pub(super) metrics: CutMetrics,
    /// The monotonic time of the last cut that this broker took part in, or of its start.
    last_cut_ms: AtomicI64,
    attempt: Mutex<Option<Attempt>>,
    /// The partitions whose updates the last cut of this broker has refused.
    pub refused: AtomicUsize,
    /// The commands that wait for the next cut.
    pub(super) urgent_work: Mutex<Vec<oneshot::Sender<Result<TakenCut, Refusal>>>>,
    pub(super) demanded: Notify,
}

#[derive(Debug, Default)]
struct Attempt {
    id: u64,
    /// `None` before the hold and after it.
    holds: Option<Vec<CommitHold>>,
    captured: Arc<HashMap<(TopicId, i32), Captured>>,
    /// The partitions that `Write` has saved completely. `None` if that step was not needed.
    saved: Option<HashSet<(TopicId, i32)>>,
    timers: Vec<Task<()>>,
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.timers.iter().for_each(Task::abort);
    }
}

impl Participant {
    /// Creates the participant. It sends no request until a cut begins.
    pub fn new(host: &Host, cluster_id: &str, registry: &MetricsRegistry) -> Arc<Self> {
        let bucket = host.replicas.tier().map(|tier| Arc::clone(tier.bucket()));
        let memory_bytes = host.config.get().strandline.upload_memory_bytes;
        Arc::new(Self {
            host: host.clone(),
            cut_store: bucket
                .map(|bucket| CutStore::new(bucket, cluster_id).with_memory(memory_bytes)),
            background: Background::threads("cut"),
            metrics: CutMetrics::register(registry, &host.clock),
            last_cut_ms: AtomicI64::new(host.clock.monotonic_ms()),
            attempt: Mutex::default(),
            refused: AtomicUsize::new(0),
            urgent_work: Mutex::default(),
            demanded: Notify::new(),
        })
    }

    /// Returns the stored cuts, or `None` without a cold tier.
    pub fn cut_store(&self) -> Option<&CutStore> {
        self.cut_store.as_ref()
    }

    /// Makes the cut coordinator, which must be this broker, begin a cut now. Returns its result.
    pub async fn demand_cut(&self) -> Result<TakenCut, Refusal> {
        if self.cut_store.is_none() || self.host.config.get().strandline.recovery_interval_ms == 0 {
            let why = "the cluster takes no cuts: it needs remote.log.storage.system.enable=true and strandline.recovery.interval.ms above 0";
            return Err(Refusal::Invalid(why.to_owned()));
        }
        let (sender, result) = oneshot::channel();
        self.urgent_work.lock().push(sender);
        self.demanded.notify_one();
        let why = "the cut coordinator has changed, or cannot use the bucket";
        result
            .await
            .unwrap_or_else(|_| Err(Refusal::Unavailable(why.to_owned())))
    }

    /// Updates the metric of the kept cuts.
    pub async fn count_kept_cuts(&self) -> Result<(), CutError> {
        if let Some(cut_store) = &self.cut_store {
            self.metrics
                .kept_cuts
                .set(KeptCuts(cut_store).numbers().await?.len() as i64);
        }
        Ok(())
    }

    /// Returns the time since the last successful attempt, in ms.
    pub(super) fn since_last_cut_ms(&self) -> i64 {
        self.host.clock.monotonic_ms() - self.last_cut_ms.load(Ordering::Relaxed)
    }

    /// Executes a step.
    pub async fn handle(
        self: &Arc<Self>,
        Request {
            attempt: id,
            step,
            hold_ms,
            is_partial,
        }: Request,
    ) -> Response {
        match step {
            Step::Begin => self.begin(id),
            Step::Hold if is_partial => {
                self.with(id, |attempt| attempt.holds = Some(Vec::new()))?
            }
            Step::Offsets if is_partial => {}
            Step::Records if is_partial => self.capture_without_transactions(id)?,
            Step::Hold => self.hold(
                id,
                hold_ms
                    .map_or(USUAL_HOLD, Duration::from_millis)
                    .min(MAX_HOLD),
            )?,
            Step::Offsets => self.capture(id, |topic| {
                matches!(topic, CONSUMER_OFFSETS_TOPIC | SHARE_GROUP_STATE_TOPIC)
            })?,
            Step::Records => self.capture(id, |topic| !is_internal_topic(topic))?,
            Step::Release => return self.release(id),
            Step::Tails { offset, partitions } => {
                return tokio::select! {
                    response = kept_logs::report_ends(&self.host, offset, partitions) => response,
                    why = self.stuck() => Err(why),
                };
            }
            Step::Covered(topics) => kept_logs::release(&self.host, topics).await,
            Step::Write { cut, logs, tails } => {
                return tokio::select! {
                    response = self.write(id, cut, logs, tails) => response,
                    why = self.stuck() => Err(why),
                };
            }
            Step::End { recovery_point_ms } => self.end(id, recovery_point_ms),
        }
        Ok(Reply::default())
    }

    /// Waits until an upload may never end, because it would delay the cut for all brokers.
    async fn stuck(&self) -> String {
        self.host.clock.sleep(UNHEALTHY_WRITE).await;
        health::until_stuck(&self.host).await;
        "the broker is unhealthy".to_owned()
    }

    fn with<T>(&self, id: u64, step: impl FnOnce(&mut Attempt) -> T) -> Result<T, String> {
        let mut attempt = self.attempt.lock();
        let current = attempt.as_mut().filter(|attempt| attempt.id == id);
        let error = || "another attempt has replaced this one".to_owned();
        current.map(step).ok_or_else(error)
    }

    fn after(
        self: &Arc<Self>,
        delay: Duration,
        action: impl FnOnce(&Self) + Send + 'static,
    ) -> Task<()> {
        let this = Arc::downgrade(self);
        let sleep = self.host.clock.sleep(delay);
        strandline_env::spawn("expire a cut", async move {
            sleep.await;
            if let Some(this) = Weak::upgrade(&this) {
                action(&this);
            }
        })
    }

    fn begin(self: &Arc<Self>, id: u64) {
        let mut attempt = Attempt::default();
        attempt.id = id;
        attempt
            .timers
            .push(self.after(MAX_ATTEMPT, move |this| this.end(id, None)));
        let replaced = self.attempt.lock().replace(attempt);
        drop(replaced);
    }

    fn hold(self: &Arc<Self>, id: u64, limit: Duration) -> Result<(), String> {
        let led = self.led(|topic| topic == TRANSACTION_STATE_TOPIC);
        self.with(id, |attempt| {
            attempt.holds = Some(
                led.iter()
                    .map(|partition| partition.hold_commits())
                    .collect(),
            );
            let expire = move |this: &Self| {
                drop(this.with(id, |attempt| {
                    attempt.holds.take_if(|holds| !holds.is_empty())
                }))
            };
            attempt.timers.push(self.after(limit, expire));
            let captured = led
                .into_iter()
                .filter_map(|partition| Captured::take(partition, &self.host));
            attempt.add(captured.collect());
        })
    }

    fn capture(&self, id: u64, is_wanted: impl Fn(&str) -> bool) -> Result<(), String> {
        let wanted = self.led(is_wanted).into_iter();
        let captured = wanted
            .filter_map(|partition| Captured::take(partition, &self.host))
            .collect();
        self.with(id, |attempt| attempt.add(captured))
    }

    fn capture_without_transactions(&self, id: u64) -> Result<(), String> {
        let led = self.led(|topic| !is_internal_topic(topic)).into_iter();
        // The check follows the capture, so that it sees each transaction below the captured offsets.
        let captured = led.filter_map(|partition| Captured::take(partition, &self.host));
        let captured = captured
            .filter(|captured| !captured.has_transactions())
            .collect();
        self.with(id, |attempt| attempt.add(captured))
    }

    fn led(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<LedPartition> {
        let led = self.host.replicas.led();
        let wanted = led
            .iter()
            .filter(|partition| is_wanted(partition.id.topic.as_str()));
        wanted.filter_map(LedPartition::of).collect()
    }

    fn release(&self, id: u64) -> Response {
        let (holds, captured) = self.with(id, |attempt| {
            (attempt.holds.take(), Arc::clone(&attempt.captured))
        })?;
        drop(holds.ok_or("the hold on the transactions has expired")?);
        let with_untiered = self.host.config.get().strandline.recovery_untiered_enable;
        let mut reply = Reply {
            has_tails: !self.host.replicas.tails.is_empty(),
            ..Reply::default()
        };
        for ((topic_id, index), capture) in captured.iter() {
            let leadership = messages::leadership(*topic_id, *index, capture.partition.epoch());
            let content = capture.content(with_untiered) as i64;
            let numbers = [
                capture.offsets.start,
                capture.offsets.end,
                capture.partition.tiered_end(),
                content,
                capture.erasure.map_or(-1, i64::from),
            ];
            reply.leaderships = reply.leaderships.wrapping_add(leadership);
            reply.state = reply.state.wrapping_add(messages::mix(leadership, numbers));
        }
        Ok(reply)
    }

    async fn write(
        &self,
        id: u64,
        cut: u64,
        logs: Vec<(TopicId, i32, Resume)>,
        tails: Vec<(TopicId, i32, Resume)>,
    ) -> Response {
        self.with(id, |attempt| attempt.saved = Some(HashSet::new()))?;
        let is_locked = self
            .host
            .replicas
            .tier()
            .is_none_or(|tier| tier.is_locked());
        let cut_store = self.cut_store.as_ref().filter(|_| !is_locked);
        let cut_store = cut_store.ok_or("the broker cannot use the bucket")?;
        let captured = self.with(id, |attempt| Arc::clone(&attempt.captured))?;
        let lanes = Parallelism::get().cut_lanes;
        let memory_bytes = self.host.config.get().strandline.upload_memory_bytes / lanes as u64;
        let cut_store = cut_store.clone().with_memory(memory_bytes);
        let packers = (0..lanes)
            .map(|_| Packer::new(&cut_store, cut, &self.background))
            .collect();
        let logs = logs
            .into_iter()
            .filter_map(|(id, index, resume)| Some((captured.get(&(id, index))?, resume)));
        let written = write::save_all(&self.host, logs.collect(), tails, packers).await;
        let reply = written.map_err(|error| error.to_string())?;
        self.metrics
            .bytes
            .inc_by(reply.objects.iter().map(|object| object.bytes).sum());
        let complete = reply
            .updates
            .iter()
            .filter(|update| update.2.log.stale_since_ms.is_none());
        let saved = complete.map(|(id, index, _)| (*id, *index)).collect();
        self.with(id, |attempt| attempt.saved = Some(saved))?;
        Ok(reply)
    }

    /// Returns the time of the newest cut that has all partitions, or of this broker's start if it knows none.
    pub fn cut_ms(&self) -> i64 {
        self.metrics.recovery_point_ms()
    }

    /// Like [`Self::cut_ms`], but returns `None` until this broker has taken part in such a cut.
    pub fn recovery_point_ms(&self) -> Option<i64> {
        Some(self.cut_ms()).filter(|point_ms| *point_ms != self.metrics.started_ms)
    }

    /// Returns the number of kept cuts. Only the coordinator counts them.
    pub fn kept_cuts(&self) -> i64 {
        self.metrics.kept_cuts.get()
    }

    fn end(&self, id: u64, recovery_point_ms: Option<i64>) {
        let attempt = self.attempt.lock().take_if(|attempt| attempt.id == id);
        let Some((attempt, recovery_point_ms)) = attempt.zip(recovery_point_ms) else {
            return;
        };
        for (key, captured) in attempt.captured.iter() {
            captured.note_cut(
                attempt
                    .saved
                    .as_ref()
                    .is_none_or(|saved| saved.contains(key)),
                &self.host,
            );
        }
        self.host.expect_cut();
        self.last_cut_ms
            .store(self.host.clock.monotonic_ms(), Ordering::Relaxed);
        // 0 means that no cut has ever had a partition. The age then keeps growing.
        if recovery_point_ms > 0 {
            self.metrics
                .recovery_point_ms
                .store(recovery_point_ms, Ordering::Relaxed);
        }
    }
}

impl Attempt {
    fn add(&mut self, captured: Vec<Captured>) {
        let keyed = captured
            .into_iter()
            .map(|capture| (capture.partition.identity(), capture));
        Arc::make_mut(&mut self.captured).extend(keyed);
    }
}
