//! Collects the brokers' disk usage and runs the planner. Any broker can do this.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use strandline_balancer::messages::{Report, Usage};
use strandline_balancer::{Options, Plan};
use strandline_calls::commands::BALANCER_TIMEOUT_MS;
use strandline_calls::{Refusal, unavailable};
use strandline_env::spawn_blocking;
use strandline_hosting::Host;
use strandline_metadata::{Image, Metadata, NewReplicas, RequestError};
use strandline_security::TlsContexts;
use strandline_types::{BrokerId, millis_or_zero};
use tokio::sync::Mutex;

use crate::cluster::balancer::snapshot::{self, Snapshot};
use crate::cluster::balancer::traffic::Meter;
use crate::cluster::balancer::usage;
use crate::cluster::peers::Peers;

strandline_calls::calls! {
    /// Returns a broker's disk usage.
    pub(crate) AskUsage(()) -> Usage, "disk_usage";
}

/// How long a plan waits for a broker's report.
const USAGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The object store counts as down if a test takes longer.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the result of that test is reused.
const STORE_TEST_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum number of moves in a report.
const MAX_REPORTED_MOVES: usize = 1000;

/// This broker's part of the balancer.
#[derive(Debug)]
pub(crate) struct Balancer {
    pub(super) host: Host,
    pub(super) metadata: Metadata,
    pub(super) node_id: BrokerId,
    peers: Peers,
    /// The time of the last test of the store, and whether the store was down.
    store: Mutex<Option<(Instant, bool)>>,
    /// Lets clients cause only one planning run at a time.
    reporting: Mutex<()>,
    traffic: parking_lot::Mutex<Meter>,
}

impl Balancer {
    pub(crate) fn new(host: &Host, metadata: &Metadata, tls: &Arc<TlsContexts>) -> Arc<Self> {
        Arc::new(Self {
            host: host.clone(),
            metadata: metadata.clone(),
            node_id: BrokerId(host.config.get().settings.node_id),
            peers: Peers::new(&host.config, &host.controller, metadata, tls, &host.clock),
            store: Mutex::default(),
            reporting: Mutex::default(),
            traffic: parking_lot::Mutex::default(),
        })
    }

    /// Returns the plan for the current drains, which can also balance the cluster.
    pub(crate) async fn report(&self, must_balance: bool) -> Result<Report, Refusal> {
        // A command takes an empty plan for a finished drain, so the metadata must not be stale.
        let host = &self.host;
        let timeout = millis_or_zero(BALANCER_TIMEOUT_MS);
        let is_newest = host
            .clock
            .timeout(timeout, host.controller.has_newest_image());
        if !matches!(is_newest.await, Ok(true)) {
            return Err(unavailable("the controller did not respond"));
        }
        let _reporting = self.reporting.lock().await;
        let image = self.metadata.image();
        let plan = self.plan(&image, must_balance, MAX_REPORTED_MOVES).await;
        Ok(Report {
            plan: plan.ok_or_else(|| unavailable("the broker is stopping"))?,
            is_requested: image.balance_request().is_some(),
        })
    }

    /// Returns this broker's disk usage. Fails if the broker is stopping.
    pub(crate) async fn own_usage(&self) -> Result<Usage, Refusal> {
        let host = self.host.clone();
        let usage = self.host.io.run(move || usage::measure(&host));
        let usage = usage.await.map_err(unavailable)?;
        self.sample_traffic();
        Ok(Usage {
            traffic: self.traffic.lock().report(),
            ..usage
        })
    }

    pub(super) fn sample_traffic(&self) {
        let partitions = self.host.replicas.led_and_followed();
        let mut traffic = self.traffic.lock();
        traffic.sample(&partitions, self.host.clock.instant());
    }

