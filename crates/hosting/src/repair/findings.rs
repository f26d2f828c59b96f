//! Sums up the damage and the repairs, for the metrics and the console.

use std::sync::atomic::Ordering;

use crate::host::Host;
use crate::tier_state::gaps;

/// The damage that this broker knows of.
#[derive(Debug, Clone, Copy, Default)]
pub struct Findings {
    /// The damaged ranges in its logs.
    pub on_disk: usize,
    /// The damaged or missing objects of the partitions that it leads, and their chains that lack manifests.
    pub in_bucket: usize,
    /// The repairs of its logs since its start.
    pub repaired_on_disk: u64,
    /// The repairs of objects.
    pub repaired_in_bucket: u64,
    /// When the scrub's last full pass began. `None` before the end of the first one.
    pub scrubbed_ms: Option<i64>,
    /// The bytes that the scrub has checked since the broker's start.
    pub scrubbed_bytes: u64,
}

/// Returns what this broker knows.
pub fn findings(host: &Host) -> Findings {
    let suspected_damage = &host.replicas.broker_context().suspected_damage;
    let mut all = Findings {
        repaired_on_disk: suspected_damage.repaired_on_disk.load(Ordering::Relaxed),
        repaired_in_bucket: suspected_damage.repaired_in_bucket.load(Ordering::Relaxed),
        scrubbed_ms: *suspected_damage.scrubbed_ms.lock(),
        scrubbed_bytes: suspected_damage.scrubbed_bytes.load(Ordering::Relaxed),
        ..Findings::default()
    };
    for key in suspected_damage.keys() {
        let leads = host.replicas.by_id(key.0, key.1).is_ok();
        let start = host
            .replicas
            .hosted_by_id(key)
            .map_or(0, |partition| partition.log.local_log_start_offset());
        suspected_damage.with(key, |damage| {
            all.on_disk += damage
                .corrupt_ranges
                .iter()
                .filter(|range| range.end > start)
                .count();
            all.in_bucket += damage
                .objects
                .values()
                .filter(|object| leads && object.confirmed.is_some())
                .count();
        });
    }
    let led = host.replicas.led();
    all.in_bucket += led
        .iter()
        .filter(|partition| gaps::is_unaccounted(partition))
        .count();
    all
}
