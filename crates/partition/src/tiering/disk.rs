//! Decides how a disk stays below its watermark: which logs roll, and how fast producers may write.
//!
//! The *budget* is the space below the watermark that other data leaves for un-tiered records. Active
//! segments may take its first part. The rest, the *margin*, is for records that wait for their upload.
//! The producers' rate halves repeatedly as the margin fills. It therefore settles at the store's rate
//! without measuring it, and a long upload slows producers down without stopping them.

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
const MAX_MARGIN_BYTES: u64 = 32 * GIB;
/// The rate starts at this many margins per second, and halves `HALVINGS` times within the margin.
const MARGINS_PER_S: f64 = 2.0;
const HALVINGS: f64 = 13.0;
/// No broker takes more, so this rate needs no limit.
const UNLIMITED_BYTES_PER_S: u64 = 4 * GIB;
/// If other data leaves less space, uploads cannot keep the disk from filling.
const MIN_THROTTLED_BYTES: u64 = 16 * MIB;
/// A smaller segment rolls only if the disk has no room for one such segment per log.
const MIN_ROLL_BYTES: u64 = 4 * MIB;

/// The usage of a disk, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Disk {
    used: u64,
    free: u64,
    watermark: u64,
}

/// The space of a log that uploads can free, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogSpace {
    /// Sealed segments that are in the bucket.
    pub copies: u64,
    /// Sealed segments that can be uploaded.
    pub sealed: u64,
    /// The active segment, if it can be uploaded.
    pub active: u64,
    /// Segments that must stay until a transaction ends, or an object is repaired.
    pub held: u64,
}

/// A limit on the producers of a disk's logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Throttle {
    /// The rate for all logs together. `None` if the disk is too empty to need one.
    pub bytes_per_s: Option<u64>,
    /// Whether the leaders on other brokers must keep it too. If other data has taken the disk, it rather
    /// fills up and leaves the ISR than slow down the cluster.
    pub binds_leaders: bool,
    /// Whether a quarter of the margin is used, which shows that the store is the bottleneck.
    pub is_backlogged: bool,
    /// Whether the budget is used up, so that records may be refused.
    pub is_exhausted: bool,
}

impl Disk {
    /// Describes a disk whose watermark is at `percent`.
    pub fn new(used: u64, free: u64, percent: u64) -> Self {
        let watermark = used.saturating_add(free) / 100 * percent;
        Self {
            used,
            free,
            watermark,
        }
    }

    /// Returns `false` if the decisions are harmless without the logs' sizes.
    pub fn is_near_watermark(&self) -> bool {
        self.used > self.watermark - margin(self.watermark)
    }

    /// Returns `true` if producers could fill the disk within about a second.
    pub fn can_fill_quickly(&self) -> bool {
        self.free < UNLIMITED_BYTES_PER_S
    }

    /// Returns how many bytes of tiered copies must go.
    pub fn surplus(&self) -> u64 {
        self.used.saturating_sub(self.watermark - self.headroom())
    }

    /// The space that takes new records while copies are deleted.
    fn headroom(&self) -> u64 {
        (self.watermark / 4).min(2 * GIB)
    }

    /// Returns the un-tiered bytes, their budget, and the space that they could take on the whole disk.
    fn shares(&self, logs: &[LogSpace]) -> (u64, u64, u64) {
        let untiered: u64 = logs.iter().map(|log| log.sealed + log.active).sum();
        // The logs also count the records that are not written yet.
        let own = self
            .used
            .min(untiered + logs.iter().map(|log| log.copies).sum::<u64>());
        (
            untiered,
            self.watermark.saturating_sub(self.used - own),
            own + self.free,
        )
    }

    /// Returns the positions of the logs that must roll, largest first. With `Some`, all sealed segments
    /// must be uploaded now.
    pub fn rolls(&self, logs: &[LogSpace]) -> Option<Vec<usize>> {
        let (untiered, budget, most) = self.shares(logs);
        let allowed = budget - margin(budget);
        if untiered <= allowed {
            return None;
        }
        let min_bytes = (most / 8 / logs.len() as u64).clamp(1, MIN_ROLL_BYTES);
        let mut sizes: Vec<_> = logs.iter().map(|log| log.active).zip(0..).collect();
        sizes.sort_unstable_by(|a, b| b.cmp(a));
        let mut left: u64 = sizes.iter().map(|size| size.0).sum();
        let is_crowded = self.is_crowded(budget);
        let largest = sizes.into_iter().take_while(|(bytes, _)| {
            let is_needed = left > allowed && (!is_crowded || *bytes >= min_bytes);
            left -= bytes;
            is_needed
        });
        Some(largest.map(|entry| entry.1).collect())
    }

    /// Returns the positions of the logs whose producers must wait, because their held segments
    /// would otherwise take the budget of all others.
    pub fn holds(&self, logs: &[LogSpace]) -> Vec<usize> {
        let budget = self.shares(logs).1;
        let held = logs.iter().map(|log| log.held).sum::<u64>();
        if budget > self.headroom() || held < self.headroom() / 2 {
            return Vec::new();
        }
        let least =
            (held / 2 / logs.iter().filter(|log| log.held > 0).count().max(1) as u64).max(1);
        (0..logs.len())
            .filter(|at| logs[*at].held >= least)
            .collect()
    }

    /// Returns `true` if a follower's held logs must take no records at all. The request needs some time
    /// to reach their leaders.
    pub fn must_stop(&self) -> bool {
        self.used > self.watermark - self.headroom() / 4
    }

    /// Returns `true` if other data has taken nearly all the space below the watermark.
    fn is_crowded(&self, budget: u64) -> bool {
        budget <= self.headroom() / 2
    }

