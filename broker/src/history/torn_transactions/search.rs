//! Finds the commits of a partition that their coordinators have lost. This module does no I/O. Rules: H-10.

use std::collections::BTreeMap;

use strandline_transaction_coordinator::History;
use strandline_types::{Offset, ProducerEpoch, ProducerId, TopicPartition, TornCommits};

use crate::coordinators::Horizon;

/// What tells a transaction marker from the others of its producer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Marker {
    pub(super) producer_epoch: ProducerEpoch,
    pub(super) coordinator_epoch: i32,
    pub(super) written_ms: i64,
}

/// A transactional batch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Seen {
    pub(super) producer_id: ProducerId,
    pub(super) offset: Offset,
    pub(super) kind: Kind,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    /// Records. With the sequence 0, none of their transaction precede them.
    Records {
        is_first: bool,
    },
    Commit(Marker),
    Abort(Marker),
}

/// The markers of a producer that no coordinator knows.
#[derive(Debug, Clone)]
pub(super) enum Lost {
    After(Horizon),
    /// No coordinator knows the producer. Only in these periods can a rewind be the cause.
    During(Vec<(i64, i64)>),
}

impl Lost {
    /// Returns `true` if neither this marker nor an earlier one is lost.
    pub(super) fn follows(&self, marker: Marker) -> bool {
        match self {
            Self::After(horizon) => {
                marker.producer_epoch <= horizon.producer_epoch
                    && marker.coordinator_epoch <= horizon.coordinator_epoch
                    && marker.written_ms <= horizon.until_ms
            }
            Self::During(_) => marker.written_ms < self.since_ms(),
        }
    }

    /// Returns `true` if the coordinator completes a commit in this partition after its rewind.
    pub(super) fn is_committing(&self, id: &TopicPartition) -> bool {
        let is_here =
            |entry: &(String, i32)| entry.0 == id.topic.as_str() && entry.1 == id.partition;
        matches!(self, Self::After(horizon) if horizon.committing.iter().any(is_here))
    }

    fn includes(&self, marker: Marker) -> bool {
        let is_within = |(since_ms, until_ms): &(i64, i64)| {
            let skew_ms = History::MAX_SKEW_MS;
            (since_ms.saturating_sub(skew_ms)..=until_ms.saturating_add(skew_ms))
                .contains(&marker.written_ms)
        };
        match self {
            Self::After(_) => !self.follows(marker),
            Self::During(gaps) => gaps.iter().any(is_within),
        }
    }

    fn since_ms(&self) -> i64 {
        let since_ms = match self {
            Self::After(horizon) => horizon.until_ms,
            Self::During(gaps) => gaps.iter().map(|gap| gap.0).min().unwrap_or(i64::MAX),
        };
        since_ms.saturating_sub(History::MAX_SKEW_MS)
    }
}

/// Takes the batches of a log from its end backwards.
#[derive(Debug, Default)]
pub(super) struct Search {
    traces: BTreeMap<ProducerId, Trace>,
}

#[derive(Debug)]
struct Trace {
    lost: Lost,
    /// Newest first.
    commits: Vec<Commit>,
    /// Whether the producer's next records belong to the last of the commits.
    is_inside: bool,
    is_done: bool,
}

#[derive(Debug)]
struct Commit {
    /// `None` for a marker without records, such as a repeated one.
    first_offset: Option<Offset>,
    marker_offset: Offset,
}

impl Search {
    pub(super) fn look_for(&mut self, producer_id: ProducerId, lost: Lost) {
        let trace = Trace {
            lost,
            commits: Vec::new(),
            is_inside: false,
            is_done: false,
        };
        self.traces.insert(producer_id, trace);
    }

    /// Returns the earliest time of a marker that is still wanted, or `None` if the search is complete.
    pub(super) fn since_ms(&self) -> Option<i64> {
        let open = self.traces.values().filter(|trace| !trace.is_done);
        open.map(|trace| trace.lost.since_ms().max(0)).min()
    }

    /// Returns `true` if a commit may have earlier records.
    pub(super) fn is_inside(&self) -> bool {
        self.traces.values().any(|trace| trace.is_inside)
    }

    pub(super) fn feed(&mut self, seen: Seen) {
        let trace = self.traces.get_mut(&seen.producer_id);
        let Some(trace) = trace.filter(|trace| !trace.is_done) else {
            return;
        };
        match seen.kind {
            Kind::Records { is_first } => {
                if let Some(commit) = trace.commits.last_mut().filter(|_| trace.is_inside) {
                    commit.first_offset = Some(seen.offset);
                    trace.is_inside = !is_first;
                }
            }
            Kind::Commit(marker) if trace.lost.includes(marker) => {
                trace.is_inside = true;
                trace.commits.push(Commit {
                    first_offset: None,
                    marker_offset: seen.offset,
                });
            }
            Kind::Commit(marker) | Kind::Abort(marker) => {
                trace.is_inside = false;
                trace.is_done = trace.lost.follows(marker);
            }
        }
    }

