//! Keeps one fetch running for each broker of the source, for the copies that this broker leads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use strandline_client::partitions::Route;
use strandline_hosting::Partition;
use strandline_metadata::{ChangeImport, ImportRecord, TopicImport};
use strandline_telemetry::MetricsRegistry;
use strandline_types::{BackoffOptions, TopicId};

use crate::backend::{Node, PartitionProgress, Progress};
use crate::copy::check::{self, SAMPLES};
use crate::copy::fetch::{Fetch, FetchState, MAX_FETCH_BYTES};
use crate::copy::missed_tombstones::Search;
use crate::copy::pace::Pace;
use crate::copy::partition::{PartitionCopy, Stage};
use crate::copy::producer_ids::ProducerIds;
use crate::copy::rules::{Check, Fault};
use crate::source::connections::Source;
use crate::source::topics::{self, INCOMPLETE, SourceTopics};

const TICK: Duration = Duration::from_millis(100);
/// The pauses between two requests for the source's metadata, while a partition waits.
const BACKOFF: BackoffOptions = BackoffOptions::doubling(TICK, Duration::from_secs(2));
/// How often the routes that cause no errors are compared with the metadata.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const MIN_FETCH_BYTES: u64 = 256 << 10;
/// All fetches together use this fraction of the broker's memory.
const MEMORY_DIVISOR: u64 = 64;
const PARALLEL_CHECKS: usize = 4;
/// A request for the comparisons waits this many ticks for them.
const CHECK_TICKS: usize = 10;

pub(crate) struct Copier {
    node: Node,
    copies: Mutex<BTreeMap<(TopicId, i32), Arc<PartitionCopy>>>,
    pace: Mutex<Pace>,
    bytes: Counter,
    lag: Gauge,
    pub(crate) lag_seconds: Gauge,
    stopped: Gauge,
}

impl Copier {
    pub(crate) fn new(node: &Node, registry: &MetricsRegistry) -> Self {
        Self {
            node: node.clone(),
            copies: Mutex::default(),
            pace: Mutex::default(),
            bytes: registry.register(
                "strandline_import_bytes_total",
                "Bytes of batches that this broker has fetched from the source of an import",
                Counter::default(),
            ),
            lag: registry.register(
                "strandline_import_lag_offsets",
                "Offsets that this broker's partitions lacked at their last fetch from the source",
                Gauge::default(),
            ),
            lag_seconds: registry.register(
                "strandline_import_lag_seconds",
                "Longest time since one of this broker's partitions last had all records of the source",
                Gauge::default(),
            ),
            stopped: registry.register(
                "strandline_import_stopped_partitions",
                "Partitions that this broker leads and whose import cannot continue",
                Gauge::default(),
            ),
        }
    }

    /// Copies until the future is dropped. Call [`Copier::clear`] afterwards. The lag counts at least from
    /// `incomplete_since_ms`.
    pub(crate) async fn run(&self, import: &ImportRecord, incomplete_since_ms: &AtomicI64) {
        let clock = &self.node.host.clock;
        let brokers = self.node.metadata.image().cluster().alive_ids().len();
        self.pace.lock().set_limit(
            import.bytes_per_second.div_ceil(brokers.max(1) as u64),
            clock.monotonic(),
        );
        // Fetches, slow fetches and comparisons must not wait for each other's connections.
        let sources = tokio::try_join!(
            Source::new(import, &self.node),
            Source::new(import, &self.node),
            Source::new(import, &self.node)
        );
        let maintenance = async {
            loop {
                self.follow_leadership(incomplete_since_ms.load(Ordering::Relaxed));
                if let Err(why) = &sources {
                    self.copies
                        .lock()
                        .values()
                        .for_each(|copy| copy.note(Err(why.clone().into())));
                }
                self.store_stops().await;
                clock.sleep(TICK).await;
            }
        };
        match &sources {
            Ok((source, for_slow, for_checks)) => drop(tokio::join!(
                maintenance,
                self.find_routes(source),
                self.fetch([source, for_slow]),
                self.compare(for_checks),
                Box::pin(self.find_missed(for_checks))
            )),
            Err(_) => maintenance.await,
        }
    }

