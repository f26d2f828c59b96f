//! Keeps a voter useful while its disk does not finish a write of the metadata log. Rules: R-23.
//!
//! Raft can neither accept entries nor learn of a new leader without the disk. The voter therefore
//! pulls the committed entries like an observer. Its broker can then still send heartbeats, learn that
//! it lost its leaderships, and give clients current metadata. A stalled controller also steps down.
//! A voter also pulls while the controller cannot call it.
//!
//! **Consistency**: pulled entries reach only the published image, never the log or a snapshot.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use strandline_types::VoterAddress;

use crate::quorum::Quorum;
use crate::quorum::calls::fetch_status;
use crate::raft::{Leadership, PULL_WAIT, apply_pull_response, pull_request};

const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The controller steps down after a write has taken this long.
const STEP_DOWN_AFTER: Duration = Duration::from_secs(3);
/// A voter pulls after this time without a message from a controller. An election takes less.
const SILENCE: Duration = Duration::from_secs(3);
const CALL_TIMEOUT: Duration = Duration::from_secs(1);

/// Watches the metadata log's writer. Runs until cancelled.
pub(super) async fn watch(quorum: &Quorum, others: &[VoterAddress]) {
    let clock = &quorum.peers.clock;
    let stall = &quorum.node.stall;
    let mut last_led = None;
    let mut must_pull = || {
        if matches!(quorum.node.leadership(), Leadership::Here(_)) {
            last_led = Some(clock.instant());
        }
        let heard = quorum.node.last_leader().map(|(_, at)| at).max(last_led);
        stall.is_stalled() || heard.is_some_and(|at| clock.since(at) >= SILENCE)
    };
    let bridge = async {
        loop {
            clock.tick(CHECK_INTERVAL).await;
            if !must_pull() {
                continue;
            }
            let pulls = join_all(others.iter().map(|voter| pull(quorum, &voter.address)));
            let has_ended = async {
                while must_pull() {
                    clock.tick(CHECK_INTERVAL).await;
                }
            };
            tokio::select! {
                _ = join(pulls, step_down(quorum, others)) => {}
                () = has_ended => {}
            }
            stall.leader.send_replace(None);
        }
    };
    join(measure(quorum), bridge).await;
}

/// Counts checks instead of time, so that a pause of the whole process is no stall.
async fn measure(quorum: &Quorum) {
    let stall = &quorum.node.stall;
    let mut last = None;
    loop {
        quorum.peers.clock.tick(CHECK_INTERVAL).await;
        let write = quorum.node.write_in_progress();
        let was_hanging = stall.is_hanging();
        stall.set_length(match write {
            Some(_) if write == last => stall.length() + CHECK_INTERVAL,
            _ => Duration::ZERO,
        });
        last = write;
        match (was_hanging, stall.is_hanging()) {
            (false, true) => tracing::warn!(
                "this voter cannot write its metadata log: its disk hangs or is full, so the quorum has one voter less; check the disk"
            ),
            (true, false) => tracing::info!("this voter writes its metadata log again"),
            _ => {}
        }
    }
}

/// Pulls from one voter until cancelled.
async fn pull(quorum: &Quorum, address: &str) {
    let node = &quorum.node;
    let client = quorum.peers.client(address);
    loop {
        let image = node.image();
        let response = client.call(pull_request(&image), PULL_WAIT + CALL_TIMEOUT);
        let response = response.await.ok();
        let pulled = response.and_then(|response| apply_pull_response(&response, &image).ok());
        let pulled = pulled.unwrap_or_default();
        // A node joins a recovered quorum only through a restart.
        if let Some(leader) = pulled
            .leader
            .filter(|leader| leader.generation == image.generation())
        {
            node.stall.leader.send_if_modified(|known| {
                let is_newer = known.as_ref().is_none_or(|(term, _)| leader.term > *term);
                if is_newer {
                    *known = Some((leader.term, leader.address));
                }
                is_newer
            });
        }
        match pulled
            .image
            .filter(|pulled_image| pulled_image.generation() == image.generation())
        {
            Some(next) => node.publish_pulled(Arc::new(next)),
            None => quorum.peers.clock.sleep(CHECK_INTERVAL / 5).await,
        }
    }
}

/// Gives up the controller's role if the other voters can form a majority. Runs until cancelled.
async fn step_down(quorum: &Quorum, others: &[VoterAddress]) {
    loop {
        quorum.peers.clock.tick(CHECK_INTERVAL).await;
        let leads = matches!(quorum.node.leadership(), Leadership::Here(_));
        if !leads || quorum.node.stall.length() < STEP_DOWN_AFTER {
            continue;
        }
        let status = |voter| fetch_status(&quorum.peers, voter, CALL_TIMEOUT);
        let statuses = join_all(others.iter().map(|voter| status(&voter.address))).await;
        let able = statuses
            .iter()
            .flatten()
            .filter(|status| !status.is_stalled);
        if 2 * able.count() > others.len() + 1 {
            tracing::info!("the controller's disk does not respond: another voter takes over");
            quorum.node.hand_over().await;
        }
    }
}
