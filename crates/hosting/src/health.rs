//! Finds out whether this broker is unhealthy, and reports it to the controller. Rules: R-22.
//!
//! | fault | found by | confirmed by another broker that |
//! |---|---|---|
//! | a full or hanging disk | `disks.rs` | has a disk that works |
//! | no bucket | `store.rs` | reaches the bucket |
//! | unreachable | `network.rs` | responds, but cannot call back |
//!
//! The broker reports only confirmed faults, so nothing moves if all brokers have the same one.

mod disks;
mod full_follower;
mod hysteresis;
mod network;
mod report;
mod store;

use std::sync::Arc;

use strandline_env::Shutdown;

use crate::host::Host;
pub use crate::partition::health_state::{DirVerdict, Verdict};
pub use crate::peers::{Answer, NoAnswer, PeerBrokers, Question, SpaceRequest};
use crate::repair::peer_requests;
use crate::tiering::copying;
use crate::tiering::disk_pressure::leaders;
pub use full_follower::{learn_log_start, learn_tiered_end};

/// Starts watching the disks, the store and the network. `peer_brokers` reaches the other brokers.
pub fn start(host: &Host, peer_brokers: Arc<dyn PeerBrokers>, shutdown: &Shutdown) {
    let state = &host.replicas.broker_context().health;
    let _ = state.peer_brokers.set(Arc::clone(&peer_brokers));
    let of = host.clone();
    let shutdown = shutdown.clone();
    host.tasks.spawn("watch the broker's health", async move {
        tokio::select! {
            () = shutdown.cancelled() => {}
            () = disks::watch(&of) => {}
            () = disks::probe(&of) => {}
            () = store::watch(&of) => {}
            () = store::keep_evidence(&of) => {}
            () = store::compare(&of, &*peer_brokers) => {}
            () = network::watch(&of, &*peer_brokers) => {}
            () = report::run(&of, &*peer_brokers) => {}
        }
    });
}

/// Returns this broker's faults.
pub fn verdict(host: &Host) -> Verdict {
    host.replicas
        .broker_context()
        .health
        .verdict
        .borrow()
        .clone()
}

/// Waits until this broker has a fault that can stop its uploads without an error.
pub async fn until_stuck(host: &Host) {
    let mut verdict = host.replicas.broker_context().health.verdict.subscribe();
    let _ = verdict
        .wait_for(|verdict| verdict.has_no_bucket || verdict.is_disk_hanging())
        .await;
}

/// Answers another broker's question.
pub async fn answer(host: &Host, question: Question) -> Answer {
    match question {
        Question::Disks => Answer::Disks {
            can_write: disks::can_write(host).await,
        },
        Question::Store => store::answer(host).await,
        Question::CallBack(broker) => Answer::Reached(network::reaches(host, broker).await),
        Question::TieredEnd {
            partition: (topic_id, index),
            leader_epoch,
            committed,
        } => {
            let led = host.replicas.by_id(topic_id, index).ok();
            let tiered_end = |led: Arc<_>| full_follower::tiered_end(&led, leader_epoch, committed);
            Answer::TieredEnd(led.and_then(tiered_end))
        }
        Question::LogStart {
            partition: (topic_id, index),
            leader_epoch,
            committed,
        } => {
            let led = host.replicas.by_id(topic_id, index).ok();
            let log_start = |led: Arc<_>| full_follower::log_start(&led, leader_epoch, committed);
            Answer::LogStart(led.and_then(log_start))
        }
        Question::Relieve(follower, request) => {
            Answer::Blocked(leaders::answer(host, follower, request))
        }
        Question::TakeCut => {
            host.replicas
                .broker_context()
                .urgent_work
                .take_cut
                .notify_one();
            Answer::Reached(true)
        }
        Question::Batches { partition, offsets } => {
            peer_requests::batches(host, partition, offsets).await
        }
        Question::Damaged { partition, key } => {
            Answer::LocalStart(peer_requests::damaged(host, partition, &key))
        }
        Question::Intact(partition, key) => {
            peer_requests::intact(host, partition, &key);
            Answer::Reached(true)
        }
        Question::Listed(listings) => {
            peer_requests::listed(host, listings);
            Answer::Reached(true)
        }
        Question::Chains(keys) => Answer::Chains(copying::answer(host, &keys)),
        Question::Ping => Answer::Reached(true),
        Question::LocalStart(topic_id, index) => {
            let partition = host.replicas.follower("", topic_id, index);
            let online = partition.filter(|partition| !partition.log.is_offline());
            Answer::LocalStart(online.map(|partition| partition.log.local_log_start_offset()))
        }
    }
}