    /// Starts the comparisons for a promotion of these topics, and returns why it must wait.
    pub(crate) async fn check(&self, topics: &[TopicId]) -> Vec<String> {
        let mut copies = Vec::from_iter(
            self.copies
                .lock()
                .iter()
                .filter(|entry| topics.contains(&entry.0.0))
                .map(|entry| Arc::clone(entry.1)),
        );
        copies.sort_by_cached_key(|copy| {
            (
                copy.state.lock().check == Check::NotAsked,
                strandline_env::random::<u32>(),
            )
        });
        let mut obstacles = Vec::from_iter(copies.iter().filter_map(|copy| {
            let why = copy.state.lock().recheck.obstacle()?;
            Some(format!("partition {}: {why}", copy.partition.id))
        }));
        // A partition may have stopped or moved here since the promotion's round.
        let running = BTreeSet::from_iter(copies.iter().map(|copy| copy.partition.identity()));
        let idle = self.led().into_iter().filter_map(|(partition, _)| {
            (topics.contains(&partition.identity().0) && !running.contains(&partition.identity()))
                .then(|| format!("partition {}: it is not being copied", partition.id))
        });
        obstacles.extend(idle);
        let mut samples = 0..SAMPLES;
        copies.retain(|copy| copy.is_compacted(&self.node) || samples.next().is_some());
        copies.retain(|copy| {
            let next = copy.next();
            let mut state = copy.state.lock();
            let has_grown = state.compared_end < next;
            state.check.ask(has_grown).is_some()
        });
        for _ in 0..CHECK_TICKS {
            if copies
                .iter()
                .any(|copy| matches!(copy.state.lock().check, Check::Asked(_)))
            {
                self.node.host.clock.sleep(TICK).await;
            }
        }
        let each = copies
            .iter()
            .filter_map(|copy| match &copy.state.lock().check {
                Check::Asked(why) | Check::Failed(why) => {
                    Some(format!("partition {}: {why}", copy.partition.id))
                }
                Check::NotAsked | Check::Passed => None,
            });
        each.chain(obstacles).collect()
    }

    async fn find_missed(&self, source: &Source) {
        let node = &self.node;
        let pace = &self.pace;
        let turn = tokio::sync::Mutex::new(());
        let search = Search {
            node,
            source,
            pace,
            turn,
        };
        loop {
            let due = Vec::from_iter(
                self.copies
                    .lock()
                    .values()
                    .filter_map(|copy| search.due(copy)),
            );
            futures::stream::iter(due)
                .for_each_concurrent(PARALLEL_CHECKS, |(copy, end)| search.step(copy, end))
                .await;
            node.host.clock.sleep(TICK).await;
        }
    }

    async fn compare(&self, source: &Source) {
        loop {
            let is_asked =
                |copy: &&Arc<PartitionCopy>| matches!(copy.state.lock().check, Check::Asked(_));
            let asked = Vec::from_iter(self.copies.lock().values().filter(is_asked).cloned());
            futures::stream::iter(asked)
                .for_each_concurrent(PARALLEL_CHECKS, |copy| check::run(&self.node, source, copy))
                .await;
            self.node.host.clock.sleep(TICK).await;
        }
    }

    pub(crate) fn clear(&self) {
        self.copies.lock().clear();
        self.lag.set(0);
        self.lag_seconds.set(0);
        self.stopped.set(0);
    }

    pub(crate) fn progress(&self, share: Option<u64>) -> Progress {
        let each = self.led().into_iter().map(|(partition, import)| {
            let key = partition.identity();
            let log = &partition.log;
            let copy = self
                .copies
                .lock()
                .get(&key)
                .filter(|copy| Some(copy.epoch) == partition.term_epoch())
                .cloned();
            let obstacle = copy
                .as_ref()
                .and_then(|copy| copy.obstacle())
                .map(str::to_owned);
            let state = copy.as_ref().map(|copy| copy.state.lock());
            let progress = PartitionProgress {
                offsets: log.log_start_offset()..log.high_watermark(),
                is_cold: log.log_start_offset() < log.local_log_start_offset(),
                verified_in: state
                    .as_ref()
                    .filter(|state| state.stage == Stage::Verified)
                    .and_then(|state| Some(state.route?.epoch)),
                waiting: state
                    .and_then(|state| {
                        state
                            .fault
                            .clone()
                            .map(|(Fault::Wait(why) | Fault::Stop(why))| why)
                            .or(state.stall.reason.clone())
                    })
                    .or(obstacle),
                open: log
                    .producers()
                    .imported_transactions()
                    .iter()
                    .map(|(id, producer)| {
                        (
                            ProducerIds::of(&import).theirs(*id),
                            producer.current_txn_first_offset,
                        )
                    })
                    .collect(),
            };
            (key, progress)
        });
        let partitions = each.collect();
        let now = self.node.host.clock.monotonic();
        let mut pace = self.pace.lock();
        let progress = Progress {
            source_acls: None,
            bytes_per_second: pace.rate(now),
            is_limited: pace.is_limited(now),
            partitions,
        };
        if let Some(share) = share {
            pace.set_limit(share, now);
        }
        progress
    }

