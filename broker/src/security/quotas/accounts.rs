//! The current quotas, and the accounts that a client's requests are charged to.

use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RwLock};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use strandline_config::BrokerConfig;
use strandline_env::{Clock, Shutdown, Tasks};
use strandline_metadata::{Image, QuotaKey, QuotasImage};
use strandline_security::{Allowance, Ledger, Rate};
use strandline_telemetry::MetricsRegistry;
use strandline_types::TopicPartition;
use tokio::sync::Notify;

use crate::security::quotas::hosts::Hosts;
use crate::security::quotas::members::{Described, Members};
use crate::security::quotas::remote::{Reader, RemoteLimits, RemoteUse, Unit};

type ByQuota<M> = Family<[(&'static str, &'static str); 1], M>;

/// The limits and the use of all clients of this broker.
#[derive(Debug)]
pub(crate) struct Quotas {
    pub(super) clock: Clock,
    has_rules: AtomicBool,
    rules: RwLock<Option<Arc<Rules>>>,
    hasher: RandomState,
    ledger: Mutex<Ledger>,
    remote: Mutex<RemoteUse>,
    members: RwLock<Members>,
    member_count: Gauge,
    hosts: Hosts,
    /// Notified while a group has a quota.
    pub(crate) has_groups: Notify,
    throttled: ByQuota<Counter>,
    throttled_seconds: ByQuota<Counter<f64>>,
}

/// The quotas and the settings at one point in time.
#[derive(Debug)]
pub(super) struct Rules {
    quotas: QuotasImage,
    remote: RemoteLimits,
    config: Arc<BrokerConfig>,
}

/// The limits of one user and client id.
#[derive(Debug)]
pub(super) struct Accounts {
    quotas: Arc<Quotas>,
    rules: Arc<Rules>,
    user: String,
    client_id: String,
    /// Whether a limit may apply to reads from the bucket.
    pub(super) limits_remote: bool,
    /// The account and the rate of each quota, indexed by its key.
    own: [Option<(u64, Rate)>; QuotaKey::ALL.len()],
}

impl Quotas {
    pub(crate) fn new(registry: &MetricsRegistry, clock: &Clock) -> Arc<Self> {
        Arc::new(Self {
            clock: clock.clone(),
            has_rules: AtomicBool::new(false),
            rules: RwLock::default(),
            hasher: RandomState::new(),
            ledger: Mutex::default(),
            remote: Mutex::default(),
            members: RwLock::default(),
            member_count: registry.register(
                "strandline_quota_group_members",
                "Known members of the groups that have a quota",
                Gauge::default(),
            ),
            hosts: Hosts::default(),
            has_groups: Notify::new(),
            throttled: registry.register(
                "strandline_quota_throttled_requests_total",
                "Requests that a quota throttled",
                ByQuota::default(),
            ),
            throttled_seconds: registry.register(
                "strandline_quota_throttle_seconds_total",
                "Sum of the throttle times",
                ByQuota::default(),
            ),
        })
    }

    /// Starts the task that resolves the names of `ip` quotas.
    pub(crate) fn start(self: &Arc<Self>, tasks: &Tasks, shutdown: &Shutdown) {
        let quotas = Arc::clone(self);
        let work = async move { quotas.hosts.resolve_forever(&quotas.clock).await };
        tasks.spawn_until("resolve the names of ip quotas", shutdown, work);
    }

    /// Applies the quotas of an image and the current settings.
    pub(crate) fn follow(&self, image: &Image, config: Arc<BrokerConfig>) {
        let quotas = image.quotas().clone();
        self.hosts.follow(&quotas);
        let remote = RemoteLimits::new(&config);
        let has_groups = !remote.groups().is_empty();
        let has_rules = !quotas.is_empty() || !remote.is_empty();
        let rules = Rules {
            quotas,
            remote,
            config,
        };
        *self.rules.write() = has_rules.then(|| Arc::new(rules));
        self.has_rules.store(has_rules, Ordering::Release);
        if has_groups {
            self.has_groups.notify_one();
        }
    }

    /// Returns the groups that have a quota, and forgets the members of all others.
    pub(crate) fn begin_tracking_round(&self) -> Vec<String> {
        let rules = self.rules();
        let groups = rules.as_ref().map(|rules| rules.remote.groups());
        let groups = groups.unwrap_or_default();
        self.change_members(|members| members.retain(&groups));
        groups.into_iter().map(str::to_owned).collect()
    }

    /// Applies a coordinator's description of a group.
    pub(crate) fn update_group<'a>(
        &self,
        group: &str,
        state: &str,
        described: impl Iterator<Item = Described<'a>>,
    ) {
        self.change_members(|members| members.update(group, state, described));
    }

    fn change_members(&self, change: impl FnOnce(&mut Members)) {
        let mut members = self.members.write();
        change(&mut members);
        self.member_count
            .set(i64::try_from(members.count()).unwrap_or(i64::MAX));
    }

    /// Returns the `connection_creation_rate` of an address.
    pub(crate) fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        self.hosts.rate(&self.rules()?.quotas, address)
    }

    pub(super) fn rules(&self) -> Option<Arc<Rules>> {
        let has_rules = self.has_rules.load(Ordering::Acquire);
        has_rules.then(|| self.rules.read().clone())?
    }

    pub(super) fn count_throttle(&self, quota: &'static str, ms: i64) {
        let labels = [("quota", quota)];
        self.throttled.get_or_create(&labels).inc();
        self.throttled_seconds
            .get_or_create(&labels)
            .inc_by(ms as f64 / 1000.0);
    }
}

