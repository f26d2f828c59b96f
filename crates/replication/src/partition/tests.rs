use super::*;

fn list(ids: &[i32]) -> BrokerList {
    ids.iter().copied().map(BrokerId).collect()
}

/// Creates a state with replicas 1, 2 and 3, led by the first ISR member.
fn state(isr: &[i32], eligible: &[i32]) -> PartitionState {
    PartitionState {
        replicas: list(&[1, 2, 3]),
        isr: list(isr),
        eligible: list(eligible),
        reassignment: None,
        leader: isr.first().copied().map(BrokerId),
    }
}

fn alive(ids: &'static [i32]) -> impl Fn(BrokerId) -> bool + Copy {
    |id| ids.contains(&id.0)
}

//
#[test]
fn the_next_replica_in_sync_leads() {
    let next = state(&[1, 2, 3], &[]).without(BrokerId(1), 2, alive(&[2, 3]));
    assert_eq!(next, Some(state(&[2, 3], &[])));
    let next = state(&[1, 2, 3], &[]).without(BrokerId(3), 2, alive(&[1, 2]));
    assert_eq!(next, Some(state(&[1, 2], &[])));
    let apart = state(&[1, 2], &[]);
    assert_eq!(apart.without(BrokerId(3), 2, alive(&[1, 2])), None);
}

//
#[test]
fn a_replica_stays_eligible_if_the_isr_becomes_too_small() {
    let one = state(&[1, 2], &[]).without(BrokerId(2), 2, alive(&[1]));
    let one = one.unwrap();
    assert_eq!(one, state(&[1], &[2]));
    // The last ISR member leaves. The partition waits for broker 1 or 2.
    assert_eq!(one.without(BrokerId(1), 2, alive(&[])), None);
    let back = one.returned(alive(&[2])).unwrap();
    assert_eq!(back, state(&[2], &[1]));
    // If the eligible replica is alive, it takes over immediately.
    let taken_over = one.without(BrokerId(1), 2, alive(&[2, 3]));
    assert_eq!(taken_over, Some(state(&[2], &[1])));
    // With `min.insync.replicas=1`, no replica becomes eligible.
    let next = state(&[1, 2], &[]).without(BrokerId(2), 1, alive(&[1]));
    assert_eq!(next, Some(state(&[1], &[])));
}

#[test]
fn a_replica_that_may_have_lost_records_does_not_lead() {
    let all = state(&[1, 2, 3], &[]);
    assert_eq!(
        all.after_possible_loss(BrokerId(1), alive(&[2, 3])),
        Some(state(&[2, 3], &[]))
    );
    // Broker 1 was the last ISR member, and broker 2 is eligible.
    let one = state(&[1], &[2]);
    let waiting = one.after_possible_loss(BrokerId(1), alive(&[3])).unwrap();
    assert_eq!(
        (waiting.leader, waiting.returned(alive(&[1, 3]))),
        (None, None)
    );
    assert_eq!(waiting.returned(alive(&[2])), Some(state(&[2], &[])));
    // No other replica is in sync. One of them may still have a longer log.
    let last = state(&[1], &[]).after_possible_loss(BrokerId(1), alive(&[2, 3]));
    let last = last.unwrap();
    assert_eq!((last.leader, last.isr.len()), (None, 0));
    let alone = PartitionState {
        replicas: list(&[1]),
        ..state(&[1], &[])
    };
    assert_eq!(alone.after_possible_loss(BrokerId(1), alive(&[])), None);
}

#[test]
fn if_all_may_have_lost_records_the_longest_log_leads() {
    let mut now = state(&[1, 2], &[]);
    for id in [1, 2] {
        now = now.after_possible_loss(BrokerId(id), alive(&[3])).unwrap();
    }
    assert_eq!((now.leader, now.isr.len()), (None, 0));
    let ends = |ends: &'static [(i32, i32, i64)]| {
        move |id: BrokerId| {
            let end = ends.iter().find(|(of, ..)| *of == id.0);
            end.map(|(_, epoch, offset)| LogEnd {
                epoch: *epoch,
                offset: *offset,
            })
        }
    };
    // A lagging replica may have records that the ISR members lost.
    assert_eq!(now.elect_longest_log(ends(&[(1, 4, 70), (2, 5, 60)])), None);
    let chosen = now.elect_longest_log(ends(&[(1, 4, 70), (2, 5, 60), (3, 3, 90)]));
    assert_eq!(chosen, Some(state(&[2], &[])));
    let chosen = now.elect_longest_log(ends(&[(1, 4, 70), (2, 5, 60), (3, 5, 61)]));
    assert_eq!(chosen, Some(state(&[3], &[])));
}