    fn led(&self) -> Vec<(Arc<Partition>, Arc<TopicImport>)> {
        let image = self.node.metadata.image();
        let mut all = Vec::new();
        for (topic, import) in image
            .topics()
            .iter()
            .filter_map(|topic| Some((topic, topic.import()?)))
        {
            let own = (0..)
                .zip(topic.partitions())
                .filter(|entry| entry.1.leader == Some(self.node.id));
            all.extend(own.filter_map(|entry| {
                Some((
                    self.node.host.replicas.by_id(topic.id(), entry.0).ok()?,
                    Arc::clone(import),
                ))
            }));
        }
        all
    }

    fn follow_leadership(&self, incomplete_since_ms: i64) {
        let mut copies = self.copies.lock();
        let mut stopped = 0;
        let mut lag = 0_i64;
        let mut old = std::mem::take(&mut *copies);
        let now_ms = self.node.host.clock.now_ms();
        let mut caught_up_ms = now_ms.min(incomplete_since_ms);
        for (partition, import) in self.led().into_iter().filter(|led| !led.1.is_cancelled) {
            let key = partition.identity();
            if import.stops.contains_key(&key.1) {
                stopped += 1;
            } else if let Some(epoch) = partition.term_epoch() {
                let known = old
                    .remove(&key)
                    .filter(|copy| copy.epoch == epoch && Arc::ptr_eq(&copy.partition, &partition))
                    // A restart can follow the stop before this loop has seen it.
                    .filter(|copy| {
                        !copy.state.lock().has_stopped() || import.start(key.1) <= copy.next()
                    });
                let copy = known.unwrap_or_else(|| {
                    Arc::new(PartitionCopy::new(partition, epoch, &import, now_ms))
                });
                copy.raise_start(import.start(key.1));
                caught_up_ms = caught_up_ms.min(copy.caught_up_ms(now_ms));
                lag = lag.saturating_add(
                    copy.state
                        .lock()
                        .source_end
                        .saturating_sub(copy.next())
                        .max(0),
                );
                copies.insert(key, copy);
            }
        }
        self.stopped.set(stopped);
        self.lag.set(lag);
        self.lag_seconds.set((now_ms - caught_up_ms) / 1000);
    }

    /// The evidence for a stop can expire, so the next leader must not decide again.
    async fn store_stops(&self) {
        let mut stops = BTreeMap::<_, BTreeMap<_, _>>::new();
        for ((id, index), copy) in self
            .copies
            .lock()
            .iter()
            .filter(|entry| entry.1.partition.term_epoch() == Some(entry.1.epoch))
        {
            if let Some(Fault::Stop(why)) = &copy.state.lock().fault {
                stops
                    .entry((*id, copy.partition.id.topic.clone()))
                    .or_default()
                    .insert(*index, why.clone());
            }
        }
        for ((id, topic), reasons) in stops {
            // After a failure, the next tick tries again.
            if self
                .node
                .metadata
                .change_import(ChangeImport::Stop(id, reasons.clone()))
                .await
                .is_ok()
            {
                tracing::warn!(%topic, partitions = reasons.len(), reason = reasons.values().next(), "an import has stopped: see 'strandline import status'");
            }
        }
    }

