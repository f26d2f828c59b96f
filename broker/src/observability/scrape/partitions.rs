//! The metrics of the partitions on this broker: offsets, sizes, in-sync replicas and tier lag.

use std::cmp::Ordering;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use strandline_hosting::tier_state::lag;
use strandline_hosting::work::Kind;
use strandline_hosting::{Partition, repair, restore_task};
use strandline_telemetry::{Labels, Page};

use crate::broker::Broker;
use crate::observability::health::{LocalLog, local_log};
use crate::observability::scrape::detail::Detail;

type Labelled = (Labels, Arc<Partition>);

pub(super) fn write(page: &mut Page, broker: &Broker, detail: Detail) {
    let led = broker.replicas.led();
    let followed = broker.replicas.followed();
    let led = labelled(led, detail);
    let followed = labelled(followed, detail);
    write_counts(page, &led, followed.len());
    write_failures(page, broker);
    write_halts(page, broker, &led);
    write_damage(page, broker);
    // A sum of offsets would jump at each change of a leader.
    if detail == Detail::Partition {
        write_offsets(page, &led);
    }
    write_tier_lag(page, &led, detail, broker.clock.now_ms());
    let hosted = led.iter().chain(&followed);
    page.gauges(
        &["kafka_log_log_size"],
        "Bytes of a replica's segments on the local disk",
        detail.fold(
            hosted.map(|(labels, p)| (labels, p.log.segments().size_in_bytes())),
            u64::saturating_add,
        ),
    );
    for (name, help, order) in [
        (
            "kafka_cluster_partition_underminisr",
            "1 if too few replicas are in sync for acks=all",
            Ordering::Less,
        ),
        (
            "kafka_cluster_partition_atminisr",
            "1 if just enough replicas are in sync for acks=all",
            Ordering::Equal,
        ),
    ] {
        let samples = led.iter();
        let samples = samples.map(|(l, p)| (l, u64::from(p.compare_isr_to_minimum() == order)));
        page.gauges(&[name], help, detail.fold(samples, u64::saturating_add));
    }
}

fn labelled(partitions: Vec<Arc<Partition>>, detail: Detail) -> Vec<Labelled> {
    let labels = |p: &Partition| detail.labels(Labels::of("topic", &p.id.topic), p.id.partition);
    partitions.into_iter().map(|p| (labels(&p), p)).collect()
}

fn write_counts(page: &mut Page, led: &[Labelled], followed: usize) {
    let count = |is: fn(&Partition) -> bool| led.iter().filter(|(_, p)| is(p)).count();
    let mut write = |ours: &str, kafka: &str, help: &str, count: usize| {
        let kafka = format!("kafka_server_replicamanager_{kafka}");
        page.gauge(&[ours, &kafka], help, count);
    };
    write(
        "strandline_partitions",
        "leadercount",
        "Partitions that this broker leads",
        led.len(),
    );
    write(
        "strandline_replicas",
        "partitioncount",
        "Partitions that this broker leads or follows",
        led.len() + followed,
    );
    write(
        "strandline_under_replicated_partitions",
        "underreplicatedpartitions",
        "Partitions that this broker leads and that have replicas out of sync",
        count(|p| p.members().is_under_replicated()),
    );
    write(
        "strandline_under_min_isr_partitions",
        "underminisrpartitioncount",
        "Partitions that this broker leads and that reject acks=all",
        count(|p| p.compare_isr_to_minimum().is_lt()),
    );
    write(
        "strandline_at_min_isr_partitions",
        "atminisrpartitioncount",
        "Partitions that this broker leads and that cannot lose another in-sync replica",
        count(|p| p.compare_isr_to_minimum().is_eq()),
    );
    write(
        "strandline_reassigning_partitions",
        "reassigningpartitions",
        "Partitions that this broker leads and that a reassignment adds replicas to",
        count(|p| p.members().is_gaining_replicas()),
    );
}

/// Counts the assigned replicas that have no working log. The other metrics omit them.
fn write_failures(page: &mut Page, broker: &Broker) {
    let mut unserved = 0;
    let mut offline = 0;
    for topic in broker.metadata.image().topics().iter() {
        for (partition, index) in topic.partitions().iter().zip(0..) {
            if partition.replicas.contains(&broker.node_id) {
                let log = local_log(broker, topic, index);
                let is_leader = partition.leader == Some(broker.node_id);
                unserved += usize::from(is_leader && log != LocalLog::Open);
                offline += usize::from(log == LocalLog::Failed);
            }
        }
    }
    page.gauge(
        &["strandline_unserved_partitions"],
        "Partitions that this broker should lead, but whose log is offline or not open yet",
        unserved,
    );
    page.gauge(
        &[
            "strandline_offline_replicas",
            "kafka_server_replicamanager_offlinereplicacount",
        ],
        "Replicas on this broker whose log has failed or cannot be opened",
        offline,
    );
}

