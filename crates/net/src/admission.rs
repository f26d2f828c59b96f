//! Applies the limits on the number and the rate of connections to a new connection.
//!
//! A listener that only brokers use is exempt from the limits that it would share with clients.

use std::sync::Arc;
use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_security::Rate;

use crate::connection_count::{ConnectionPermit, MaxOpen};
use crate::network::Network;
use crate::service::{ClientConnection, Service};

/// What to do with a connection that is within the limits on open connections.
#[derive(Debug)]
pub(crate) struct Admitted {
    pub(crate) permit: ConnectionPermit,
    /// If set, the address has exceeded its rate. The connection is closed after this delay, which
    /// slows down a client that reconnects at once.
    pub(crate) close_after: Option<Duration>,
}

/// Returns `None` if too many connections are open. Waits while the listener or the broker exceeds
/// its rate, so later connections stay in the backlog.
pub(crate) async fn admit<S: Service>(
    client: &ClientConnection,
    network: &Network,
    service: &Arc<S>,
) -> Option<Admitted> {
    let config = network.config.get();
    let listener = &client.listener;
    let ip = client.peer.ip();
    let own = config.connection_limits_of(listener);
    let is_shared = !config.is_inter_broker_only(listener);
    let max = MaxOpen {
        total: if is_shared {
            config.connection_limits().max_open
        } else {
            usize::MAX
        },
        on_listener: own.max_open,
        from_ip: config.max_connections_of(ip),
    };
    let Some(permit) = network.connections.admit(listener, ip, max) else {
        network.note_refused(client.peer);
        return None;
    };
    let quota = service.connection_rate(ip).filter(|_| is_shared);
    let close_after = delay(network, &config, ip, quota);
    if close_after.is_none() {
        wait(network, Some(listener), |_| own.per_second).await;
        let shared = |config: &BrokerConfig| config.connection_limits().per_second;
        wait(network, None, |config| shared(config).filter(|_| is_shared)).await;
    }
    Some(Admitted {
        permit,
        close_after,
    })
}

/// Waits until a listener, or with `None` the broker, may accept another connection.
async fn wait(
    network: &Network,
    listener: Option<&str>,
    rate: impl Fn(&BrokerConfig) -> Option<f64>,
) {
    loop {
        // Read the rate again, because it is a dynamic setting.
        let config = network.config.get();
        match delay(network, &config, listener, rate(&config)) {
            Some(delay) => network.clock.sleep(delay).await,
            None => return,
        }
    }
}

fn delay(
    network: &Network,
    config: &BrokerConfig,
    source: impl std::hash::Hash,
    per_second: Option<f64>,
) -> Option<Duration> {
    let rate = Rate {
        per_second: per_second?,
        burst_ms: config.quota_burst_ms(),
    };
    let delay_ms = network
        .rates
        .admit(source, rate, network.clock.monotonic_ms())
        .err()?;
    network.metrics.throttled_connections.inc();
    Some(Duration::from_millis(delay_ms.unsigned_abs()))
}
