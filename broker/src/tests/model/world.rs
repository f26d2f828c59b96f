//! An in-process broker with a manual clock, which tests can start, stop and kill.
//!
//! To simulate `kill -9`, the next broker starts from a copy of the running broker's files. All
//! runs share the same bucket.

use std::collections::HashMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::history::rewinds::AllCoordinators;
use bytes::Bytes;
use strandline_config::testing::broker_config;
use strandline_cut::Cut;
use strandline_cut_writer::testing::take_cut;
use strandline_env::{Clock, ManualClock, Shutdown, Tasks};
use strandline_hosting::{Obstacle, Partition, restore_task};
use strandline_records::BatchHeader;
use strandline_security::TlsContexts;
use strandline_telemetry::MetricsRegistry;
use strandline_transaction_coordinator::TransactionState;
use strandline_types::{TRANSACTION_STATE_TOPIC, TopicId};
use strandline_wire::{Decodable, HeaderVersion, Request};

use crate::broker::Broker;
use crate::server::{self, Sockets};
use crate::tests::calls::call;
use crate::tests::model::client::{Deadline, transactional_id};
use crate::tests::model::plan::{Setup, TOPICS};

/// Start time of every history, in ms since the Unix epoch.
const BEGIN_MS: i64 = 1_700_000_000_000;

const SETTINGS: [&str; 7] = [
    "strandline.http.listener=",
    "listeners=PLAINTEXT://127.0.0.1:0",
    "transaction.state.log.num.partitions=1",
    "offsets.topic.num.partitions=1",
    "log.retention.check.interval.ms=1",
    "strandline.tier.sweep.interval.ms=0",
    "strandline.cache.disk.bytes=0",
];

/// A running broker with its files and its clock.
pub(super) struct World {
    setup: Setup,
    root: tempfile::TempDir,
    /// Which copy of the files the broker runs on.
    run_number: u32,
    clock: Clock,
    manual_clock: ManualClock,
    shutdown: Shutdown,
    broker: Option<Arc<Broker>>,
    /// Whether the next start has a cold tier.
    pub(super) has_tier: bool,
    /// More lines for the settings file of the next start.
    pub(super) file: Vec<&'static str>,
}

impl World {
    pub(super) async fn new(setup: Setup) -> Self {
        let (clock, manual_clock) = Clock::manual_with_real_waits(BEGIN_MS);
        let mut world = Self {
            setup,
            root: tempfile::tempdir().unwrap(),
            run_number: 0,
            clock,
            manual_clock,
            shutdown: Shutdown::new(),
            broker: None,
            has_tier: true,
            file: Vec::new(),
        };
        world.start().await;
        world
    }

    /// Starts a broker with unlimited retention and waits until it coordinates `group`.
    pub(super) async fn coordinating(group: &str) -> Self {
        let world = Self::new(Setup {
            segment_bytes: 1 << 20,
            retention_ms: -1,
            retention_bytes: -1,
            local_retention_bytes: -1,
        })
        .await;
        world.wait_for_group_coordinator(group).await;
        world
    }

    fn data_dir(&self) -> PathBuf {
        self.root.path().join(format!("life-{}", self.run_number))
    }

    pub(super) fn store_url(&self) -> String {
        format!("file://{}", self.root.path().join("bucket").display())
    }

    /// Returns the settings of the next start.
    pub(super) fn settings(&self) -> Vec<String> {
        let own = [
            format!("strandline.data.dir={}", self.data_dir().display()),
            format!("strandline.store.url={}", self.store_url()),
            format!("remote.log.storage.system.enable={}", self.has_tier),
        ];
        let fixed = SETTINGS.iter().chain(&self.file).map(ToString::to_string);
        fixed.chain(own).collect()
    }

    pub(super) async fn start(&mut self) {
        self.shutdown = Shutdown::new();
        let config = broker_config(self.settings()).unwrap();
        let registry = MetricsRegistry::new();
        let clock = self.clock.clone();
        let sockets = Sockets {
            clients: &[],
            controller: None,
            tls: Arc::new(TlsContexts::new(&registry, Clock::system())),
        };
        let broker = server::open(
            config,
            sockets,
            &registry,
            &crate::observability::health::Health::default(),
            clock,
            Tasks::new(),
            &self.shutdown,
        )
        .await;
        self.broker = Some(broker.unwrap());
        self.shrink_segments();
    }

    /// Sets the segment size directly, because clients cannot configure such small segments.
    pub(super) fn shrink_segments(&self) {
        for topic in TOPICS {
            if let Ok(partition) = self.broker().replicas.by_name(topic, 0) {
                let mut config = partition.log.config();
                config.segment_bytes = self.setup.segment_bytes;
                config.index_interval_bytes = 200;
                partition.log.update_config(config);
            }
        }
    }

    /// Shuts the broker down cleanly, as on SIGTERM.
    pub(super) async fn stop(&mut self) {
        self.shutdown.cancel();
        let broker = self.broker.take().unwrap();
        server::close(&broker).await;
        unload_coordinators(&broker);
    }

