//! Measures each disk, and the space of its logs that uploads can free. This blocks on the disks.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::Arc;

use strandline_partition::tiering::disk::{Disk, LogSpace};
use strandline_types::{BrokerId, Offset};

use crate::host::Host;
use crate::partition::Partition;
use crate::tier_state::{demand, gaps, local_retention, snapshot};
use crate::tiering::disk_pressure::leaders::Blocked;

/// A file system with log directories.
pub(super) struct MeasuredDisk {
    pub(super) disk: Disk,
    pub(super) dirs: Vec<PathBuf>,
    /// Whether its producers may be throttled. A full disk refuses them instead.
    pub(super) is_watched: bool,
    /// Empty if the disk is under no pressure, or also holds the bucket.
    pub(super) logs: Vec<MeasuredLog>,
}

/// A tiered log.
pub(super) struct MeasuredLog {
    pub(super) partition: Arc<Partition>,
    pub(super) space: LogSpace,
    pub(super) active_base: Offset,
    /// The leader, if it is another broker.
    pub(super) leader: Option<BrokerId>,
    /// Whether that leader has said that it cannot upload the log.
    pub(super) is_blocked: bool,
    pub(super) may_drop: bool,
}

pub(super) fn measure(host: &Host, blocked: &Blocked) -> Vec<MeasuredDisk> {
    let percent = host.config.get().strandline.disk_watermark_percent;
    let mut disks = BTreeMap::new();
    for dir in host
        .log_dirs
        .all()
        .iter()
        .filter(|directory| !directory.is_offline() && percent < 100)
    {
        if let Ok(found) = dir.path().metadata()
            && let Some((used, free)) = dir.usage()
        {
            let measured = disks.entry(found.dev()).or_insert_with(|| MeasuredDisk {
                disk: Disk::new(used, free, percent),
                dirs: Vec::new(),
                is_watched: !dir.is_full(),
                logs: Vec::new(),
            });
            measured.dirs.push(dir.path().to_owned());
        }
    }
    let store = host.replicas.broker_context().store_folder.as_deref();
    for measured in disks.values_mut() {
        let has_store = store
            .zip(measured.dirs.first())
            .is_some_and(|(store, dir)| snapshot::is_same_disk(store, dir));
        if has_store || !measured.disk.is_near_watermark() && !measured.disk.can_fill_quickly() {
            measured.is_watched = false;
            continue;
        }
        let mut all = host.replicas.led_and_followed();
        all.retain(|p| {
            measured.dirs.iter().any(|dir| p.log.is_in(dir)) && snapshot::may_free_copies(p)
        });
        measured
            .logs
            .extend(all.into_iter().map(|p| measure_log(p, blocked)));
    }
    disks.into_values().collect()
}

fn measure_log(partition: Arc<Partition>, blocked: &Blocked) -> MeasuredLog {
    let (tiered_end, leader) = {
        let replica = partition.replica();
        (
            replica.last_known_tiered_end(),
            replica.followed_leader().map(|leader| leader.0),
        )
    };
    let of_leader = leader.and_then(|id| blocked.get(&id));
    let is_blocked = of_leader.is_some_and(|partitions| partitions.contains(&partition.identity()));
    let can_upload = match leader {
        Some(_) => !is_blocked && snapshot::is_uploading(&partition),
        None => !demand::is_blocked(&partition),
    };
    let offsets = partition.log.offsets();
    let active_base = partition.log.segments().active_base_offset();
    // Slower producers would only prolong an open transaction.
    let is_in_transaction = |base| offsets.last_stable < offsets.high_watermark.min(base);
    let mut space = LogSpace::default();
    let mut base = offsets.local_log_start;
    let pinned = local_retention::unpinned(&partition, Offset::MAX);
    for segment in partition.log.segments().statuses() {
        let is_tiered = segment.next_offset <= tiered_end;
        let is_held = segment.next_offset > pinned || !is_tiered && is_in_transaction(base);
        let can_leave = is_tiered || can_upload;
        match (segment.next_offset > active_base, is_tiered) {
            _ if is_held => space.held += segment.bytes,
            _ if !can_leave => {}
            (true, _) => space.active += segment.bytes,
            (false, true) => space.copies += segment.bytes,
            (false, false) => space.sealed += segment.bytes,
        }
        base = segment.next_offset;
    }
    let may_drop = gaps::has_drop_policy(&partition);
    MeasuredLog {
        partition,
        space,
        active_base,
        leader,
        is_blocked,
        may_drop,
    }
}
