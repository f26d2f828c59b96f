//! Finds the partitions whose indexes need a job, and runs the jobs on background threads. Rules: SE-20, SE-25.
//!
//! A light job only hashes a few new records, so it never waits for the history of another partition.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use strandline_config::TopicConfig;
use strandline_metadata::{INDEX_LEVEL, Metadata};
use strandline_partition::work::{Key, Kind, Need, Outcome, Room, Store};
use strandline_search::Indexer;
use strandline_tiering::TieringError;
use strandline_types::METADATA_VERSION;

use super::hashing::IndexError;
use super::job::{self, Backlog, IndexJob, OpenIndex};
use super::plan::Memory;
use super::state::{TermIndex, fields_of, fields_with};
use crate::host::Host;
use crate::led_partition::LedPartition;
use crate::partition::Partition;
use crate::partition::index_resources::IndexResources;
use crate::tier_state::lineage;
use crate::work::scheduler::{Job, Scan, Work};

/// A heavy job needs up to this much memory for its downloads and its new hashes.
const HEAVY_JOB_BYTES: u64 = 64 << 20;
const MAX_HEAVY_JOBS: u64 = 4;
const LIGHT_JOBS: usize = 4;

const HEAVY: Need = Need {
    rank: 0,
    is_heavy: true,
};

/// The work on a broker's search indexes. [`crate::work::schedule`] runs it.
#[derive(Debug)]
pub struct Indexes {
    host: Host,
    metadata: Metadata,
    resources: Arc<IndexResources>,
    /// The partitions that have a [`TermIndex`]. Their topics may have lost the setting.
    known: HashSet<Key>,
}

/// What a job needs of its lane.
struct Context {
    host: Host,
    resources: Arc<IndexResources>,
    memory: Memory,
    is_allowed: bool,
}

impl Indexes {
    /// Creates the lane. A broker has one.
    pub fn new(host: &Host, metadata: &Metadata, resources: IndexResources) -> Self {
        let shared = &host.replicas.broker_context().index_resources;
        Self {
            host: host.clone(),
            metadata: metadata.clone(),
            resources: Arc::clone(shared.get_or_init(|| Arc::new(resources))),
            known: HashSet::new(),
        }
    }

    fn memory(&self) -> Memory {
        Memory {
            limit_bytes: self.host.config.get().pool_sizes().recent_hash_bytes,
            used_bytes: self.resources.metrics.memory_bytes.get().unsigned_abs(),
            partitions: self.known.len(),
        }
    }

    /// Also returns the offsets that the index lacks.
    fn look_at(&mut self, partition: &Arc<Partition>) -> Option<(Option<Need>, i64)> {
        let led = LedPartition::of(partition)?;
        let config = partition.config();
        let remote = partition.chain().get();
        let Some(fields) = fields_of(partition, &config).filter(|_| config.remote_storage_enable)
        else {
            let has_runs = remote.is_some_and(|remote| !remote.runs().list().is_empty());
            if has_runs && config.remote_storage_enable {
                self.known.insert(partition.identity());
                return Some((Some(HEAVY), 0));
            }
            self.known.remove(&partition.identity());
            TermIndex::end(&led);
            return None;
        };
        self.known.insert(partition.identity());
        let term = TermIndex::begin(&led)?;
        let has_failed = partition.failure(Kind::Index).is_some();
        let index = remote.map(|remote| OpenIndex {
            partition: Arc::clone(partition),
            led,
            remote,
            term,
            fields,
            memory: self.memory(),
        });
        let Some(backlog) = index.and_then(|index| index.backlog()) else {
            let offsets = partition.log.offsets();
            return Some((
                Some(Need::default()),
                offsets.high_watermark - offsets.log_start,
            ));
        };
        let is_store_down = partition.broker_context.pressures().store == Store::Down;
        // Only a job can show that the failures are over.
        let need = need_of(&backlog, is_store_down).or(has_failed.then(Need::default));
        Some((need, backlog.lag_offsets))
    }
}

fn need_of(backlog: &Backlog, is_store_down: bool) -> Option<Need> {
    match backlog.is_lagging || backlog.needs_bucket() && !is_store_down {
        true => Some(HEAVY),
        false => backlog.has_new_records.then(Need::default),
    }
}

impl Work for Indexes {
    const KIND: Kind = Kind::Index;
    const FAILURE: &'static str =
        "the search index is paused, will try again: searches scan the records that it lacks";

    fn room(&mut self) -> Room {
        if self.known.is_empty() {
            return Room::of(0);
        }
        let is_backlogged = self
            .host
            .replicas
            .broker_context()
            .pressures()
            .is_backlogged;
        let most = if is_backlogged { 1 } else { MAX_HEAVY_JOBS };
        let heavy_jobs = (self.memory().limit_bytes / HEAVY_JOB_BYTES).clamp(1, most) as usize;
        Room {
            heavy_jobs,
            ..Room::of(heavy_jobs + LIGHT_JOBS)
        }
    }