impl Rules {
    fn burst_ms(&self, key: QuotaKey) -> f64 {
        let settings = &self.config.settings;
        match key {
            QuotaKey::ControllerMutationRate => {
                let windows = f64::from(settings.controller_quota_window_num);
                windows * f64::from(settings.controller_quota_window_size_seconds) * 1000.0
            }
            _ => self.config.quota_burst_ms(),
        }
    }
}

impl Accounts {
    pub(super) fn new(
        quotas: &Arc<Quotas>,
        rules: Arc<Rules>,
        user: &str,
        client_id: &str,
    ) -> Self {
        let applied = rules.quotas.of_client(user, client_id);
        let hasher = &quotas.hasher;
        let own = QuotaKey::ALL.map(|key| {
            let quota = applied.get(&key)?;
            let user = quota.is_per_user.then_some(user);
            let account = hasher.hash_one((key, user, quota.is_per_client_id.then_some(client_id)));
            let rate = Rate {
                per_second: quota.value,
                burst_ms: rules.burst_ms(key),
            };
            Some((account, rate))
        });
        Self {
            quotas: Arc::clone(quotas),
            limits_remote: rules.remote.may_limit(user),
            rules,
            user: user.to_owned(),
            client_id: client_id.to_owned(),
            own,
        }
    }

    pub(super) fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// Returns `true` if these accounts were made from these inputs.
    pub(super) fn are_for(&self, rules: &Arc<Rules>, client_id: &str) -> bool {
        Arc::ptr_eq(&self.rules, rules) && self.client_id == client_id
    }

    pub(super) fn limits(&self, key: QuotaKey) -> bool {
        self.own[key as usize].is_some()
    }

    /// Returns `false` if the client's quota was raised or removed since these accounts were made.
    pub(super) fn still_limits(&self, key: QuotaKey) -> bool {
        let limit = |rules: &Rules| {
            let quotas = rules.quotas.of_client(&self.user, &self.client_id);
            quotas.get(&key).map(|quota| quota.value)
        };
        let newest = self.quotas.rules().and_then(|rules| limit(&rules));
        newest.is_some() && newest <= limit(&self.rules)
    }

    /// Returns the length of a quota window, in ms.
    pub(super) fn window_ms(&self) -> i64 {
        i64::from(self.rules.config.settings.quota_window_size_seconds) * 1000
    }

    /// Returns the client's own limit.
    pub(super) fn rate(&self, key: QuotaKey) -> Option<Rate> {
        self.own[key as usize].map(|(_, rate)| rate)
    }

    /// Returns a copy of the client's own allowance, with its rate.
    pub(super) fn snapshot(&self, key: QuotaKey) -> Option<(Allowance, Rate)> {
        self.own[key as usize].map(|(account, rate)| (*self.quotas.ledger.lock().of(account), rate))
    }

    /// Adds `units` to the client's use. Returns the time until it is within its limits again, in ms.
    pub(super) fn charge(&self, key: QuotaKey, units: f64) -> i64 {
        self.update(key, |allowance, rate, now_ms| {
            allowance.charge(units, rate, now_ms)
        })
    }

    /// Calls `change` with the client's allowance, its rate and the time. Returns the resulting wait
    /// in ms, or 0 without a limit.
    pub(super) fn update(
        &self,
        key: QuotaKey,
        change: impl FnOnce(&mut Allowance, Rate, i64) -> i64,
    ) -> i64 {
        self.own[key as usize].map_or(0, |(account, rate)| {
            let now_ms = self.quotas.clock.monotonic_ms();
            change(self.quotas.ledger.lock().of(account), rate, now_ms)
        })
    }

    /// Returns the limited groups for which this client reads one of the partitions.
    pub(super) fn groups(&self, address: IpAddr, partitions: &[&TopicPartition]) -> Vec<String> {
        let members = self.quotas.members.read();
        members.groups_of(&self.client_id, address, partitions)
    }

    /// Returns the bytes from the bucket that a client may save, or `usize::MAX` without a limit.
    pub(super) fn remote_burst(&self, groups: &[String]) -> usize {
        self.rules.remote.burst_bytes(self.reader(groups))
    }

    /// Like [`Accounts::charge`], for reads from the bucket.
    pub(super) fn charge_remote(&self, groups: &[String], unit: Unit, amount: f64) -> i64 {
        let reader = self.reader(groups);
        let now_ms = self.quotas.clock.monotonic_ms();
        let mut used = self.quotas.remote.lock();
        used.charge(&self.rules.remote, reader, unit, amount, now_ms)
    }

    fn reader<'a>(&'a self, groups: &'a [String]) -> Reader<'a> {
        Reader {
            user: &self.user,
            client_id: &self.client_id,
            groups,
        }
    }
}
