//! Rejects a broker registration if a running broker has the same `node.id`. Rules: R-16.
//!
//! A killed broker may restart before the controller notices the crash. The old registration must
//! not block the new process in that case. The controller therefore rejects the new process only if
//! the old process sends a heartbeat after the registration request.

use std::time::Duration;

use crate::controller::cluster::BrokerRegistration;
use crate::error::RequestError;
use crate::image::BrokerImage;
use crate::quorum::Quorum;
use crate::raft::Leadership;

/// Interval between checks for a heartbeat from the old process.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Quorum {
    /// Rejects a registration if an older process with the same id is running. If that is
    /// uncertain, waits until the older process sends a heartbeat or is fenced.
    pub(super) async fn reject_duplicate_id(
        &self,
        request: &BrokerRegistration,
    ) -> Result<(), RequestError> {
        let id = request.broker_id;
        let clock = &self.peers.clock;
        let requested_at = clock.instant();
        while matches!(self.node.leadership(), Leadership::Here(_)) {
            let image = self.node.image();
            let Some(other) = image
                .cluster()
                .broker(id)
                .filter(|other| self.may_be_running(other, request))
            else {
                break;
            };
            let contact = self.sessions.other_process(id, request.incarnation_id);
            if contact.is_some_and(|(at, _)| at > requested_at) {
                let error = RequestError::BrokerIdInUse {
                    id: id.0,
                    running: first_address(&other.listeners),
                };
                let refused = first_address(&request.listeners);
                tracing::warn!(%error, refused, "rejected a broker registration");
                return Err(error);
            }
            clock.sleep(CHECK_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns `true` if `other` is a different process from `new` and may still be serving.
    fn may_be_running(&self, other: &BrokerImage, new: &BrokerRegistration) -> bool {
        if other.incarnation_id == new.incarnation_id
            || other.fenced
            || other.in_controlled_shutdown
        {
            return false;
        }
        let shares_log_dir = || other.log_dirs.iter().any(|dir| new.log_dirs.contains(dir));
        // A new controller may not have heard from the old process yet. If the two processes share
        // a log directory, assume that the broker has restarted.
        let contact = self.sessions.other_process(other.id, new.incarnation_id);
        contact.map_or_else(|| !shares_log_dir(), |(_, is_connected)| is_connected)
    }
}

fn first_address(listeners: &[crate::record::Listener]) -> String {
    let first = listeners.first();
    first.map_or_else(String::new, |at| format!("{}:{}", at.host, at.port))
}