    fn interval(&self) -> Option<Duration> {
        Some(self.host.scan_interval())
    }

    async fn scan(&mut self) -> Scan {
        let replicas = Arc::clone(&self.host.replicas);
        let has_setting = |config: &TopicConfig| !config.strandline_index.is_empty();
        let mut led = replicas.led_matching(has_setting);
        self.known.retain(|(id, index)| {
            let known = replicas.by_id(*id, *index).ok();
            led.extend(
                known
                    .clone()
                    .filter(|partition| !has_setting(&partition.config())),
            );
            known.is_some()
        });
        let mut scan = Scan {
            due: Vec::new(),
            checked: led.len(),
        };
        let mut lag_offsets = 0;
        let mut paused = 0;
        for partition in led {
            let Some((need, lag)) = self.look_at(&partition) else {
                continue;
            };
            lag_offsets += lag;
            paused += i64::from(
                partition.failure(Self::KIND).is_some() || partition.is_halted(Self::KIND),
            );
            scan.due.extend(need.map(|need| (partition, need)));
        }
        self.resources.metrics.lag_offsets.set(lag_offsets);
        self.resources.metrics.paused_partitions.set(paused);
        scan
    }

    /// A few new records wait for the next scan, or a busy partition would never be without a job.
    fn need(&mut self, partition: &Arc<Partition>) -> Option<Need> {
        let (need, _) = self.look_at(partition)?;
        need.filter(|need| need.is_heavy)
    }

    fn start(&mut self, job: Job) -> BoxFuture<'static, Outcome> {
        let context = Context {
            host: self.host.clone(),
            resources: Arc::clone(&self.resources),
            memory: self.memory(),
            is_allowed: self.metadata.image().features().level(METADATA_VERSION) >= INDEX_LEVEL,
        };
        let threads = self.resources.builders.clone();
        Box::pin(async move {
            let outcome = threads.run("index a partition", context.run(job)).await;
            outcome.unwrap_or_else(|| Outcome::failed("the job has panicked", true))
        })
    }
}

impl Context {
    async fn run(self, job: Job) -> Outcome {
        let Some(led) = LedPartition::of(&job.partition) else {
            return Outcome::SKIPPED;
        };
        let outcome = match self.step(&job, &led).await {
            Ok(()) => Outcome::Done { has_more: true },
            Err(_) if led.current_epoch().is_none() => Outcome::SKIPPED,
            Err(error) => outcome_of(error),
        };
        if let Some(term) = TermIndex::of(&led) {
            match &outcome {
                Outcome::Done { .. } => term.lock().failure = None,
                Outcome::Failed { why, .. } | Outcome::Violated(why) => {
                    term.lock().failure = Some(why.clone())
                }
                Outcome::Inconclusive { .. } => {}
            }
        }
        match outcome {
            // Tiering reports the state of the bucket and the chain.
            Outcome::Failed { is_permanent, .. } if self.is_tiering_failing(&job.partition) => {
                Outcome::failed("", is_permanent)
            }
            outcome => outcome,
        }
    }

    async fn step(&self, job: &Job, led: &LedPartition) -> Result<(), IndexError> {
        let partition = &job.partition;
        let config = partition.config();
        if !config.remote_storage_enable {
            return Err(IndexError::Changed);
        }
        if !self.is_allowed {
            return Err(IndexError::Level(INDEX_LEVEL));
        }
        let remote = partition.chain().open().await?;
        lineage::check(partition, &remote, led.epoch())?;
        let registry = self.resources.registry.get();
        let Some(fields) = fields_with(&config, registry.as_deref()) else {
            led.check_chain(&remote).await?;
            return job::prune(partition, led, &remote, None).await;
        };
        let index = OpenIndex {
            partition: Arc::clone(partition),
            led: led.clone(),
            remote,
            term: TermIndex::begin(led).ok_or(IndexError::Changed)?,
            fields,
            memory: self.memory,
        };
        let indexer = Indexer::new(&config.index_fields());
        let step = IndexJob::new(&index, &self.host, &self.resources, &indexer, registry);
        step.run(job.is_heavy).await
    }

    fn is_tiering_failing(&self, partition: &Partition) -> bool {
        partition.failure(Kind::Tiering).is_some()
            || partition.chain().is_locked()
            || partition.broker_context.pressures().store == Store::Down
    }
}

fn outcome_of(error: IndexError) -> Outcome {
    match error {
        IndexError::Changed
        | IndexError::Bucket(
            TieringError::SegmentsChanged
            | TieringError::LeadershipOver { .. }
            | TieringError::Cancelled,
        ) => Outcome::SKIPPED,
        IndexError::Bucket(TieringError::Invariant(violation)) => {
            Outcome::Violated(violation.to_string())
        }
        IndexError::Bucket(error) => Outcome::failed(&error, !error.is_retriable()),
        error => Outcome::failed(error, false),
    }
}