//
#[test]
fn isr_proposals_are_validated_and_applied() {
    let may_join = |id: BrokerId, epoch: i64| id == BrokerId(2) && epoch == 7;
    let now = state(&[1], &[2, 3]);
    let alter = |leader: i32, members: &[(i32, i64)], commits| {
        let members: Vec<_> = members.iter().map(|(id, e)| (BrokerId(*id), *e)).collect();
        now.altered(BrokerId(leader), &members, commits, may_join)
    };
    assert_eq!(alter(1, &[(1, 0), (2, 7)], true), Ok(state(&[1, 2], &[])));
    assert_eq!(alter(1, &[(1, 0), (2, 7)], false), Ok(state(&[1, 2], &[3])));
    let restarted = alter(1, &[(1, 0), (2, 6)], true);
    assert_eq!(restarted, Err(AlterError::Ineligible(BrokerId(2))));
    assert_eq!(alter(2, &[(2, 7)], true), Err(AlterError::NotLeader));
    for bad in [&[(2, 7)][..], &[(1, 0), (1, 0)], &[(1, 0), (4, 0)]] {
        assert_eq!(alter(1, bad, true), Err(AlterError::Malformed));
    }
}

#[test]
fn preferred_and_unclean_elections_choose_a_live_replica() {
    let now = PartitionState {
        leader: Some(BrokerId(2)),
        ..state(&[1, 2], &[])
    };
    assert_eq!(
        now.elect_preferred(alive(&[1, 2])),
        Some(state(&[1, 2], &[]))
    );
    assert_eq!(now.elect_preferred(alive(&[2])), None);
    assert_eq!(now.elect_unclean(alive(&[2, 3])), None);
    assert_eq!(now.elect_unclean(alive(&[3])), Some(state(&[3], &[])));
}

fn with_isr(state: PartitionState, isr: &[i32]) -> PartitionState {
    PartitionState {
        isr: list(isr),
        ..state
    }
    .finish_reassignment()
}

//
#[test]
fn old_replicas_leave_when_all_new_ones_are_in_sync() {
    let moving = with_isr(
        state(&[1, 2, 3], &[]).reassigned(list(&[4, 5, 2])),
        &[1, 2, 3, 4],
    );
    assert_eq!(moving.replicas, list(&[4, 5, 2, 1, 3]));
    let done = with_isr(moving.clone(), &[1, 2, 3, 4, 5]);
    assert_eq!(done, PartitionState::new(list(&[4, 5, 2]), |_| true));
    assert_eq!(
        moving.reassigned(list(&[6])).cancelled(),
        Ok(state(&[1, 2, 3], &[]))
    );
    assert_eq!(
        with_isr(moving, &[1, 4]).cancelled(),
        Err(CancelError::TooFewOriginals)
    );
    assert_eq!(done.cancelled(), Err(CancelError::NotInProgress));
}

#[test]
fn a_reassignment_never_stops_commits() {
    let single = PartitionState::new(list(&[1]), |_| true);
    assert_eq!(single.reassigned(list(&[1, 2, 3])).needed_in_sync(2), 1);
    // Broker 2 is down. Without broker 3, only one replica would be in sync.
    let shrinking = state(&[1, 3], &[]).reassigned(list(&[1, 2]));
    assert!(with_isr(shrinking, &[1, 3]).reassignment.is_some());
    // Broker 3 restarts, and is eligible in the meantime.
    let shrinking = state(&[1], &[3]).reassigned(list(&[1, 2]));
    assert!(with_isr(shrinking, &[1]).reassignment.is_some());
    let replacing = state(&[1, 3], &[]).reassigned(list(&[1, 2, 4]));
    assert_eq!(with_isr(replacing, &[1, 3, 4]).isr, list(&[1, 4]));
}

//
#[test]
fn a_move_back_keeps_the_copies_that_a_cancellation_would_keep() {
    let moving = with_isr(state(&[1, 2, 3], &[]).reassigned(list(&[4, 5, 6])), &[1, 4]);
    let back = moving.reassigned(list(&[1, 2, 3])).finish_reassignment();
    assert_eq!(back.isr, list(&[1, 4]));
    assert_eq!(with_isr(back, &[1, 2, 3, 4]), state(&[1, 2, 3], &[]));
}

//
#[test]
fn an_offline_leader_resigns_until_its_repair_or_an_unclean_election() {
    let before = state(&[1], &[]);
    let all = |_| true;
    assert_eq!(before.resigned(BrokerId(1), true, alive(&[1])), None);
    assert!(
        before
            .resigned(BrokerId(1), false, all)
            .unwrap()
            .awaits_log_ends()
    );
    let now = before.resigned(BrokerId(1), true, all).unwrap();
    assert_eq!(now.returned(all), Some(before));
    assert_eq!(now.elect_unclean(all), Some(state(&[2], &[])));
    let end = |id: BrokerId| {
        Some(LogEnd {
            epoch: 0,
            offset: id.0.into(),
        })
    };
    assert_eq!(now.elect_unclean_by(all, end), Some(state(&[3], &[])));
}
