//! The broker's background work: applying metadata, checkpoints, producer expiration and retention.

use std::sync::Arc;
use std::time::Duration;

use strandline_env::{PoolError, Shutdown, TaskPanic, freed_memory, huge_pages};
use strandline_hosting::Applied;
use strandline_hosting::tier_state::local_retention;
use strandline_hosting::tiering::deletion;
use strandline_metadata::Image;
use strandline_types::{
    CONSUMER_OFFSETS_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC, TopicName,
};
use tokio::sync::watch;

use crate::broker::Broker;
use crate::cluster::{configs, leader_balance};

/// How often to check whether freed memory should be returned to the operating system.
const FREED_MEMORY_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// How often to check for full disks.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Delay before retrying a log that could not be created.
const LOG_RETRY: Duration = Duration::from_secs(10);

/// How long an image may wait for the disk before newer images end their leaderships without it.
const SLOW_APPLY: Duration = Duration::from_millis(250);

/// Applies each new image until shutdown. Applies the newest image again periodically if a log
/// could not be created.
pub(crate) fn follow(broker: &Arc<Broker>, applied: watch::Sender<i64>, shutdown: &Shutdown) {
    let broker = Arc::clone(broker);
    let shutdown = shutdown.clone();
    broker
        .tasks
        .clone()
        .spawn("follow the metadata", async move {
            let mut images = broker.metadata.subscribe();
            // The subscription does not report earlier changes.
            apply_newest(&broker, &applied).await;
            loop {
                tokio::select! {
                    () = shutdown.cancelled() => return,
                    changed = images.changed() => if changed.is_err() { return },
                    () = broker.replicas.restored() => {}
                    () = broker.clock.sleep(LOG_RETRY) => if !broker.replicas.has_failed() { continue },
                }
                images.mark_unchanged();
                apply_newest(&broker, &applied).await;
            }
        });
}

async fn apply_newest(broker: &Arc<Broker>, applied: &watch::Sender<i64>) {
    let image = broker.metadata.image();
    let now = broker.clock.instant();
    broker.leaving_brokers.update(image.cluster(), now);
    apply_image(broker, image, applied).await;
}

/// Updates the broker's settings, partitions and coordinators to match an image.
pub(crate) async fn apply_image(
    broker: &Arc<Broker>,
    image: Arc<Image>,
    applied: &watch::Sender<i64>,
) {
    if broker.is_replaced_in(&image) {
        // The leaderships in this image belong to the other process. This one is about to stop.
        return;
    }
    broker.replicas.expect(&image);
    strandline_undo::follow_purged_copies(&broker.replicas, &image);
    let racks = image.cluster().brokers();
    broker
        .zones
        .follow(racks.map(|broker| (broker.id, broker.rack.as_deref())));
    let settings_changed = configs::follow(&broker.config, &image, broker.node_id);
    broker.quotas.follow(&image, broker.config.get());
    let replicas = Arc::clone(&broker.replicas);
    let offset = image.offset();
    let followed = Arc::clone(&image);
    let tls = Arc::clone(&broker.network.tls);
    let config = broker.config.get();
    broker
        .log_dirs
        .cordon(config.cordoned_dirs().map(Into::into).collect());
    let apply = move || {
        // The first image has no changed settings, but may name other stores than the file does.
        tls.follow(&config);
        let access = image.import().and_then(|import| import.access.as_ref());
        tls.follow_import(access.map(|access| access.0.as_str()));
        if settings_changed {
            replicas.refresh_configs();
        }
        replicas.apply(&image)
    };
    let result = tokio::select! {
        result = broker.io.run(apply) => result,
        never = resign_superseded(broker) => never,
    };
    let mut change = match result {
        Ok(change) => change,
        Err(PoolError::Stopped(_)) => return,
        Err(PoolError::Panicked { message, .. }) => {
            // Stop the broker, which would otherwise continue with outdated partitions.
            let task = "apply the metadata";
            broker.tasks.note_panic(TaskPanic { task, message });
            return;
        }
    };
    move_coordinators(broker, &followed, &change);
    // The records of a topic in its undo window stay in the bucket.
    change.stopped.retain(|stopped| {
        followed.topics().by_id(stopped.topic_id).is_none()
            && followed.undo().topic(stopped.topic_id).is_none()
    });
    // The groups of a replay broker follow the topics of its source.
    if broker.replay().is_none() {
        broker.groups.on_applied(followed);
    }
    broker.followed.update(&broker.replicas, &broker.zones);
    for topic in &change.deleted {
        broker.metrics.topics.forget(topic);
    }
    if !change.stopped.is_empty() {
        deletion::delete_remote(&broker.host(), change.stopped);
    }
    if settings_changed && broker.listeners.are_open() {
        reconfigure(broker).await;
    }
    applied.send_replace(offset);
}

