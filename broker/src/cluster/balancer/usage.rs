//! Measures this broker's replicas and its free disk space.

use strandline_balancer::messages::{ReplicaUsage, Usage};
use strandline_hosting::Host;
use strandline_hosting::tier_state::lag;

/// Blocks on the disk.
pub(super) fn measure(host: &Host) -> Usage {
    let partitions = host.replicas.led_and_followed();
    let replicas = partitions.iter().map(|partition| ReplicaUsage {
        topic_id: partition.log.topic_id(),
        partition: partition.id.partition,
        local_bytes: partition.log.segments().size_in_bytes(),
        copy_bytes: lag::bytes_to_copy(partition),
        tiered_bytes: lag::tiered_bytes(partition),
    });
    let replicas: Vec<_> = replicas.collect();
    let percent = host.config.get().strandline.disk_watermark_percent;
    let dirs = host.log_dirs.all().iter();
    let spaces = dirs.filter(|dir| !dir.is_offline() && !dir.is_full());
    let spaces = spaces.filter_map(|dir| {
        // As for the watermark, blocks that the broker cannot get are no part of the disk.
        let (used, free) = dir.usage()?;
        let total = used.saturating_add(free);
        let inside = partitions.iter().zip(&replicas);
        let inside = inside.filter(|(partition, _)| partition.log.is_in(dir.path()));
        // Above the watermark, the broker deletes its copies of tiered records.
        let copies =
            inside.map(|(_, replica)| replica.local_bytes.saturating_sub(replica.copy_bytes));
        let free = free.saturating_add(copies.sum());
        Some(free.saturating_sub(total / 100 * (100 - percent)))
    });
    // A new replica may go to any of these directories, and they may share a disk.
    let room_bytes = spaces.min().unwrap_or(0);
    Usage {
        room_bytes,
        replicas,
        traffic: Vec::new(),
    }
}