fn write_halts(page: &mut Page, broker: &Broker, led: &[Labelled]) {
    let count = |kind| led.iter().filter(|(_, p)| p.is_halted(kind)).count();
    let is_cut_coordinator =
        broker.metadata.image().cluster().cut_coordinator() == Some(broker.node_id);
    let refused = broker.cuts.refused.load(Relaxed) * usize::from(is_cut_coordinator);
    let halted = [
        (Kind::Compaction.name(), count(Kind::Compaction)),
        (Kind::Cut.name(), count(Kind::Cut) + refused),
        ("replica", broker.log_dirs.halted_logs()),
        ("restore", restore_task::halted(&broker.host())),
    ];
    let halted = halted.map(|(work, count)| (Labels::of("work", work), count));
    page.gauges(
        &["strandline_halted_partitions"],
        "Partitions whose work has stopped, because it would have broken an invariant",
        halted.iter().map(|(labels, count)| (labels, *count)),
    );
}

fn write_damage(page: &mut Page, broker: &Broker) {
    let found = repair::findings(&broker.host());
    let [disk, bucket] = ["disk", "bucket"].map(|place| Labels::of("place", place));
    page.gauges(
        &["strandline_damage_findings"],
        "Damaged ranges in this broker's logs, and damaged or missing objects of its chains, that are not repaired",
        [(&disk, found.on_disk), (&bucket, found.in_bucket)],
    );
    page.counters(
        &["strandline_repairs_total"],
        "Repairs of damaged records and objects from an intact copy",
        [
            (&disk, found.repaired_on_disk),
            (&bucket, found.repaired_in_bucket),
        ],
    );
    page.counters(
        &["strandline_scrubbed_bytes_total"],
        "Bytes of objects that the scrub has checked",
        [(Labels::default(), found.scrubbed_bytes)],
    );
    page.gauge(
        &["strandline_scrub_last_full_pass_timestamp_seconds"],
        "Start of the scrub's last full pass over this broker's chains, or 0",
        found.scrubbed_ms.unwrap_or(0) / 1000,
    );
}

fn write_offsets(page: &mut Page, led: &[Labelled]) {
    page.gauges(
        &[
            "strandline_partition_log_start_offset",
            "kafka_topic_partition_oldest_offset",
        ],
        "First offset in either tier",
        led.iter().map(|(l, p)| (l, p.log.log_start_offset())),
    );
    page.gauges(
        &[
            "strandline_partition_high_watermark",
            "kafka_topic_partition_current_offset",
        ],
        "Offset after the last committed record",
        led.iter().map(|(l, p)| (l, p.log.high_watermark())),
    );
    page.gauges(
        &[
            "strandline_partition_log_end_offset",
            "kafka_log_log_logendoffset",
        ],
        "Offset of the next record",
        led.iter().map(|(l, p)| (l, p.log.log_end_offset())),
    );
}

fn write_tier_lag(page: &mut Page, led: &[Labelled], detail: Detail, now_ms: i64) {
    let mut lags = Vec::new();
    let mut overdue = 0;
    for (labels, partition) in led {
        if partition.config().remote_storage_enable {
            let lag = lag::tier_lag(partition, now_ms);
            overdue += usize::from(lag::is_overdue(partition, lag));
            lags.push((labels, lag));
        }
    }
    page.gauges(
        &["strandline_tier_lag_bytes"],
        "Bytes of a partition that are not in the bucket yet",
        detail.fold(
            lags.iter().map(|(labels, lag)| (*labels, lag.bytes)),
            u64::saturating_add,
        ),
    );
    page.gauges(
        &["strandline_tier_lag_seconds"],
        "Age of the oldest record of a partition that is not in the bucket yet",
        detail.fold(
            lags.iter()
                .map(|(labels, lag)| (*labels, lag.age_ms / 1000)),
            i64::max,
        ),
    );
    page.gauge(
        &["strandline_tier_overdue_partitions"],
        "Partitions whose tier lag exceeds twice their strandline.tier.max.delay.ms, or whose uploads have failed for an hour",
        overdue,
    );
}