    async fn find_routes(&self, source: &Source) {
        let clock = &self.node.host.clock;
        let mut step = 1;
        let mut checked = clock.instant();
        loop {
            let pause = BACKOFF.delay(step);
            clock.sleep(pause).await;
            let mut copies = Vec::from_iter(self.copies.lock().values().map(|copy| {
                let state = copy.state.lock();
                let is_lost = state.route.is_none() && !state.is_busy && !state.has_stopped();
                (Arc::clone(copy), is_lost)
            }));
            // The pause shrinks only gradually, because a route that was found may fail again at once.
            step = match copies.iter().any(|entry| entry.1) {
                true => step + u32::from(pause < BACKOFF.max),
                false => (step - 1).max(1),
            };
            // A leader that is cut off from its cluster causes no errors, so only its epoch reveals it.
            if clock.since(checked) > CHECK_INTERVAL {
                checked = clock.instant();
                source.router.refresh();
            } else {
                copies.retain(|entry| entry.1);
            }
            if copies.is_empty() {
                continue;
            }
            let mut names = Vec::from_iter(
                copies
                    .iter()
                    .map(|entry| entry.0.partition.id.topic.to_string()),
            );
            names.dedup();
            let found = source.metadata(Some(&names), false).await.map(topics::of);
            for (copy, is_lost) in copies {
                let route = self.route(&copy, &found);
                let mut state = copy.state.lock();
                match (route, state.route) {
                    (Ok(route), _) if is_lost => state.route = Some(route),
                    (Err(fault), _) if is_lost => state.fail(fault),
                    (Ok(new), Some(old)) if old.epoch < new.epoch => state.has_old_route = true,
                    _ => {}
                }
            }
        }
    }

    fn route(
        &self,
        copy: &PartitionCopy,
        found: &Result<SourceTopics, String>,
    ) -> Result<Route, Fault> {
        let all = found.as_ref().map_err(String::clone)?;
        let (topic, import) = all
            .get(copy.partition.id.topic.as_str())
            .zip(copy.import(&self.node))
            .ok_or(INCOMPLETE.to_owned())?;
        let topic = topic.as_ref().map_err(String::clone)?;
        if !import.source_id.is_zero() && !topic.id.is_zero() && topic.id != import.source_id {
            return Err(Fault::Stop(format!(
                "the topic was recreated at the source: its id is {} instead of {}",
                topic.id, import.source_id
            )));
        }
        Ok(*topic
            .leaders
            .get(copy.partition.id.partition as usize)
            .ok_or("the source lacks this partition".to_owned())?)
    }

    /// Each broker has a line for its slow partitions, and one for the others.
    async fn fetch(&self, sources: [&Source; 2]) {
        let mut running = FuturesUnordered::new();
        let mut busy = BTreeSet::new();
        let mut lines = BTreeMap::<_, FetchState>::new();
        loop {
            let mut idle = BTreeMap::<_, Vec<_>>::new();
            for copy in self.copies.lock().values() {
                let mut state = copy.state.lock();
                if state.has_old_route && !state.is_busy {
                    state.fail("its leader at the source has changed".to_owned().into());
                }
                if let Some(route) = state.route.filter(|route| {
                    !state.is_busy
                        && !busy.contains(&(route.broker, state.is_slow))
                        && copy.obstacle().is_none()
                }) {
                    state.is_busy = true;
                    idle.entry((route.broker, state.is_slow))
                        .or_default()
                        .push((Arc::clone(copy), route));
                }
            }
            busy.extend(idle.keys().copied());
            for (key @ (broker, is_slow), copies) in idle {
                let max_bytes = self.node.host.config.get().strandline.memory_bytes
                    / MEMORY_DIVISOR
                    / busy.len() as u64;
                let fetch = Fetch {
                    node: &self.node,
                    pace: &self.pace,
                    bytes: &self.bytes,
                    max_bytes: max_bytes.clamp(MIN_FETCH_BYTES, MAX_FETCH_BYTES),
                    source: sources[usize::from(is_slow)],
                    broker,
                    is_slow,
                    copies,
                };
                let mut line = lines.remove(&key).unwrap_or_default();
                running.push(async move {
                    fetch.run(&mut line).await;
                    fetch
                        .copies
                        .iter()
                        .for_each(|routed| routed.0.state.lock().is_busy = false);
                    (key, line)
                });
            }
            tokio::select! {
                Some((key, line)) = running.next() => {
                    busy.remove(&key);
                    lines.insert(key, line);
                }
                () = self.node.host.clock.sleep(TICK) => {}
            }
        }
    }
}
