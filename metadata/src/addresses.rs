//! Finds brokers that advertise one address. Rules: OC-22.
//!
//! A client must reach each broker by itself. At a shared address it reaches only one of them, or a random one.

use std::collections::{BTreeMap, BTreeSet};

use strandline_config::HostPort;
use strandline_types::BrokerId;

use crate::ClusterImage;

/// An address that several live brokers advertise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedAddress {
    /// As the first of them spells it.
    pub address: HostPort,
    /// The brokers.
    pub brokers: BTreeSet<BrokerId>,
    /// The names of their listeners.
    pub listeners: BTreeSet<String>,
}

/// Returns the shared addresses of all listeners.
pub fn shared(cluster: &ClusterImage) -> Vec<SharedAddress> {
    let mut all = BTreeMap::new();
    for broker in cluster.brokers().filter(|broker| broker.is_alive()) {
        for listener in &broker.listeners {
            let address = HostPort {
                host: listener.host.clone(),
                port: listener.port,
            };
            let entry = all.entry(address.canonical());
            let found = entry.or_insert_with(|| SharedAddress {
                address,
                brokers: BTreeSet::new(),
                listeners: BTreeSet::new(),
            });
            found.brokers.insert(broker.id);
            found.listeners.insert(listener.name.clone());
        }
    }
    let all = all.into_values();
    all.filter(|found| found.brokers.len() > 1).collect()
}
