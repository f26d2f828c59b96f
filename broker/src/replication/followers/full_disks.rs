//! Frees the full disks of followers as their leaders upload or delete the records. Rules: R-22.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use strandline_hosting::{Follower, health};

use crate::broker::Broker;
use crate::replication::followers::restart;

const INTERVAL: Duration = Duration::from_secs(5);

/// Runs until cancelled.
pub(super) async fn free(broker: &Arc<Broker>) {
    loop {
        broker.clock.tick(INTERVAL).await;
        if !broker.log_dirs.all().iter().any(|dir| dir.is_full()) {
            continue;
        }
        let mut silent = HashSet::new();
        for partition in broker.replicas.led_and_followed() {
            let leader = Follower::of(&partition)
                .leader_to_follow()
                .map(|leader| leader.0);
            let is_tiered = partition.config().remote_storage_enable;
            // A leader of the last release refuses only the question about the start.
            let asked = (leader, is_tiered);
            if !partition.log.disk().is_full() || silent.contains(&asked) {
                continue;
            }
            let learned = match is_tiered {
                true => health::learn_tiered_end(&partition).await,
                false => health::learn_log_start(&partition).await.map(|()| None),
            };
            match learned {
                Ok(Some(position)) => restart::ask(&partition, &position, None),
                Ok(None) => {}
                Err(_) => silent.extend([asked]),
            }
        }
    }
}
