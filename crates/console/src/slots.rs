//! Shares a broker's slots for searches, tails and exports between its users.
//!
//! A user may take all free slots. If none is free, the user with the most gives one up.

use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_types::Principal;
use tokio::sync::Notify;

use crate::backend::Caller;

pub(crate) struct Slots {
    pub(crate) count: usize,
    /// Oldest first.
    holders: Mutex<Vec<Arc<Holder>>>,
}

/// The kinds of scans, in the order in which they give up their slots.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Tail,
    Search,
    Export,
}

/// Is free again when it is dropped.
pub(crate) struct Slot {
    slots: Arc<Slots>,
    holder: Arc<Holder>,
}

struct Holder {
    /// Visitors without a login differ only by their addresses.
    user: (Principal, Option<IpAddr>),
    kind: Kind,
    lost: Notify,
}

impl Slots {
    pub(crate) fn new(count: usize) -> Arc<Self> {
        Arc::new(Self {
            count,
            holders: Mutex::default(),
        })
    }

    /// Takes a free slot, or with `may_displace` that of another scan.
    pub(crate) fn take(
        self: &Arc<Self>,
        caller: &Caller,
        kind: Kind,
        may_displace: bool,
    ) -> Option<Slot> {
        let address = (caller.principal == Principal::anonymous()).then(|| caller.peer.ip());
        let holder = Arc::new(Holder {
            user: (caller.principal.clone(), address),
            kind,
            lost: Notify::new(),
        });
        let mut holders = self.holders.lock();
        if holders.len() >= self.count {
            let at = displaced(&holders, &holder).filter(|_| may_displace)?;
            holders.remove(at).lost.notify_one();
        }
        holders.push(Arc::clone(&holder));
        Some(Slot {
            slots: Arc::clone(self),
            holder,
        })
    }
}

impl Slot {
    pub(crate) fn kind(&self) -> Kind {
        self.holder.kind
    }

    /// Waits until another scan has taken the slot.
    pub(crate) async fn lost(&self) {
        self.holder.lost.notified().await;
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots
            .holders
            .lock()
            .retain(|holder| !Arc::ptr_eq(holder, &self.holder));
    }
}

/// Chooses the scan that ends for a new one. It is never a user's only scan.
fn displaced(holders: &[Arc<Holder>], new: &Holder) -> Option<usize> {
    let held = |by: &Holder| {
        holders
            .iter()
            .filter(|holder| holder.user == by.user)
            .count()
    };
    // Several people may share a login or a proxy, so even their own tails leave room for a search.
    let has_priority =
        new.kind != Kind::Tail && holders.iter().all(|holder| holder.kind == Kind::Tail);
    let share = if has_priority { 1 } else { held(new) + 1 };
    let above = holders
        .iter()
        .enumerate()
        .filter(|entry| held(entry.1) > share);
    above
        .min_by_key(|entry| (entry.1.kind, std::cmp::Reverse(held(entry.1))))
        .map(|entry| entry.0)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn take(slots: &Arc<Slots>, user: &str, host: u8, kind: Kind) -> Option<Slot> {
        let caller = Caller {
            principal: Principal::user(user),
            peer: ([127, 0, 0, host], 1).into(),
        };
        slots.take(&caller, kind, true)
    }

    fn is_lost(slot: &Option<Slot>) -> bool {
        slot.as_ref().unwrap().lost().now_or_never().is_some()
    }

    #[test]
    fn a_second_user_gets_half_and_tails_end_first() {
        let slots = Slots::new(4);
        let alice = [Kind::Export, Kind::Tail, Kind::Search, Kind::Tail]
            .map(|kind| take(&slots, "alice", 1, kind));
        assert!(take(&slots, "alice", 2, Kind::Search).is_none());
        let bob = [(); 3].map(|()| take(&slots, "bob", 1, Kind::Tail));
        assert_eq!(bob.each_ref().map(Option::is_some), [true, true, false]);
        assert_eq!(alice.each_ref().map(is_lost), [false, true, false, true]);
        assert!(take(&slots, "alice", 1, Kind::Tail).is_none());
        drop(bob);
        assert!(take(&slots, "alice", 1, Kind::Tail).is_some());
    }

    #[test]
    fn tails_leave_room_for_a_search_but_each_visitor_keeps_one() {
        for (hosts, is_admitted) in [([1, 1], true), ([1, 2], false)] {
            let slots = Slots::new(2);
            let _tails = hosts.map(|host| take(&slots, "ANONYMOUS", host, Kind::Tail));
            assert_eq!(
                take(&slots, "ANONYMOUS", 1, Kind::Search).is_some(),
                is_admitted
            );
        }
    }
}