    /// Returns an error for each of an operator's moves that would fill a disk. Uses at most
    /// half of the request's `timeout`.
    pub(crate) async fn check_space(
        &self,
        wanted: &[NewReplicas],
        timeout: Duration,
    ) -> Vec<Result<(), RequestError>> {
        let image = self.metadata.image();
        let moves = wanted
            .iter()
            .filter_map(|replicas| snapshot::additions(&image, replicas));
        let brokers =
            moves.flat_map(|(_, partition, added)| added.into_iter().chain(partition.leader));
        let mut brokers: BTreeSet<_> = brokers.collect();
        if brokers.is_empty() {
            return vec![Ok(()); wanted.len()];
        }
        brokers.extend(snapshot::running(&image).filter_map(|(.., partition)| partition.leader));
        let alive = brokers
            .iter()
            .copied()
            .filter(|id| image.cluster().is_alive(*id));
        let snapshot = self
            .collect(alive.collect(), USAGE_TIMEOUT.min(timeout / 2))
            .await;
        if let Some(broker) = brokers.iter().find(|id| !snapshot.has_report(**id)) {
            tracing::info!(%broker, "a broker did not report its disk usage: starting a reassignment without a full check of the free space");
        }
        snapshot.check_space(&image, wanted)
    }

    /// Plans the next moves. Returns `None` if the broker is stopping.
    pub(super) async fn plan(
        &self,
        image: &Arc<Image>,
        must_balance: bool,
        max_moves: usize,
    ) -> Option<Plan> {
        let config = self.host.config.get();
        let settings = &config.settings;
        let rate = settings.leader_replication_throttled_rate;
        let rate = rate.min(settings.follower_replication_throttled_rate);
        let options = Options {
            must_balance,
            tolerance_percent: config.strandline.balancer_tolerance_percent,
            max_moves,
            bytes_per_second: u64::try_from(rate).ok().filter(|_| rate < i64::MAX),
        };
        let snapshot = self
            .collect(image.cluster().alive_ids(), USAGE_TIMEOUT)
            .await;
        let image = Arc::clone(image);
        let weighs_traffic = config.strandline.balancer_traffic_enable;
        // A large plan must not occupy the I/O pool, which fetches need.
        let planned = spawn_blocking(move || {
            let cluster = snapshot.cluster(&image, weighs_traffic);
            (strandline_balancer::plan(&cluster, options), cluster)
        });
        let (plan, mut cluster) = planned.await.ok()?;
        // Requests to the store cost money, so test it only if it matters.
        let needs_store = plan
            .moves
            .iter()
            .any(|planned| planned.cost.tiered_bytes.is_some());
        if (!needs_store && plan.running.is_empty()) || !self.is_store_down().await {
            return Some(plan);
        }
        cluster.is_store_down = true;
        let planned = spawn_blocking(move || strandline_balancer::plan(&cluster, options));
        planned.await.ok()
    }

    async fn collect(&self, brokers: Vec<BrokerId>, timeout: Duration) -> Snapshot {
        let usages = join_all(brokers.iter().map(|id| self.usage_of(*id, timeout))).await;
        let usages = brokers.into_iter().zip(usages);
        Snapshot::new(
            usages
                .filter_map(|(id, usage)| Some((id, usage?)))
                .collect(),
        )
    }

    async fn usage_of(&self, id: BrokerId, timeout: Duration) -> Option<Usage> {
        if id == self.node_id {
            let usage = self.host.clock.timeout(timeout, self.own_usage());
            return usage.await.ok()?.ok();
        }
        let usage = self.peers.ask(id, &AskUsage(()), timeout).await;
        let usage = usage.inspect_err(|error| {
            tracing::debug!(broker = %id, %error, "a broker did not report its disk usage");
        });
        usage.ok()
    }

    async fn is_store_down(&self) -> bool {
        let Some(tier) = self.host.replicas.tier() else {
            return false;
        };
        let clock = &self.host.clock;
        let mut last = self.store.lock().await;
        if let Some((_, is_down)) = last.filter(|(at, _)| clock.since(*at) < STORE_TEST_INTERVAL) {
            return is_down;
        }
        let is_down = tier.test_uploads(STORE_TIMEOUT).await.is_err();
        *last = Some((clock.instant(), is_down));
        is_down
    }
}
