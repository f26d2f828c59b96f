//! Puts a partition's table into the folder of its topic, before any other work on it.

use parking_lot::Mutex;
use strandline_hosting::LedPartition;
use strandline_tiering::{RemotePartition, TableKeys, TieringError};

use crate::exchange::Exchange;
use crate::folders::Stage;
use crate::shared::Shared;

/// What a worker knows of its table's move.
#[derive(Debug, Default)]
pub(super) struct Placing {
    /// Whether the files have left, and wait for their folder.
    has_left: bool,
}

/// The result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Placed {
    /// The other work on the table can continue.
    Yes,
    /// The step has moved something.
    Partly,
    /// The folder may still have the files of an earlier topic.
    Waiting,
}

impl Placing {
    pub(super) async fn step(
        &mut self,
        shared: &Shared,
        exchange: &Mutex<Exchange>,
        partition: &LedPartition,
        remote: &RemotePartition,
    ) -> Result<Placed, TieringError> {
        let is_copy = shared.folders.is_copy().await?;
        let wanted = wanted_keys(shared, partition, remote, is_copy);
        let mover = remote.table_mover();
        let is_settled = mover.is_settled_at(&wanted);
        if is_settled && remote.table().exists() {
            return Ok(Placed::Yes);
        }
        let is_clear = !shared.folders.may_move() || is_clear(shared, exchange, &wanted);
        if !is_clear && (self.has_left || !remote.table().exists()) {
            return Ok(Placed::Waiting);
        }
        // A partition gets neither a table nor a manifest before its first upload.
        if !remote.table().exists() && (is_settled || remote.view().end_offset().is_none()) {
            return Ok(Placed::Yes);
        }
        let now_ms = shared.host.clock.now_ms();
        let former = remote.table().keys();
        let step = Box::pin(mover.step(&wanted, is_clear, partition.epoch(), now_ms)).await;
        if let Err(TieringError::Fenced { .. } | TieringError::LeadershipOver { .. }) = step {
            // The step may have added blockers after another broker has ended the move.
            shared.folders.clear_again(&former);
        }
        self.has_left = !step?;
        Ok(Placed::Partly)
    }
}

/// Returns `true` if the table is known to need no move.
pub(super) fn is_in_place(
    shared: &Shared,
    partition: &LedPartition,
    remote: &RemotePartition,
) -> bool {
    shared.folders.is_known_copy().is_some_and(|is_copy| {
        let wanted = wanted_keys(shared, partition, remote, is_copy);
        remote.table_mover().is_settled_at(&wanted)
    })
}

fn wanted_keys(
    shared: &Shared,
    partition: &LedPartition,
    remote: &RemotePartition,
    is_copy: bool,
) -> TableKeys {
    let mut keys = remote.table().keys();
    keys.is_copy |= is_copy;
    if keys.topic != partition.id().topic.as_str() && shared.folders.may_move() {
        keys.topic = partition.id().topic.to_string();
    }
    keys
}

/// Starts to clear the folder, once for all partitions of this broker.
fn is_clear(shared: &Shared, exchange: &Mutex<Exchange>, keys: &TableKeys) -> bool {
    let mut exchange = exchange.lock();
    if let Some((_, clearing)) = exchange.folder.as_ref().filter(|folder| folder.0 == *keys) {
        let is_running = clearing.has_changed().is_ok();
        let is_clear = *clearing.borrow() == Stage::Clear;
        if is_running || is_clear {
            return is_clear;
        }
    }
    exchange.folder = Some((keys.clone(), shared.folders.clear(keys.clone())));
    false
}