    /// Notes that the search leaves out the records from `start` on, to which a commit may reach back.
    pub(super) fn give_up(&mut self, start: Offset) {
        let inside = self.traces.values_mut().filter(|trace| trace.is_inside);
        for commit in inside.filter_map(|trace| trace.commits.last_mut()) {
            commit.first_offset = Some(start);
        }
    }

    /// Returns the lost commits. `ends` are those of the partition's own rewinds, which have ended
    /// its open transactions as their coordinators said.
    pub(super) fn finish(
        self,
        id: &TopicPartition,
        ends: &[Offset],
        stamp: i64,
    ) -> Vec<TornCommits> {
        let summarise = |(producer_id, trace): (ProducerId, Trace)| {
            let known = usize::from(trace.lost.is_committing(id));
            let commits = trace.commits.iter().rev().skip(known);
            let spans: Vec<_> = commits
                .filter_map(|commit| Some((commit.first_offset?, commit.marker_offset)))
                .filter(|(first, last)| !ends.iter().any(|end| first < end && end <= last))
                .collect();
            Some(TornCommits {
                producer_id,
                count: spans.len().try_into().unwrap_or(u32::MAX),
                first_offset: spans.first()?.0,
                last_offset: spans.last()?.1,
                stamp,
                transactional_id: match trace.lost {
                    Lost::After(horizon) => Some(horizon.transactional_id),
                    Lost::During(_) => None,
                },
            })
        };
        self.traces.into_iter().filter_map(summarise).collect()
    }
}

#[cfg(test)]
mod tests {
    use strandline_types::TopicName;

    use super::*;

    const MINUTE_MS: i64 = 60_000;

    /// The log has a letter for each minute and offset: records, a commit or an abort. Returns the
    /// number of lost commits, and their first and last offset.
    fn search(log: &str, lost: Lost, ends: &[Offset]) -> Option<(u32, Offset, Offset)> {
        let mut search = Search::default();
        search.look_for(7, lost);
        for (at, letter) in log.char_indices().rev() {
            let offset = Offset::try_from(at).unwrap();
            let marker = Marker {
                producer_epoch: 0,
                coordinator_epoch: 0,
                written_ms: offset * MINUTE_MS,
            };
            let kind = match letter {
                'C' => Kind::Commit(marker),
                'A' => Kind::Abort(marker),
                _ => Kind::Records { is_first: false },
            };
            search.feed(Seen {
                producer_id: 7,
                offset,
                kind,
            });
        }
        let id = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let found = search.finish(&id, ends, 1).pop()?;
        Some((found.count, found.first_offset, found.last_offset))
    }

    fn until(minute: i64) -> Horizon {
        Horizon {
            until_ms: minute * MINUTE_MS,
            ..Horizon::default()
        }
    }

    #[test]
    fn only_commits_with_records_after_the_horizon_are_listed() {
        let after = |minute| Lost::After(until(minute));
        assert_eq!(search("rCrrCrArCCr", after(1), &[]), Some((2, 2, 8)));
        assert_eq!(search("rCrrCrArCCr", after(3), &[]), Some((2, 2, 8)));
        assert_eq!(search("rCrrCrArCCr", after(4), &[]), Some((1, 7, 8)));
        assert_eq!(search("rCrrCrArCCr", after(8), &[]), None);
    }

    #[test]
    fn a_later_epoch_proves_a_loss_whatever_the_clocks_say() {
        for (producer_epoch, coordinator_epoch) in [(-1, 0), (0, -1)] {
            let horizon = Horizon {
                producer_epoch,
                coordinator_epoch,
                ..until(9)
            };
            assert_eq!(search("rC", Lost::After(horizon), &[]), Some((1, 0, 1)));
        }
    }

    #[test]
    fn a_commit_that_the_coordinator_completes_is_not_listed() {
        let committing = |index| {
            let committing = vec![("t".to_owned(), index)];
            Lost::After(Horizon {
                committing,
                ..until(0)
            })
        };
        assert_eq!(search("rCC", committing(0), &[]), None);
        assert_eq!(search("rCrCC", committing(0), &[]), Some((1, 2, 3)));
        assert_eq!(search("rCrC", committing(1), &[]), Some((2, 0, 3)));
    }

    #[test]
    fn the_markers_of_the_partitions_own_rewind_are_not_listed() {
        assert_eq!(search("rCrC", Lost::After(until(1)), &[3]), None);
        assert_eq!(search("rCrC", Lost::After(until(1)), &[4]), Some((1, 2, 3)));
    }

    #[test]
    fn an_unknown_producer_is_listed_only_for_the_time_of_the_loss() {
        let lost = Lost::During(vec![(4 * MINUTE_MS, 5 * MINUTE_MS)]);
        assert_eq!(search("rCrCrCrC", lost, &[]), Some((2, 2, 5)));
    }
}
