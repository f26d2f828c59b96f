//! The limits on connections that apply to one listener.

use std::net::IpAddr;

use strandline_types::size_or_zero;

use crate::broker::BrokerConfig;
use crate::broker::settings::ip_overrides;
use crate::listener_overrides::PER_LISTENER;

/// Limits on the connections of one listener, or of all listeners together.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ConnectionLimits {
    /// Maximum number of open connections.
    pub max_open: usize,
    /// Maximum number of new connections per second.
    pub per_second: Option<f64>,
}

impl ConnectionLimits {
    fn new(max_open: i32, per_second: i32) -> Self {
        Self {
            max_open: size_or_zero(max_open),
            // As in Kafka, no connection waits longer than a second, so 0 cannot lock operators out.
            per_second: (per_second < i32::MAX).then_some(f64::from(per_second.max(1))),
        }
    }
}

impl BrokerConfig {
    /// Returns the limits of all listeners together.
    pub fn connection_limits(&self) -> ConnectionLimits {
        let settings = &self.settings;
        ConnectionLimits::new(
            settings.max_connections,
            settings.max_connection_creation_rate,
        )
    }

    /// Returns the limits that a listener has of its own.
    pub fn connection_limits_of(&self, listener: &str) -> ConnectionLimits {
        let [max_open, per_second] = PER_LISTENER.map(|name| {
            let given = self.layers.listener_value(listener, name);
            let number = given.and_then(|given| given.text.trim().parse().ok());
            number.unwrap_or(i32::MAX)
        });
        ConnectionLimits::new(max_open, per_second)
    }

    /// Returns the maximum number of open connections from an address.
    pub fn max_connections_of(&self, address: IpAddr) -> usize {
        let overrides = ip_overrides(&self.settings.max_connections_per_ip_overrides).flatten();
        let own = overrides
            .filter(|(other, _)| *other == address.to_canonical())
            .last();
        let general = size_or_zero(self.settings.max_connections_per_ip);
        own.map_or(general, |(_, count)| count)
    }

    /// Returns `true` if the limits admit no address, or close all listeners.
    pub(crate) fn refuses_all_connections(&self) -> bool {
        let settings = &self.settings;
        let mut overrides = ip_overrides(&settings.max_connections_per_ip_overrides).flatten();
        let is_closed = |name| {
            self.connection_limits_of(name).max_open == 0
                || settings.max_connections == 0 && !self.is_inter_broker_only(name)
        };
        // A dedicated controller decides for brokers whose listeners it does not know.
        let are_all_closed = match self.listeners.is_empty() {
            true => settings.max_connections == 0,
            false => self
                .listeners
                .iter()
                .all(|listener| is_closed(&listener.name)),
        };
        are_all_closed
            || settings.max_connections_per_ip == 0 && overrides.all(|limit| limit.1 == 0)
    }

    /// Returns `true` if this listener is reserved for brokers, because clients have another one.
    pub fn is_inter_broker_only(&self, listener: &str) -> bool {
        let name = self.settings.inter_broker_listener();
        self.listeners.len() > 1 && name.is_some_and(|name| name.eq_ignore_ascii_case(listener))
    }

    /// Returns the longest idle time whose quota a client may save, in ms.
    pub fn quota_burst_ms(&self) -> f64 {
        let windows = f64::from((self.settings.quota_window_num - 1).max(1));
        windows * f64::from(self.settings.quota_window_size_seconds) * 1000.0
    }
}