/// Ends the leaderships that have moved, while a hanging disk delays an image. Never returns.
async fn resign_superseded<T>(broker: &Broker) -> T {
    loop {
        broker.clock.sleep(SLOW_APPLY).await;
        let image = broker.metadata.image();
        move_coordinators(broker, &image, &broker.replicas.resign_superseded(&image));
    }
}

/// Loads and unloads coordinators after changes of leadership and topic deletions.
fn move_coordinators(broker: &Broker, image: &Image, change: &Applied) {
    let count_of = |name: &str| {
        let topic = image.topics().by_name(name);
        topic.map_or(0, |t| {
            i32::try_from(t.partitions().len()).unwrap_or(i32::MAX)
        })
    };
    // Handle deletions before starting coordinators, because the same image may have recreated the
    // topic.
    let is_gone = |name: &str| {
        let mut deleted = change.deleted.iter();
        deleted.any(|topic: &TopicName| topic.as_str() == name)
    };
    let groups = &broker.groups;
    let transactions = &broker.transactions;
    if is_gone(CONSUMER_OFFSETS_TOPIC) {
        groups.shards.on_deleted();
    }
    if is_gone(TRANSACTION_STATE_TOPIC) {
        transactions.shards.on_deleted();
    }
    let shares = &broker.share_states.local;
    if is_gone(SHARE_GROUP_STATE_TOPIC) {
        shares.shards.on_deleted();
    }
    for partition in &change.resigned {
        match partition.id.topic.as_str() {
            CONSUMER_OFFSETS_TOPIC => groups.shards.on_resigned(partition),
            SHARE_GROUP_STATE_TOPIC => shares.shards.on_resigned(partition),
            TRANSACTION_STATE_TOPIC => transactions.shards.on_resigned(partition),
            _ => {}
        }
    }
    // Remove the offsets of deleted topics before starting new coordinators. A new coordinator may
    // load offsets for a recreated topic with the same name, and those must be kept.
    groups.on_topics_deleted(&change.deleted);
    transactions.follow_rewinds();
    for partition in &change.reelected {
        // Another broker may have led briefly and written markers with a higher coordinator epoch.
        // Reload the transaction coordinator with the new epoch, or its markers would be fenced.
        // Group coordinators need no reload, because the local log has not changed.
        if partition.id.topic.as_str() == TRANSACTION_STATE_TOPIC {
            transactions.shards.on_resigned(partition);
            transactions.on_elected(partition, count_of(TRANSACTION_STATE_TOPIC));
        }
    }
    for partition in &change.started {
        let topic = partition.id.topic.as_str();
        match topic {
            CONSUMER_OFFSETS_TOPIC => groups.on_elected(partition, count_of(topic)),
            SHARE_GROUP_STATE_TOPIC => shares.on_elected(partition, count_of(topic)),
            TRANSACTION_STATE_TOPIC => transactions.on_elected(partition, count_of(topic)),
            _ => {}
        }
    }
}

/// Applies changed settings to the components that do not reload them automatically.
async fn reconfigure(broker: &Arc<Broker>) {
    if let Err(error) = broker.cleaner.start() {
        tracing::error!(%error, "cannot start a log cleaner thread");
    }
    broker.listeners.follow_settings(broker, Vec::new()).await;
}

