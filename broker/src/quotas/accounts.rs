//! The current quotas, and the accounts that a client's requests are charged to.

use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, RwLock};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_metadata::{Image, QuotaKey, QuotasImage};
use strandline_security::{Allowance, FairShares, Ledger, Rate, Reader};
use strandline_telemetry::MetricsRegistry;

/// The broker's budgets for the cold tier may be saved for this long, in ms.
const REMOTE_BURST_MS: f64 = 1000.0;

type ByQuota<M> = Family<[(&'static str, &'static str); 1], M>;

/// The limits and the use of all clients of this broker.
#[derive(Debug)]
pub(crate) struct Quotas {
    pub(super) clock: Clock,
    has_rules: AtomicBool,
    rules: RwLock<Option<Arc<Rules>>>,
    hasher: RandomState,
    ledger: Mutex<Ledger>,
    remote_bytes: Mutex<FairShares>,
    remote_requests: Mutex<FairShares>,
    throttled: ByQuota<Counter>,
    throttled_seconds: ByQuota<Counter<f64>>,
}

/// The quotas and the settings at one point in time.
#[derive(Debug)]
pub(super) struct Rules {
    quotas: QuotasImage,
    config: Arc<BrokerConfig>,
}

/// The limits of one user and client id.
#[derive(Debug)]
pub(super) struct Accounts {
    quotas: Arc<Quotas>,
    rules: Arc<Rules>,
    client_id: String,
    reader: Reader,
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
            remote_bytes: Mutex::default(),
            remote_requests: Mutex::default(),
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

    /// Applies the quotas of an image and the current settings.
    pub(crate) fn follow(&self, image: &Image, config: Arc<BrokerConfig>) {
        let quotas = image.quotas().clone();
        let rules = Rules { quotas, config };
        let has_rules = !rules.quotas.is_empty() || rules.has_remote_budget();
        *self.rules.write() = has_rules.then(|| Arc::new(rules));
        self.has_rules.store(has_rules, Ordering::Release);
    }

    /// Returns the `connection_creation_rate` of an address.
    pub(crate) fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        self.rules()?.quotas.of_address(address)
    }

    pub(super) fn rules(&self) -> Option<Arc<Rules>> {
        let has_rules = self.has_rules.load(Ordering::Acquire);
        has_rules.then(|| self.rules.read().clone())?
    }

    pub(super) fn count_throttle(&self, key: QuotaKey, ms: i64) {
        let labels = [("quota", key.name())];
        self.throttled.get_or_create(&labels).inc();
        self.throttled_seconds
            .get_or_create(&labels)
            .inc_by(ms as f64 / 1000.0);
    }
}

impl Rules {
    /// Returns the rate that all clients share, if the key has one.
    fn shared_rate(&self, key: QuotaKey) -> Option<Rate> {
        let config = &self.config;
        let limit = match key {
            QuotaKey::RemoteByteRate => {
                config
                    .settings
                    .remote_log_manager_fetch_max_bytes_per_second
            }
            QuotaKey::RemoteRequestRate => config.strandline.remote_fetch_max_requests_per_second,
            _ => return None,
        };
        (limit < i64::MAX).then_some(Rate {
            per_second: limit as f64,
            burst_ms: REMOTE_BURST_MS,
        })
    }

    fn has_remote_budget(&self) -> bool {
        QuotaKey::ALL
            .iter()
            .any(|key| self.shared_rate(*key).is_some())
    }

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
        let (applied, hasher) = (rules.quotas.of_client(user, client_id), &quotas.hasher);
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
            rules,
            client_id: client_id.to_owned(),
            reader: (hasher.hash_one(user), hasher.hash_one(client_id)),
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
        self.own[key as usize].is_some() || self.rules.shared_rate(key).is_some()
    }

    /// Returns the length of a quota window, in ms.
    pub(super) fn window_ms(&self) -> i64 {
        i64::from(self.rules.config.settings.quota_window_size_seconds) * 1000
    }

    /// Returns the units that a client may save, or `usize::MAX` without a limit.
    pub(super) fn burst(&self, key: QuotaKey) -> usize {
        let own = self.own[key as usize].map(|(_, rate)| rate);
        let rates = own.into_iter().chain(self.rules.shared_rate(key));
        let bursts = rates.map(|rate| (rate.per_second * rate.burst_ms / 1000.0) as usize);
        bursts.min().unwrap_or(usize::MAX)
    }

    /// Returns a copy of the client's own allowance, with its rate.
    pub(super) fn snapshot(&self, key: QuotaKey) -> Option<(Allowance, Rate)> {
        self.own[key as usize].map(|(account, rate)| (*self.quotas.ledger.lock().of(account), rate))
    }

    /// Adds `units` to the client's use. Returns the time until it is within its limits again, in ms.
    pub(super) fn charge(&self, key: QuotaKey, units: f64) -> i64 {
        if !self.limits(key) {
            return 0;
        }
        let (quotas, now_ms) = (&self.quotas, self.quotas.clock.monotonic_ms());
        let own_ms = self.own[key as usize].map_or(0, |(account, rate)| {
            quotas.ledger.lock().of(account).charge(units, rate, now_ms)
        });
        let shares = match key {
            QuotaKey::RemoteByteRate => &quotas.remote_bytes,
            _ => &quotas.remote_requests,
        };
        let shared = self.rules.shared_rate(key);
        own_ms.max(shared.map_or(0, |rate| {
            shares.lock().charge(self.reader, units, rate, now_ms)
        }))
    }
}
