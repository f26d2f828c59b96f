//! Moves a partition away from unhealthy brokers. Rules: R-22.

use strandline_types::BrokerId;

use crate::partition::PartitionState;

/// What a live replica can do for its partition. A greater value is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fitness {
    /// Its disk is full or hangs.
    Unwritable,
    /// It can follow, but no follower can fetch from it.
    Unreachable,
    /// It can follow, but cannot upload records or read the tiered ones.
    NoBucket,
    /// It can lead.
    Healthy,
}

impl PartitionState {
    /// Gives the leadership to the fittest in-sync replica, and removes the unwritable replicas from
    /// the ISR. Changes nothing among equally unfit replicas, so the ISR never becomes empty.
    /// `fitness` returns `None` for a broker that may not lead. A replica for which `has_reserve`
    /// holds stays if the ISR would fall below its minimum.
    pub fn moved_from_unhealthy(
        &self,
        min_isr: usize,
        has_reserve: impl Fn(BrokerId) -> bool,
        fitness: impl Fn(BrokerId) -> Option<Fitness>,
    ) -> Option<Self> {
        let in_sync = || {
            self.replicas
                .iter()
                .copied()
                .filter(|id| self.isr.contains(id))
        };
        let best = in_sync().filter_map(&fitness).max()?;
        let mut next = self.clone();
        if fitness(self.leader?)? < best {
            next.leader = in_sync().find(|id| fitness(*id) == Some(best));
        }
        if best > Fitness::Unwritable {
            let mut unwritable =
                Vec::from_iter(in_sync().filter(|id| fitness(*id) == Some(Fitness::Unwritable)));
            unwritable.sort_by_key(|id| has_reserve(*id));
            for id in unwritable {
                if !has_reserve(id) || next.isr.len() > min_isr {
                    next = next.without(id, min_isr, |_| false)?;
                }
            }
        }
        (next != *self).then_some(next)
    }

    /// Gives the leadership to an in-sync replica that is at least as fit as the leader.
    pub fn handed_to(
        &self,
        successor: BrokerId,
        fitness: impl Fn(BrokerId) -> Option<Fitness>,
    ) -> Option<Self> {
        let is_possible = self.isr.contains(&successor)
            && self.leader != Some(successor)
            && Some(fitness(successor)?) >= self.leader.and_then(&fitness);
        is_possible.then(|| Self {
            leader: Some(successor),
            ..self.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Fitness::{Healthy, NoBucket, Unreachable, Unwritable};
    use super::*;

    /// Returns the leader, the ISR and the eligible replicas of a partition on brokers 0 to 2.
    fn move_from_unhealthy(fitness: [Option<Fitness>; 3]) -> Option<(i32, Vec<i32>, Vec<i32>)> {
        let state = PartitionState::new((0..3).map(BrokerId).collect(), |_| true);
        let fitness = |id: BrokerId| fitness[id.0 as usize];
        let next = state.moved_from_unhealthy(2, |_| false, fitness)?;
        assert_eq!(next.moved_from_unhealthy(2, |_| false, fitness), None);
        let ids = |list: &[BrokerId]| list.iter().map(|id| id.0).collect();
        Some((next.leader?.0, ids(&next.isr), ids(&next.eligible)))
    }

    #[test]
    fn only_an_unwritable_replica_leaves_the_isr() {
        let of = |fitness: [Fitness; 3]| move_from_unhealthy(fitness.map(Some));
        assert_eq!(
            of([Unwritable, Healthy, Healthy]),
            Some((1, vec![1, 2], vec![]))
        );
        assert_eq!(
            of([Healthy, Unwritable, Healthy]),
            Some((0, vec![0, 2], vec![]))
        );
        assert_eq!(
            of([NoBucket, NoBucket, Healthy]),
            Some((2, vec![0, 1, 2], vec![]))
        );
        assert_eq!(of([Healthy, NoBucket, Unreachable]), None);
        assert_eq!(
            of([Unreachable, NoBucket, NoBucket]),
            Some((1, vec![0, 1, 2], vec![]))
        );
        assert_eq!(
            of([Unwritable, Unwritable, NoBucket]),
            Some((2, vec![2], vec![1]))
        );
    }

    #[test]
    fn nothing_moves_without_a_fitter_live_replica() {
        for fitness in [Unwritable, NoBucket, Healthy] {
            assert_eq!(move_from_unhealthy([Some(fitness); 3]), None);
            assert_eq!(move_from_unhealthy([Some(fitness), None, None]), None);
        }
    }

    #[test]
    fn a_successor_must_be_in_sync_and_as_fit_as_the_leader() {
        let state = PartitionState::new((0..4).map(BrokerId).collect(), |id| id.0 < 3);
        let fitness = |id: BrokerId| Some(if id.0 == 1 { NoBucket } else { Healthy });
        let accepted = (0..4).filter_map(|id| state.handed_to(BrokerId(id), fitness)?.leader);
        assert_eq!(accepted.collect::<Vec<_>>(), [BrokerId(2)]);
    }
}