    /// Returns `None` if slower producers would not save the disk.
    pub fn throttle(&self, logs: &[LogSpace]) -> Option<Throttle> {
        let (untiered, budget, most) = self.shares(logs);
        let is_crowded = self.is_crowded(budget);
        if is_crowded && most < MIN_THROTTLED_BYTES {
            return None;
        }
        let budget = if is_crowded { most / 2 } else { budget };
        let margin = margin(budget).max(1);
        let filled = untiered.saturating_sub(budget - margin) as f64 / margin as f64;
        let rate = MARGINS_PER_S * margin as f64 * (-HALVINGS * filled).exp2();
        // The deletion of copies can be slow too.
        let rate = (rate as u64).min(self.free.saturating_sub(margin / 8).max(self.free / 16));
        Some(Throttle {
            bytes_per_s: (rate < UNLIMITED_BYTES_PER_S).then_some(rate),
            binds_leaders: !is_crowded,
            is_backlogged: filled > 0.25,
            is_exhausted: untiered >= budget,
        })
    }
}

fn margin(budget: u64) -> u64 {
    (budget / 2).min(MAX_MARGIN_BYTES)
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    fn disk(total: u64, other: u64, logs: &[LogSpace]) -> Disk {
        let used = other
            + logs
                .iter()
                .map(|log| log.copies + log.sealed + log.active)
                .sum::<u64>();
        Disk::new(used, total - used, 90)
    }

    fn active(mib: u64) -> LogSpace {
        LogSpace {
            active: mib * MIB,
            ..LogSpace::default()
        }
    }

    #[test]
    fn only_the_largest_logs_roll() {
        let rolls = |other, logs: &[LogSpace]| disk(1000 * MIB, other * MIB, logs).rolls(logs);
        let logs = [100, 200, 1, 140].map(active);
        assert_eq!(rolls(0, &logs), None);
        assert_eq!(rolls(100, &logs), Some(vec![1]));
        assert_eq!(rolls(500, &logs), Some(vec![1, 3]));
        assert_eq!(
            rolls(920, &[1, 5].map(active)),
            Some(vec![1]),
            "a crowded disk makes no tiny objects"
        );
    }

    #[test]
    fn only_logs_that_hold_much_of_a_crowded_disk_wait() {
        let holds = |other: u64, held: [u64; 3]| {
            let logs = held.map(|mebibytes| LogSpace {
                held: mebibytes * MIB,
                ..active(1)
            });
            disk(1000 * MIB, (other + held.iter().sum::<u64>()) * MIB, &logs).holds(&logs)
        };
        assert_eq!(holds(0, [600, 2, 0]), [0; 0]);
        assert_eq!(holds(0, [700, 2, 0]), [0]);
        assert_eq!(holds(0, [350, 0, 350]), [0, 2]);
        assert_eq!(holds(800, [20, 2, 0]), [0; 0], "other data is the cause");
    }

    #[test]
    fn other_data_does_not_slow_down_the_cluster() {
        let throttle = |total, other| disk(total, other, &[active(1)]).throttle(&[active(1)]);
        let roomy = throttle(1000 * GIB, 950 * GIB).unwrap();
        assert_eq!((roomy.bytes_per_s, roomy.is_exhausted), (None, false));
        assert!(!throttle(1000 * MIB, 950 * MIB).unwrap().binds_leaders);
        assert_eq!(throttle(1000 * MIB, 990 * MIB), None);
    }

    /// Offers 1 GB/s for 20 minutes, with a decision every 100 ms. Returns the lowest and the mean rate.
    fn flood(total: u64, count: usize, store_per_s: u64) -> (u64, u64) {
        let mut logs = vec![LogSpace::default(); count];
        let mut queue = VecDeque::new();
        let mut sent = 0;
        let mut rates = Vec::new();
        for _ in 0..12_000 {
            let disk = disk(total, total / 10, &logs);
            let throttle = disk.throttle(&logs).unwrap();
            assert!(
                disk.used < disk.watermark && !throttle.is_exhausted,
                "{disk:?}"
            );
            let large = (0..count).filter(|at| logs[*at].active > GIB.min(total / 16));
            for at in large
                .chain(disk.rolls(&logs).unwrap_or_default())
                .collect::<Vec<_>>()
            {
                queue.push_back((at, logs[at].active));
                logs[at].sealed += std::mem::take(&mut logs[at].active);
            }
            sent = if queue.is_empty() {
                0
            } else {
                sent + store_per_s / 10
            };
            while let Some((at, bytes)) = queue.front().copied().filter(|upload| upload.1 <= sent) {
                logs[at].sealed -= bytes;
                sent -= bytes;
                queue.pop_front();
            }
            let rate = throttle.bytes_per_s.unwrap_or(GIB).min(GIB);
            logs.iter_mut()
                .for_each(|log| log.active += rate / 10 / count as u64);
            rates.push(rate);
        }
        (
            *rates.iter().min().unwrap(),
            rates[6000..].iter().sum::<u64>() / 6000,
        )
    }

    #[test]
    fn producers_settle_at_the_rate_of_the_store() {
        for (total, count, store) in [
            (GIB / 4, 100, MIB),
            (GIB, 1, 5 * MIB),
            (GIB, 100, 100 * MIB),
            (200 * GIB, 50, 50 * MIB),
        ] {
            let (lowest, mean) = flood(total, count, store);
            assert!(
                lowest > store / 8 && mean.abs_diff(store) < store / 10,
                "{total} {count}: {lowest} {mean}"
            );
        }
    }
}
