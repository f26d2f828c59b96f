//! The faults of a history. An *episode* has up to three that overlap, and ends with a whole cluster.
//!
//! At most one fault of an episode takes data from a disk, so the cluster must lose nothing. Only a
//! *disaster* hits all replicas of a partition, and may take what came after the last cut.

use std::ops::Range;
use std::time::Duration;

use futures::future::{OptionFuture, join_all};
use tokio::sync::RwLock;

use crate::clients::{Workload, chores, names, operator, queries};
use crate::cluster::{Cluster, NODE_IDS, Node, address_of};
use crate::mix::Emphasis;
use crate::oracle::ledger::Trim;
use crate::oracle::topics::BRIEF;
use crate::oracle::transactions::Remains;
use crate::oracle::{audit, complaints};
use crate::trace::note;
use crate::world::network::Block;
use crate::world::store::Trouble;
use crate::world::{chance, draw, one_of, pause, system};

/// Some faults are shorter than a broker's session, and some are longer than the interval of the cuts.
const DURATIONS_MS: [[u64; 2]; 3] = [[0, 2000], [2000, 15_000], [15_000, 45_000]];
/// A store refuses a clock that is wrong by three such jumps.
const MAX_JUMP_MS: u64 = 300_000;

/// What happens to a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Stop,
    Kill,
    PowerCut,
    LostLogDisk,
    LostDisks,
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    Restart {
        node: i32,
        end: End,
    },
    RestartAll(End),
    Freeze {
        node: i32,
    },
    /// The clients still reach the node.
    Isolate {
        node: i32,
    },
    CutLink {
        node: i32,
        other: i32,
    },
    /// It affects one node or all.
    Store {
        node: Option<i32>,
        trouble: Trouble,
    },
    /// It affects one node or all.
    Slow {
        node: Option<i32>,
    },
    /// The wall clock jumps, and later jumps back.
    WrongClock {
        node: i32,
        skew_ms: i64,
    },
    Congestion,
    ShrinkAndGrow,
    DeleteAndUndelete,
    ReuseName,
    Trim,
}

impl Fault {
    const OUTAGE: Self = Self::Store {
        node: None,
        trouble: Trouble::Outage,
    };

    fn harmless() -> Self {
        let node = one_of(&NODE_IDS);
        let end = one_of(&[End::Stop, End::Kill]);
        let other = node % 3 + 1;
        let store = Self::Store {
            node: chance(50).then_some(node),
            trouble: one_of(&[Trouble::Outage, Trouble::Errors, Trouble::Delays]),
        };
        one_of(&[
            Self::Restart { node, end },
            Self::Restart { node, end },
            Self::RestartAll(end),
            Self::Freeze { node },
            Self::Isolate { node },
            Self::CutLink { node, other },
            store,
            store,
            Self::Congestion,
            Self::Congestion,
            Self::Slow {
                node: chance(50).then_some(node),
            },
            Self::WrongClock {
                node,
                skew_ms: draw(0..2 * MAX_JUMP_MS) as i64 - MAX_JUMP_MS as i64,
            },
            Self::ShrinkAndGrow,
            Self::DeleteAndUndelete,
            Self::Trim,
        ])
    }

    fn of_a_link() -> Self {
        let node = one_of(&NODE_IDS);
        let cut = Self::CutLink {
            node,
            other: node % 3 + 1,
        };
        one_of(&[
            cut,
            cut,
            cut,
            Self::Isolate { node },
            Self::Freeze { node },
            Self::Congestion,
        ])
    }

    /// It makes a replica or the bucket lag.
    fn of_a_copy() -> Self {
        let node = one_of(&NODE_IDS);
        let end = one_of(&[End::Stop, End::Kill, End::LostLogDisk]);
        let restart = Self::Restart { node, end };
        one_of(&[restart, restart, Self::Isolate { node }, Self::OUTAGE])
    }

    /// It delays no request for long, and spares the store.
    fn of_a_process() -> Self {
        let node = one_of(&NODE_IDS);
        let end = one_of(&[End::Stop, End::Kill]);
        one_of(&[Self::Restart { node, end }, Self::Slow { node: Some(node) }])
    }

    fn of_a_disk() -> Self {
        Self::Restart {
            node: one_of(&NODE_IDS),
            end: one_of(&[
                End::PowerCut,
                End::PowerCut,
                End::LostLogDisk,
                End::LostDisks,
            ]),
        }
    }
}

/// Returns this node, or all.
fn chosen(node: Option<i32>) -> impl Iterator<Item = i32> {
    NODE_IDS
        .into_iter()
        .filter(move |id| node.is_none_or(|node| node == *id))
}

fn duration_ms() -> Range<u64> {
    let [shortest, longest] = one_of(&DURATIONS_MS);
    shortest..longest
}

pub(crate) struct Faults<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) workload: &'a Workload,
    /// A leap takes it for writing. A reader thus keeps a day from passing.
    pub(crate) calendar: &'a RwLock<()>,
}

