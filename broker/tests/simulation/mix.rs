//! What a history has much of.
//!
//! A rare fault needs several events close together. If each history had a little of everything, they would
//! hardly ever meet. So each seed chooses a few things, and has them all the time.

use crate::world::chance;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Mix {
    pub(crate) emphasis: Emphasis,
    /// Each read goes to the files.
    pub(crate) lacks_tail: bool,
    /// Records are tiered within seconds, and soon leave the disks.
    pub(crate) tiers_early: bool,
    /// The producers without transactions pause for most of the time.
    pub(crate) is_quiet: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Emphasis {
    /// Any fault may come.
    None,
    PowerCuts,
    LostLogs,
    /// The leaders keep moving, while links fail.
    Leaders,
    /// Replicas come and go, while the machines are slow.
    Replicas,
    /// Records are trimmed, while replicas are away or uploads fail.
    Trims,
    /// The table's topic is deleted, and its name is used again.
    Names,
}

impl Mix {
    /// Consecutive seeds take turns with the emphases.
    pub(crate) fn of(seed: u64) -> Self {
        use Emphasis::{Leaders, LostLogs, Names, PowerCuts, Replicas, Trims};
        let all = [
            Emphasis::None,
            PowerCuts,
            LostLogs,
            Leaders,
            Replicas,
            Trims,
            Names,
        ];
        let emphasis = all[seed as usize % all.len()];
        Self {
            emphasis,
            lacks_tail: chance(if emphasis == Replicas { 80 } else { 20 }),
            tiers_early: chance(if emphasis == LostLogs { 60 } else { 25 }),
            is_quiet: emphasis != Replicas && chance(if emphasis == LostLogs { 60 } else { 15 }),
        }
    }

    /// Returns the brokers' settings that differ from the defaults.
    pub(crate) fn settings(self) -> impl Iterator<Item = &'static str> {
        let lines = [
            (self.lacks_tail, "strandline.tail.memory.bytes=0"),
            (self.tiers_early, "log.local.retention.ms=10000"),
        ];
        lines
            .into_iter()
            .filter_map(|(applies, line)| applies.then_some(line))
    }
}