/// Starts the periodic work.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &Shutdown) {
    let settings = &broker.config.get().settings;
    let ms = |n: i64| Duration::from_millis(u64::try_from(n).unwrap_or(1).max(1));
    every(
        broker,
        shutdown,
        ms(settings.log_retention_check_interval_ms),
        |broker| {
            let now_ms = broker.clock.now_ms();
            for partition in broker.replicas.led_and_followed() {
                if let Err(e) = local_retention::apply(&partition, now_ms)
                    && !partition.log.is_offline()
                {
                    tracing::error!(partition = %partition.id, error = %e, "cannot apply local retention: retrying at the next check");
                }
            }
            if broker.log_dirs.strays().folders > 0 {
                // Scan the stray directories again, because an operator may have deleted some.
                let image = broker.metadata.image();
                let was_removed = |topic_id| image.topics().was_removed(topic_id);
                broker.log_dirs.remove_strays(&was_removed);
            }
        },
    );
    let producers = i64::from(settings.producer_id_expiration_check_interval_ms);
    every(broker, shutdown, ms(producers), |broker| {
        let now_ms = broker.clock.now_ms();
        for partition in broker.replicas.led_and_followed() {
            partition.log.producers().expire(now_ms);
        }
    });
    every(
        broker,
        shutdown,
        ms(settings.replica_high_watermark_checkpoint_interval_ms),
        |broker| {
            broker.log_dirs.checkpoint();
            huge_pages::disable_if_idle();
        },
    );
    every(
        broker,
        shutdown,
        ms(settings.offsets_retention_check_interval_ms),
        |broker| {
            broker
                .share_states
                .local
                .drop_deleted_topics(&broker.metadata.image());
        },
    );
    every(broker, shutdown, SPACE_CHECK_INTERVAL, free_full_disks);
    leader_balance::start(
        &broker.metadata,
        &broker.config.get(),
        &broker.clock,
        &broker.tasks,
        shutdown,
    );
    give_back_memory(broker, shutdown);
    limit_freed_memory(broker, shutdown);
}

/// Keeps the allocator from holding freed memory while the broker uses 40 % of its limit.
fn limit_freed_memory(broker: &Arc<Broker>, shutdown: &Shutdown) {
    let io = broker.io.clone();
    let clock = broker.clock.clone();
    let bytes = broker.config.get().strandline.memory_bytes / 5 * 2;
    let watch = async move {
        while let Ok(resident) = io.run(move || freed_memory::give_back_above(bytes)).await {
            // Memory rarely grows faster than 1 MiB per ms.
            let wait_ms = (bytes.saturating_sub(resident) >> 20).clamp(50, 10_000);
            clock.sleep(Duration::from_millis(wait_ms)).await;
        }
    };
    broker
        .tasks
        .spawn_until("limit freed memory", shutdown, watch);
}

/// Frees as much space as possible on full disks.
fn free_full_disks(broker: &Arc<Broker>) {
    if !broker.log_dirs.poll_disk_full() {
        return;
    }
    let now_ms = broker.clock.now_ms();
    for partition in broker.replicas.led_and_followed() {
        if partition.log.disk().is_full()
            && let Err(error) = local_retention::free_space(&partition, now_ms)
            && !partition.log.is_deleted()
        {
            tracing::warn!(partition = %partition.id, %error, "cannot free space on a full disk");
        }
    }
}

/// Returns freed memory to the operating system once the broker is quiet. Uses a pool thread only
/// when there is work to do.
fn give_back_memory(broker: &Arc<Broker>, shutdown: &Shutdown) {
    let io = broker.io.clone();
    let clock = broker.clock.clone();
    let tasks = &broker.tasks;
    tasks.spawn_until("give back memory", shutdown, async move {
        loop {
            clock.tick(FREED_MEMORY_CHECK_INTERVAL).await;
            if freed_memory::is_due() && is_pool_stopped(&io.run(freed_memory::give_back).await) {
                return;
            }
        }
    });
}

/// Runs `work` on the I/O pool at each interval until shutdown.
fn every(broker: &Arc<Broker>, shutdown: &Shutdown, interval: Duration, work: fn(&Arc<Broker>)) {
    let tasks = &broker.tasks;
    let broker = Arc::clone(broker);
    tasks.spawn_until("periodic work", shutdown, async move {
        loop {
            broker.clock.tick(interval).await;
            let on_pool = Arc::clone(&broker);
            if is_pool_stopped(&broker.io.run(move || work(&on_pool)).await) {
                return;
            }
        }
    });
}

/// Returns whether the pool has stopped. A panic is logged and does not stop periodic work.
fn is_pool_stopped<T>(done: &Result<T, PoolError>) -> bool {
    matches!(done, Err(PoolError::Stopped(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periodic_work_continues_after_a_panic() {
        let pool = "io";
        let panicked = PoolError::Panicked {
            pool,
            message: "once".to_owned(),
        };
        assert!(!is_pool_stopped::<()>(&Err(panicked)) && !is_pool_stopped(&Ok(())));
        assert!(is_pool_stopped::<()>(&Err(PoolError::Stopped(pool))));
    }
}