impl Faults<'_> {
    pub(crate) async fn episode(&self) {
        match if chance(85) {
            self.workload.mix.emphasis
        } else {
            Emphasis::None
        } {
            Emphasis::PowerCuts if chance(50) => self.disaster(End::PowerCut, None).await,
            Emphasis::PowerCuts => {
                // Only the coordinators lose their tails, and the partitions remember more than they do.
                let node = one_of(&NODE_IDS);
                chores::move_transaction_state(&[node]).await;
                for _ in 0..3 {
                    self.disaster(End::PowerCut, Some(node)).await;
                    pause(3000..6000).await;
                }
                chores::move_transaction_state(&NODE_IDS).await;
            }
            Emphasis::LostLogs => self.disaster(End::LostLogDisk, None).await,
            Emphasis::Leaders => self.overlap(Fault::of_a_link()).await,
            Emphasis::Replicas => {
                let moves = async {
                    for _ in 0..4 {
                        self.inject(Fault::ShrinkAndGrow).await;
                        operator::await_whole().await;
                    }
                };
                self.slow_down(None, moves).await;
            }
            Emphasis::Trims if chance(25) => {
                self.inject(Fault::Trim).await;
                self.inject(Fault::RestartAll(End::Kill)).await;
            }
            Emphasis::Trims => {
                let trims = async {
                    for _ in 0..3 {
                        pause(0..6000).await;
                        self.inject(Fault::Trim).await;
                    }
                };
                tokio::join!(self.soon(Fault::of_a_copy()), trims);
            }
            Emphasis::Names if chance(50) => self.inject(Fault::ReuseName).await,
            Emphasis::Names => {
                let other = self.soon(Fault::of_a_process());
                tokio::join!(other, self.soon(Fault::ReuseName));
            }
            Emphasis::None if chance(50) => self.overlap(Fault::of_a_disk()).await,
            Emphasis::None => self.overlap(Fault::harmless()).await,
        }
        // A leap makes all periodic work due, which could free a replica that is stuck.
        let _same_day = OptionFuture::from(chance(50).then(|| self.calendar.read())).await;
        operator::await_whole().await;
        note("the cluster is whole");
        audit::check_trims(self.workload).await;
    }

    async fn overlap(&self, first: Fault) {
        let others = (0..draw(0..3)).map(|_| Fault::harmless());
        let faults = std::iter::once(first).chain(others);
        join_all(faults.map(|fault| self.soon(fault))).await;
    }

    async fn soon(&self, fault: Fault) {
        pause(0..8000).await;
        self.inject(fault).await;
    }

    async fn inject(&self, fault: Fault) {
        let mut held = Vec::new();
        for id in NODE_IDS {
            let controls = match fault {
                Fault::Restart { node, .. } | Fault::Freeze { node } => node == id,
                _ => matches!(fault, Fault::RestartAll(_)),
            };
            if controls {
                held.push(self.cluster.node(id).in_use.lock().await);
            }
        }
        note(format_args!("{fault:?}"));
        match fault {
            Fault::Restart { node, end } => {
                self.restart(self.cluster.node(node), end, duration_ms())
                    .await
            }
            Fault::RestartAll(end) => self.restart_all(None, end, duration_ms).await,
            Fault::Freeze { node } => {
                self.cluster.node(node).set_frozen(true);
                pause(duration_ms()).await;
                self.cluster.node(node).set_frozen(false);
            }
            Fault::Isolate { node } => self.separate(node, &NODE_IDS).await,
            Fault::CutLink { node, other } => self.separate(node, &[other]).await,
            Fault::Store { node, trouble } => self.disturb_store(node, trouble).await,
            Fault::Slow { node } => self.slow_down(node, pause(5000..30_000)).await,
            Fault::WrongClock { node, skew_ms } => {
                let clock = &self.cluster.node(node).machine.skew_ms;
                clock.update(|ms| ms + skew_ms);
                pause(duration_ms()).await;
                clock.update(|ms| ms - skew_ms);
            }
            Fault::ShrinkAndGrow => {
                complaints::note_move();
                chores::shrink_and_grow().await
            }
            Fault::Congestion => {
                self.cluster.network.is_congested.set(true);
                pause(5000..45_000).await;
                self.cluster.network.is_congested.set(false);
            }
            Fault::DeleteAndUndelete => self.delete_and_undelete().await,
            Fault::ReuseName => {
                let _within_the_undo_window = self.calendar.read().await;
                names::reuse(self.workload).await;
            }
            Fault::Trim => self.trim().await,
        }
        note(format_args!("the end of {fault:?}"));
    }

    async fn restart(&self, node: &Node, end: End, down_ms: Range<u64>) {
        match end {
            End::Stop => node.stop().await,
            _ => node.kill(),
        }
        let silence = Block {
            machine: node.machine.address,
            other: None,
        };
        match end {
            End::Stop | End::Kill => {}
            End::LostLogDisk => node.machine.disk().empty("log"),
            End::LostDisks => node.machine.disk().empty(""),
            End::PowerCut => {
                self.cluster.network.block(silence);
                node.machine.lose_power();
            }
        }
        pause(100..101).await;
        pause(down_ms).await;
        if end == End::PowerCut {
            self.cluster.network.unblock(silence);
        }
        node.start();
    }

    async fn restart_all(&self, node: Option<i32>, end: End, down_ms: fn() -> Range<u64>) {
        join_all(chosen(node).map(|id| self.restart(self.cluster.node(id), end, down_ms()))).await;
    }

    /// It hits one node or all.
    async fn disaster(&self, end: End, node: Option<i32>) {
        let remains = if end == End::PowerCut {
            Remains::Tails
        } else {
            Remains::Cut
        };
        // After a day without a cut, the uploads no longer wait for one, and a restore may tear transactions.
        let _same_day = match remains {
            Remains::Cut => Some(self.calendar.read().await),
            Remains::Tails => None,
        };
        // The bucket may not know of the operator's last change yet.
        let before = [
            (70, Fault::Trim),
            (if end == End::LostLogDisk { 40 } else { 5 }, Fault::OUTAGE),
        ];
        let before = before.into_iter().filter(|(percent, _)| chance(*percent));
        join_all(before.map(|(_, fault)| self.inject(fault))).await;
        let cut_at = operator::take_cut().await;
        note("a cut");
        pause(0..one_of(&[500, 8000, 8000, 20_000])).await;
        if end == End::PowerCut && chance(20) {
            self.inject(Fault::Trim).await;
        }
        note(format_args!("a disaster: {end:?} of {node:?}"));
        complaints::note_disaster();
        let rewind = async {
            // The last responses are still on their way.
            pause(50..51).await;
            self.forget_lost_trims(node, cut_at);
            queries::query(self.workload).await;
            self.workload.rewind(cut_at, remains);
            if chance(15) {
                self.inject(Fault::OUTAGE).await;
            }
        };
        let down_ms = || if chance(10) { duration_ms() } else { 0..2000 };
        tokio::join!(self.restart_all(node, end, down_ms), rewind);
        note("the nodes have started");
        if end == End::LostLogDisk {
            operator::restore().await;
        }
    }

    /// A trim after the cut is only in the logs. Even a power cut can take a whole log that was never flushed.
    fn forget_lost_trims(&self, node: Option<i32>, cut_at: Duration) {
        const WHOLE_BYTES: u64 = 43;
        let has_log = |id, trim: &Trim| {
            let file = format!("log/{:?}/partition.metadata", trim.place);
            let file = self.cluster.node(id).machine.disk().root.join(file);
            file.metadata().is_ok_and(|it| it.len() >= WHOLE_BYTES)
        };
        let trims = &mut self.workload.ledger.borrow_mut().trims;
        trims.retain(|trim| trim.at < cut_at || chosen(node).all(|id| has_log(id, trim)));
    }

    async fn separate(&self, node: i32, others: &[i32]) {
        let blocks = others.iter().map(|other| Block {
            machine: address_of(node),
            other: Some(address_of(*other)),
        });
        let network = &self.cluster.network;
        blocks.clone().for_each(|block| network.block(block));
        // The longer time outlasts the timeouts of the brokers' requests, which then arrive after their retries.
        pause(if chance(30) {
            30_000..50_000
        } else {
            duration_ms()
        })
        .await;
        blocks.for_each(|block| network.unblock(block));
    }

    async fn disturb_store(&self, node: Option<i32>, trouble: Trouble) {
        let set = |trouble| {
            for id in chosen(node) {
                *self.cluster.node(id).path.trouble.lock() = trouble;
            }
        };
        set(Some(trouble));
        pause(duration_ms()).await;
        set(None);
    }

    async fn slow_down(&self, node: Option<i32>, until: impl Future<Output = ()>) {
        let set = |is_slow| {
            chosen(node).for_each(|id| self.cluster.node(id).machine.is_slow.set(is_slow))
        };
        set(true);
        until.await;
        set(false);
    }

    async fn delete_and_undelete(&self) {
        let _within_the_undo_window = self.calendar.read().await;
        complaints::note_deletion();
        if operator::try_delete(&BRIEF).await.is_none() {
            // The deletion may still happen, once the other faults have ended.
            operator::await_whole().await;
        }
        pause(duration_ms()).await;
        operator::undelete(&BRIEF).await;
    }

    async fn trim(&self) {
        let place = BRIEF.place(one_of(&[0, 1]));
        let end = {
            let mut ledger = self.workload.ledger.borrow_mut();
            let end = (ledger.known_end(place) - draw(0..one_of(&[2, 20])) as i64).max(0);
            let allowed = ledger.requested_trims.entry(place).or_default();
            *allowed = end.max(*allowed);
            end
        };
        if operator::try_trim(place, end).await.is_some() {
            let at = system::passed();
            self.workload
                .ledger
                .borrow_mut()
                .trims
                .push(Trim { place, end, at });
        }
    }
}
