//! Tests the object store after a sign of trouble, and compares the result with the other brokers'.
//!
//! These tests decide about leaderships and full disks. For the operator, the bucket keeps evidence of its own.

use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt};
use strandline_bucket::Activity;
use strandline_partition::work::{Kind, Store};

use crate::health::hysteresis::Hysteresis;
use crate::host::Host;
use crate::partition::health_state::Verdict;
use crate::peers::{Answer, PeerBrokers, Question};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A test fails if it takes longer.
const TEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a successful test.
const TEST_INTERVAL: Duration = Duration::from_secs(4);
/// The store is silent if requests have waited for this many checks without any response.
const SILENT_CHECKS: u32 = 5;
/// A shorter loss of the bucket moves nothing, in ms.
const MIN_OUTAGE_MS: i64 = 5_000;

/// Notices failed requests and a silent store.
#[derive(Debug, Default)]
struct StoreSymptoms {
    last: Activity,
    silent_checks: u32,
}

impl StoreSymptoms {
    /// Returns whether a request has failed since the last check, and whether the store is silent.
    fn observe(&mut self, now: Activity) -> (bool, bool) {
        let last = std::mem::replace(&mut self.last, now);
        let is_waiting = now.waiting > 0 && now.served == last.served;
        self.silent_checks = if is_waiting {
            self.silent_checks + 1
        } else {
            0
        };
        (
            now.failed > last.failed,
            self.silent_checks >= SILENT_CHECKS,
        )
    }
}

async fn passes_test(host: &Host) -> bool {
    let Some(tier) = host.replicas.tier() else {
        return false;
    };
    let Err(error) = tier.test_uploads(TEST_TIMEOUT).await else {
        return true;
    };
    *host.replicas.broker_context().health.store_error.lock() = error;
    false
}

fn is_above_watermark(host: &Host) -> bool {
    host.replicas
        .broker_context()
        .pressures()
        .is_above_watermark
}

/// Keeps the state of the store current. It is down if two tests fail. Runs until cancelled.
pub(super) async fn watch(host: &Host) {
    let Some(tier) = host.replicas.tier() else {
        return std::future::pending().await;
    };
    let broker_context = host.replicas.broker_context();
    let mut symptoms = StoreSymptoms::default();
    loop {
        host.clock.tick(CHECK_INTERVAL).await;
        let (has_failed, is_silent) = symptoms.observe(tier.bucket().activity());
        // A broker locks the bucket until it has checked it, which may be after its start.
        let has_sign = has_failed || is_silent || tier.is_locked();
        let pressures = broker_context.pressures();
        let was_down = pressures.store == Store::Down;
        let is_needed = pressures.is_above_watermark
            || has_sign && (pressures.is_near_watermark || !broker_context.others().is_empty());
        if !was_down && !is_needed {
            broker_context.pressures.lock().store = Store::Untested;
            continue;
        }
        // One failure may only mean that this process was stalled.
        let is_down =
            !passes_test(host).await && (was_down || is_silent || !passes_test(host).await);
        if was_down && !is_down {
            // Their next attempt shows whether the outage was the only cause.
            for p in host.replicas.led() {
                p.with_jobs(Kind::Tiering, |jobs| jobs.forgive(Kind::Tiering));
            }
        }
        broker_context.pressures.lock().store = if is_down { Store::Down } else { Store::Up };
        if !is_down {
            host.clock.sleep(TEST_INTERVAL).await;
        }
    }
}

/// Lets the bucket find its lasting faults, also while this broker is idle. Runs until cancelled.
pub(super) async fn keep_evidence(host: &Host) {
    let Some(tier) = host.replicas.tier() else {
        return std::future::pending().await;
    };
    // Until then, the broker must not write to the bucket, and repeats its check instead.
    while tier.is_locked() {
        host.clock.tick(CHECK_INTERVAL).await;
    }
    tier.bucket().watch(&tier.test_keys()).await;
}

/// Tells another broker whether this one can upload.
pub(super) async fn answer(host: &Host) -> Answer {
    let store = host.replicas.broker_context().pressures().store;
    Answer::Store {
        has_bucket: store != Store::Down && passes_test(host).await,
        has_room: !is_above_watermark(host),
    }
}

/// Decides whether only this broker has lost the bucket. Runs until cancelled.
pub(super) async fn compare(host: &Host, peer_brokers: &dyn PeerBrokers) {
    let health = &host.replicas.broker_context().health;
    let mut hysteresis = Hysteresis::default();
    let mut is_alone = false;
    let mut down_since_ms = None;
    let judge = |hysteresis: &mut Hysteresis, is_alone| {
        let is_on = hysteresis.observe(is_alone, host.clock.monotonic_ms());
        let set =
            |verdict: &mut Verdict| std::mem::replace(&mut verdict.has_no_bucket, is_on) != is_on;
        health.verdict.send_if_modified(set);
    };
    let mut next_survey = host.clock.instant();
    loop {
        host.clock.tick(CHECK_INTERVAL).await;
        let is_down = host.replicas.broker_context().pressures().store == Store::Down;
        let now_ms = host.clock.monotonic_ms();
        down_since_ms = is_down.then(|| down_since_ms.unwrap_or(now_ms));
        is_alone &= is_down;
        judge(&mut hysteresis, is_alone);
        if !is_down && !is_above_watermark(host) {
            health.store_answers.lock().clear();
        } else if host.clock.instant() >= next_survey {
            let is_lasting =
                down_since_ms.is_some_and(|since_ms| now_ms - since_ms >= MIN_OUTAGE_MS);
            let has_other = survey(host, peer_brokers).await;
            // The store may have returned for all brokers, so test it again after their answers.
            is_alone = has_other && (is_alone || is_lasting && !has_returned(host).await);
            judge(&mut hysteresis, is_alone);
            next_survey = host.clock.after(TEST_INTERVAL);
        }
    }
}

/// A broker that started during the outage needs some seconds to repeat its check of the bucket.
async fn has_returned(host: &Host) -> bool {
    let deadline = host.clock.after(TEST_TIMEOUT);
    while host.replicas.tier().is_some_and(|tier| tier.is_locked())
        && host.clock.instant() < deadline
    {
        host.clock.sleep(CHECK_INTERVAL).await;
    }
    passes_test(host).await
}

/// Asks all other brokers. Returns `true` if one of them reaches the bucket.
async fn survey(host: &Host, peer_brokers: &dyn PeerBrokers) -> bool {
    let broker_context = host.replicas.broker_context();
    let ask = async |id| (id, peer_brokers.ask(id, Question::Store).await);
    let mut answers: FuturesUnordered<_> = broker_context.others().into_iter().map(ask).collect();
    let mut has_other = false;
    while let Some((id, answer)) = answers.next().await {
        has_other |= matches!(
            answer,
            Ok(Answer::Store {
                has_bucket: true,
                ..
            })
        );
        broker_context
            .health
            .store_answers
            .lock()
            .insert(id, answer);
    }
    has_other
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_store_is_silent_only_if_no_waiting_request_is_served() {
        let mut symptoms = StoreSymptoms::default();
        let mut observe = |served, failed, waiting| {
            symptoms.observe(Activity {
                served,
                failed,
                waiting,
            })
        };
        for served in 1..20 {
            assert_eq!(observe(served, 0, 3), (false, false));
            assert_eq!(observe(served, 0, 0), (false, false));
        }
        assert_eq!(observe(20, 1, 1), (true, false));
        let checks = (1..20).find(|_| observe(20, 1, 1) == (false, true));
        assert_eq!(checks, Some(SILENT_CHECKS));
    }
}