    /// Restarts the broker after a clean shutdown.
    pub(super) async fn restart(&mut self) {
        self.restart_with(pass_as_original).await;
        self.restore().await;
    }

    /// Stops the broker without a trace of a clean stop in the bucket.
    async fn stop_unnoticed(&mut self) {
        if let Some(tier) = self.broker().replicas.tier() {
            tier.set_locked(true);
        }
        self.stop().await;
    }

    /// Simulates `kill -9` without waiting for pending work, and restarts.
    pub(super) async fn kill(&mut self) {
        let from = self.switch_data_dir();
        // The copy is not atomic, so copy the transaction state first. Any transaction that is
        // complete in the copy then has all its markers there too.
        let states = PathBuf::from("log").join(format!("{TRANSACTION_STATE_TOPIC}-0"));
        copy(&from.join(&states), &self.data_dir().join(&states));
        copy(&from, &self.data_dir());
        self.stop_unnoticed().await;
        fs::remove_dir_all(from).unwrap();
        pass_as_original(&self.data_dir());
        self.start().await;
        self.restore().await;
    }

    /// Simulates a kill just before the last transaction's completion was written, and restarts. No
    /// work may be pending.
    pub(super) async fn kill_before_complete(&mut self) {
        let from = self.switch_data_dir();
        copy(&from, &self.data_dir());
        self.stop_unnoticed().await;
        fs::remove_dir_all(from).unwrap();
        let states = self.data_dir().join("log");
        cut_last_batch(&states.join(format!("{TRANSACTION_STATE_TOPIC}-0")));
        pass_as_original(&self.data_dir());
        self.start().await;
        self.restore().await;
    }

    /// Simulates a power cut and restarts. `lose` removes unsynced data from the log directory.
    /// Does not restore partitions from the bucket.
    pub(super) async fn power_cut(&mut self, lose: impl FnOnce(&Path)) {
        let from = self.switch_data_dir();
        copy(&from, &self.data_dir());
        self.stop().await;
        fs::remove_dir_all(from).unwrap();
        let logs = self.data_dir().join("log");
        fs::write(logs.join("boot-id"), "another boot").unwrap();
        lose(&logs);
        self.start().await;
    }

    /// Stops the broker, calls `change` on the data directory, and restarts. Does not restore
    /// partitions from the bucket.
    pub(super) async fn restart_with(&mut self, change: impl FnOnce(&Path)) {
        change(&self.stop_for_changes().await);
        self.start().await;
    }

    /// Stops the broker, and returns the data directory of the next start.
    pub(super) async fn stop_for_changes(&mut self) -> PathBuf {
        let from = self.switch_data_dir();
        self.stop().await;
        // Use new directories, because the old broker's last tasks may still hold the old ones.
        copy(&from, &self.data_dir());
        fs::remove_dir_all(from).unwrap();
        self.data_dir()
    }

    /// Agrees that emptied partitions continue from the bucket, and restores them.
    pub(super) async fn consent_and_restore(&self) {
        self.broker().replicas.consent_to_restore(false);
        self.restore().await;
    }

    /// Restores the partitions that are waiting for the bucket. None may need consent.
    pub(super) async fn restore(&self) {
        let mut backoffs = HashMap::new();
        let deadline = Deadline::begin();
        while restore_task::restore_waiting(
            &self.broker().host(),
            &AllCoordinators::of(self.broker()),
            &mut backoffs,
        )
        .await
        .is_some()
        {
            let waiting = self.broker().replicas.waiting_for_restore();
            let is_stuck = waiting
                .iter()
                .any(|partition| !matches!(partition.1, Obstacle::Other(_)));
            assert!(!is_stuck && !deadline.is_over(), "{waiting:?}");
        }
        self.shrink_segments();
        self.wait_for_restored_coordinators().await;
    }

    /// Switches to a new data directory and returns the previous one.
    fn switch_data_dir(&mut self) -> PathBuf {
        let from = self.data_dir();
        self.run_number += 1;
        from
    }

    pub(super) fn broker(&self) -> &Arc<Broker> {
        self.broker.as_ref().unwrap()
    }

    /// Takes a complete cut.
    pub(super) async fn take_cut(&self) -> Cut {
        let broker = self.broker();
        take_cut(&broker.cuts, &broker.metadata, broker.peers(), false).await
    }

    /// Takes a cut in which partitions may become stale.
    pub(super) async fn take_incomplete_cut(&self) -> Cut {
        let broker = self.broker();
        take_cut(&broker.cuts, &broker.metadata, broker.peers(), true).await
    }

    pub(super) fn clock(&self) -> &Clock {
        &self.clock
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.clock.now_ms()
    }

    /// Advances the clock and runs the coordinators' expired timers.
    pub(super) fn advance(&self, ms: u64) {
        self.manual_clock.advance(Duration::from_millis(ms));
        self.tick();
    }

    /// Sets the wall clock without changing monotonic time.
    pub(super) fn set_wall_ms(&self, now_ms: i64) {
        self.manual_clock.set_wall_ms(now_ms);
        self.tick();
    }

