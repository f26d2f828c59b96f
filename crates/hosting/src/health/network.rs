//! Finds out that no other broker can connect to this one, although its own connections work.
//!
//! Such a broker keeps its session and can follow, but its followers cannot fetch. It keeps them in
//! the ISR during the check, or none could take over.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use strandline_types::BrokerId;

use crate::health::hysteresis::Hysteresis;
use crate::host::Host;
use crate::partition::health_state::Verdict;
use crate::peers::{Answer, NoAnswer, PeerBrokers, Question};

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Fewer failed rounds may only mean that this process was stalled.
const MIN_FAILURES: u32 = 3;
/// The ISRs may shrink after this many, because the cluster may be unable to move the leaderships.
const MAX_HELD_FAILURES: u32 = 10;

/// Keeps the verdict current. Runs until cancelled.
pub(super) async fn watch(host: &Host, peer_brokers: &dyn PeerBrokers) {
    if !host.config.get().is_in_cluster() {
        return std::future::pending().await;
    }
    let broker_context = host.replicas.broker_context();
    let mut hysteresis = Hysteresis::default();
    let mut failures = 0_u32;
    let holds_isrs = &broker_context.health.holds_isrs;
    let mut was_silent = false;
    loop {
        host.clock.tick(CHECK_INTERVAL).await;
        let others = broker_context.others();
        let is_silent = others.iter().all(|id| peer_brokers.is_silent(*id))
            && (failures > 0 || has_followers(host));
        holds_isrs.fetch_or(is_silent && !was_silent, Ordering::Relaxed);
        was_silent = is_silent;
        let has_failed =
            is_silent && none_calls_back(broker_context.node_id, &others, peer_brokers).await;
        failures = if has_failed {
            failures.saturating_add(1)
        } else {
            0
        };
        holds_isrs.store(
            (1..MAX_HELD_FAILURES).contains(&failures),
            Ordering::Relaxed,
        );
        let is_on = hysteresis.observe(failures >= MIN_FAILURES, host.clock.monotonic_ms());
        let set =
            |verdict: &mut Verdict| std::mem::replace(&mut verdict.is_unreachable, is_on) != is_on;
        broker_context.health.verdict.send_if_modified(set);
    }
}

fn has_followers(host: &Host) -> bool {
    !host.replicas.led_and_replicated().is_empty()
}

/// Returns `true` if a broker has tried to call back, and none has succeeded.
async fn none_calls_back(
    me: BrokerId,
    others: &[BrokerId],
    peer_brokers: &dyn PeerBrokers,
) -> bool {
    let answers = join_all(
        others
            .iter()
            .map(|id| peer_brokers.ask(*id, Question::CallBack(me))),
    )
    .await;
    let has = |is_reached| answers.contains(&Ok(Answer::Reached(is_reached)));
    has(false) && !has(true)
}

/// Returns `false` if a call to the broker fails.
pub(super) async fn reaches(host: &Host, broker: BrokerId) -> bool {
    match host.replicas.broker_context().health.peer_brokers.get() {
        Some(peer_brokers) => peer_brokers.ask(broker, Question::Ping).await != Err(NoAnswer),
        None => true,
    }
}
