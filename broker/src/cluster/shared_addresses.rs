//! Logs that another live broker advertises an address of this one. Rules: OC-22.

use std::time::{Duration, Instant};

use strandline_metadata::addresses::{self, SharedAddress};

use crate::broker::Broker;

const REPEAT_INTERVAL: Duration = Duration::from_secs(600);

/// Remembers what the log has said.
#[derive(Debug, Default)]
pub(super) struct SharedAddresses {
    /// The offset of the image that `own` comes from.
    offset: Option<i64>,
    own: Vec<SharedAddress>,
    /// `None` while no address is shared.
    next_line: Option<Instant>,
}

impl SharedAddresses {
    /// Follows the newest metadata, and writes a line if one is due.
    pub(super) fn check(&mut self, broker: &Broker) {
        let image = broker.metadata.image();
        let cluster = image.cluster();
        if self.offset.replace(image.offset()) != Some(image.offset()) {
            let mut own = addresses::shared(cluster);
            own.retain(|shared| shared.brokers.contains(&broker.node_id));
            if own != self.own {
                // The newer broker may have taken the address of a dead one, whose session must end first.
                let mut ids = own.iter().flat_map(|shared| &shared.brokers);
                let is_newest = ids.all(|id| {
                    cluster
                        .broker(*id)
                        .is_none_or(|other| other.epoch <= broker.broker_epoch)
                });
                let session_ms = broker.config.get().settings.broker_session_timeout_ms;
                let session = Duration::from_millis(u64::try_from(session_ms).unwrap_or(0));
                let delay = if is_newest {
                    session * 3 / 2
                } else {
                    Duration::ZERO
                };
                self.next_line = (!own.is_empty()).then(|| broker.clock.after(delay));
                self.own = own;
            }
        }
        if self
            .next_line
            .is_none_or(|due| broker.clock.instant() < due)
        {
            return;
        }
        self.next_line = Some(broker.clock.after(REPEAT_INTERVAL));
        for shared in &self.own {
            let ids = Vec::from_iter(shared.brokers.iter().map(ToString::to_string));
            let listeners = Vec::from_iter(shared.listeners.iter().map(String::as_str));
            tracing::error!(
                address = %shared.address,
                brokers = ids.join(","),
                listener = listeners.join(","),
                "several brokers advertise the same address, so clients reach the wrong broker: give each its own host or port in advertised.listeners"
            );
        }
    }
}
