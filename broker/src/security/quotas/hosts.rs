//! Finds the addresses that the names of `ip` quotas stand for.
//!
//! A name keeps the spelling that the administrator gave it, and may be a host name. Each broker
//! resolves the names for itself, as in Kafka.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};
use strandline_env::Clock;
use strandline_metadata::QuotasImage;
use tokio::sync::Notify;

/// The longest wait for a name server.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two lookups of a name.
const INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of addresses of one name.
const MAX_ADDRESSES: usize = 16;

/// The names that are not the shortest spelling of an address.
#[derive(Debug, Default)]
pub(crate) struct Hosts {
    names: Mutex<Vec<String>>,
    changed: Notify,
    by_address: RwLock<HashMap<IpAddr, String>>,
}

impl Hosts {
    /// Takes the names from the current quotas.
    pub(super) fn follow(&self, quotas: &QuotasImage) {
        let is_shortest = |name: &str| name.parse().is_ok_and(|address| shortest(address) == name);
        let mut names = quotas.ip_names();
        names.retain(|name| !is_shortest(name));
        let mut known = self.names.lock();
        if *known != names {
            *known = names;
            self.changed.notify_one();
        }
    }

    /// Returns the connections per second that an address may open.
    pub(super) fn rate(&self, quotas: &QuotasImage, address: IpAddr) -> Option<f64> {
        let by_name = || quotas.of_ip(Some(self.by_address.read().get(&address.to_canonical())?));
        let own = quotas.of_ip(Some(&shortest(address)));
        own.or_else(by_name).or_else(|| quotas.of_ip(None))
    }

    /// Keeps the addresses current until it is cancelled. It has no timer while there are no names.
    pub(crate) async fn resolve_forever(&self, clock: &Clock) {
        let mut found: BTreeMap<String, Vec<IpAddr>> = BTreeMap::new();
        loop {
            let names = self.names.lock().clone();
            found.retain(|name, _| names.binary_search(name).is_ok());
            for name in &names {
                if let Some(addresses) = resolve(name, clock.after(LOOKUP_TIMEOUT), clock).await {
                    found.insert(name.clone(), addresses);
                } else {
                    tracing::warn!(
                        name,
                        "cannot resolve the name of an ip quota: it applies only to its last known addresses"
                    );
                }
            }
            let pairs = found
                .iter()
                .flat_map(|(name, all)| all.iter().map(|address| (*address, name.clone())));
            *self.by_address.write() = pairs.collect();
            if names.is_empty() {
                self.changed.notified().await;
            } else {
                let _ = clock.timeout(INTERVAL, self.changed.notified()).await;
            }
        }
    }
}

/// Returns the addresses of a name, or `None` if the lookup fails or does not end by `deadline`.
pub(crate) async fn resolve(name: &str, deadline: Instant, clock: &Clock) -> Option<Vec<IpAddr>> {
    if let Ok(address) = name.parse::<IpAddr>() {
        return Some(vec![address.to_canonical()]);
    }
    // A lookup occupies a blocking thread even after its timeout, so start none that is too late.
    if clock.instant() >= deadline {
        return None;
    }
    let lookup = clock.timeout_at(deadline, tokio::net::lookup_host((name, 0)));
    let found = lookup.await.ok()?.ok()?.take(MAX_ADDRESSES);
    Some(found.map(|address| address.ip().to_canonical()).collect())
}

fn shortest(address: IpAddr) -> String {
    address.to_canonical().to_string()
}
