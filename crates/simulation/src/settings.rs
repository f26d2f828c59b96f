//! The settings of a run, and its clocks.

use strandline_partition::Now;
use strandline_partition::tiering::Settings;

use crate::events::Entry;
use crate::random::Random;

const HOUR_MS: i64 = 3_600_000;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;
/// The wall clock runs this much faster than the replicas' timers, so that a run lasts for weeks.
const WALL_FACTOR: i64 = 300_000;
/// Backoffs and the wait for a cut pass this much faster.
const MONOTONIC_FACTOR: i64 = 10;
/// A record's value is the time of its append in ms times this, plus a counter.
pub(crate) const VALUES_PER_MS: u64 = 1000;

/// The topic of one run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Topic {
    pub(crate) settings: Settings,
    pub(crate) record_bytes: u64,
    pub(crate) has_transactions: bool,
}

/// Returns the settings of a tiered topic in a new cluster.
pub fn default_settings() -> Settings {
    Settings {
        remote_storage_enable: true,
        may_have_chain: true,
        is_cheap: true,
        is_deleting: true,
        segment_bytes: 1 << 30,
        segment_ms: 7 * DAY_MS,
        span_ms: 7 * DAY_MS,
        min_expired_bytes: 4 << 20,
        retention_ms: 7 * DAY_MS,
        retention_bytes: -1,
        local_retention_ms: HOUR_MS,
        local_retention_bytes: -1,
        remote_copy_lag_bytes: -1,
        max_delay_ms: DAY_MS,
        retention_check_interval_ms: 300_000,
        sweep_interval_ms: 7 * DAY_MS,
        ..Settings::default()
    }
}

impl Topic {
    /// Three of four topics have the defaults.
    pub(crate) fn draw(random: &mut Random) -> Self {
        // A quiet partition waits for the upload delay, and a busier one rolls early.
        let record_bytes = [1 << 10, 1 << 20, 16 << 20][random.below(3)];
        let mut settings = default_settings();
        if random.chance(25) {
            settings.is_cheap = random.chance(50);
            settings.retention_ms = -1;
            settings.retention_bytes = 20 * record_bytes as i64;
        }
        Self {
            settings,
            record_bytes,
            has_transactions: random.chance(40),
        }
    }
}

/// Returns the time of the background work.
pub(crate) fn clocks(now_ms: i64) -> Now {
    Now {
        wall_ms: now_ms * WALL_FACTOR,
        monotonic_ms: now_ms * MONOTONIC_FACTOR,
    }
}

/// Returns the wall time of a record's append.
pub(crate) fn timestamp(entry: &Entry) -> i64 {
    clocks((entry.value / VALUES_PER_MS) as i64).wall_ms
}