    fn tick(&self) {
        if let Some(broker) = &self.broker {
            broker.transactions.tick();
            broker.groups.tick();
        }
    }

    /// Waits until the transaction coordinators have no pending work.
    pub(super) async fn wait_until_settled(&self) {
        let deadline = Deadline::begin();
        while !self.broker().transactions.is_settled() {
            assert!(!deadline.is_over(), "a transaction never completed");
            tokio::task::yield_now().await;
        }
    }

    /// Returns whether the transactional id has an ongoing transaction.
    pub(super) fn is_ongoing(&self, which: usize) -> bool {
        let id = transactional_id(which);
        let transaction = self.broker().transactions.describe(&id).unwrap();
        transaction.state == TransactionState::Ongoing
    }

    /// Returns partition 0 of a topic.
    pub(super) fn partition(&self, topic: usize) -> Arc<Partition> {
        self.broker().replicas.by_name(TOPICS[topic], 0).unwrap()
    }

    /// Waits until all rolled segments of the topic's partition are sealed.
    pub(super) fn wait_until_sealed(&self, topic: usize) {
        while !self.partition(topic).log.segments().is_sealed_to_active() {
            std::thread::yield_now();
        }
    }

    /// Returns the base offsets of the topic's local segments.
    pub(super) fn segments(&self, topic: usize) -> Vec<i64> {
        let files = fs::read_dir(self.partition(topic).log.folder()).unwrap();
        let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        let bases = names.filter_map(|name| name.strip_suffix(".log")?.parse().ok());
        let mut bases: Vec<i64> = bases.collect();
        bases.sort_unstable();
        bases
    }

    /// Returns the bucket's files that hold segments of a topic.
    pub(super) fn segment_objects(&self, topic_id: TopicId) -> Vec<PathBuf> {
        let topic = topic_id.to_string();
        let mut folders = vec![self.root.path().join("bucket")];
        let mut objects = Vec::new();
        while let Some(folder) = folders.pop() {
            // The directory may have been deleted concurrently.
            let Ok(entries) = fs::read_dir(folder) else {
                continue;
            };
            for entry in entries {
                let path = entry.unwrap().path();
                let has = |name: &str| path.components().any(|c| c.as_os_str() == name);
                if path.is_dir() {
                    folders.push(path);
                } else if has(&topic) && !has("manifest") {
                    objects.push(path);
                }
            }
        }
        objects
    }

    /// Handles one request as if it came from a connection, and decodes the response.
    pub(super) async fn call<Q: Request, A: Decodable + HeaderVersion>(
        &self,
        version: i16,
        request: &Q,
    ) -> A {
        // The runs of a history take turns with both ways of sending.
        call(self.broker(), self.run_number % 2 == 1, version, request).await
    }
}

/// Breaks the coordinators' reference cycles, because the test process outlives the broker.
fn unload_coordinators(broker: &Broker) {
    broker.groups.shards.on_deleted();
    broker.transactions.shards.on_deleted();
}

impl Drop for World {
    fn drop(&mut self) {
        self.shutdown.cancel();
        if let Some(broker) = &self.broker {
            unload_coordinators(broker);
        }
    }
}

/// Removes the last batch from the newest segment of a partition.
fn cut_last_batch(partition: &Path) {
    let files = fs::read_dir(partition)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let logs = files.filter(|path| path.extension().is_some_and(|extension| extension == "log"));
    let newest = logs.max().unwrap();
    let bytes = Bytes::from(fs::read(&newest).unwrap());
    let mut last = 0;
    let mut next = 0;
    while next < bytes.len() {
        let header = BatchHeader::parse(&bytes[next..]).unwrap();
        last = next;
        next += header.size_in_bytes();
    }
    let file = fs::OpenOptions::new().write(true).open(newest).unwrap();
    file.set_len(last as u64).unwrap();
}

/// Copies a directory tree. Skips files that already exist or are deleted during the copy.
pub(super) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    let Ok(entries) = fs::read_dir(from) else {
        return;
    };
    for entry in entries {
        let entry = entry.unwrap();
        let source = entry.path();
        let target = to.join(entry.file_name());
        if source.is_dir() {
            copy(&source, &target);
        } else if !target.try_exists().unwrap() {
            match fs::copy(&source, &target) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => panic!("{error}"),
                _ => {}
            }
        }
    }
}

/// Makes a copied data directory look like the one of the last run. The broker would otherwise take it
/// for a restored backup, and rewind its partitions.
fn pass_as_original(data_dir: &Path) {
    let logs = data_dir.join("log");
    let path = data_dir.join("log/last-run");
    let marker = fs::metadata(logs.join("meta.properties")).unwrap();
    let text = fs::read_to_string(&path).unwrap_or_default();
    if let [epoch, _, boot] = text.splitn(3, '\n').collect::<Vec<_>>()[..] {
        let inode = marker.ino();
        let seconds = marker.ctime();
        let nanos = marker.ctime_nsec();
        fs::write(
            path,
            format!("{epoch}\n{inode} {seconds}.{nanos:09}\n{boot}"),
        )
        .unwrap();
    }
}
