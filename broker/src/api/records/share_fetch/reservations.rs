//! The records that a share fetch has reserved so far.
//!
//! **Cancellation**: records that are dropped before their delivery are available again at once.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use strandline_net::{FREE_BYTES, Part, Share};
use strandline_share::{Acquisition, Demand, PartitionId};
use strandline_types::Offset;

use crate::broker::Broker;
use crate::share::queue::Queue;
use crate::share::run::{Run, memory_of};

/// Records of one run, with their batches.
#[derive(Debug)]
pub(super) struct Reserved {
    pub(super) queue: Arc<Queue>,
    pub(super) acquisition: Acquisition,
    pub(super) parts: Vec<Part>,
    pub(super) bytes: usize,
    pub(super) memory: Option<Share>,
}

impl Drop for Reserved {
    fn drop(&mut self) {
        if !self.acquisition.ranges.is_empty() {
            self.queue.with(|machine| machine.cancel(&self.acquisition));
        }
    }
}

#[derive(Debug)]
pub(super) struct Reservations {
    pub(super) demand: Demand,
    pub(super) reserved: Vec<Reserved>,
    pub(super) bytes: usize,
    min_bytes: usize,
    /// The end of each partition's last batch. A response needs its batches in order, and each once.
    ends: HashMap<PartitionId, Offset>,
}

impl Reservations {
    pub(super) fn new(demand: Demand, min_bytes: usize) -> Self {
        Self {
            demand,
            reserved: Vec::new(),
            bytes: 0,
            min_bytes: min_bytes.max(1),
            ends: HashMap::new(),
        }
    }

    pub(super) fn is_enough(&self) -> bool {
        self.demand.is_met() || self.bytes >= self.min_bytes
    }

    /// Returns the first offset of a queue that this response can still have.
    pub(super) fn floor(&self, queue: &Queue) -> Offset {
        self.ends
            .get(&queue.partition.identity())
            .copied()
            .unwrap_or(0)
    }

    /// Reserves the available records of a run. Waits for the response's memory at most `until`.
    pub(super) async fn take(
        &mut self,
        queue: &Arc<Queue>,
        run: &Arc<Run>,
        broker: &Broker,
        until: Instant,
    ) {
        let mut demand = self.demand;
        let floor = self.floor(queue);
        let acquired = queue.with(|machine| {
            machine.next_offset().filter(|next| *next >= floor)?;
            machine.acquire(&run.extents, &mut demand)
        });
        if let Some(acquisition) = acquired.flatten() {
            let parts = run.batches(&acquisition.extents);
            let bytes = run.size(&acquisition.extents);
            let end = acquisition
                .extents
                .last()
                .map_or(floor, |last| run.extents[*last].offsets.end);
            let mut reserved = Reserved {
                queue: Arc::clone(queue),
                acquisition,
                parts,
                bytes,
                memory: None,
            };
            if run.needs_trimming(&reserved.acquisition) {
                let run = Arc::clone(run);
                let acquisition = reserved.acquisition.clone();
                if let Ok(parts) = broker
                    .cpu
                    .run(move || run.trimmed_batches(&acquisition))
                    .await
                {
                    // The parts of a cold read are all in memory.
                    reserved.bytes = memory_of(&parts);
                    reserved.parts = parts;
                }
            }
            let network = &broker.network;
            let bytes = reserved.bytes;
            let held = memory_of(&reserved.parts);
            if held > 0 && self.bytes + held > FREE_BYTES {
                reserved.memory = network.memory.try_for_response(held);
                // A fetch that waited with a part of the memory could block others like it.
                if reserved.memory.is_none() && self.reserved.is_empty() {
                    reserved.memory = network.memory.for_response(held, until).await;
                }
                if reserved.memory.is_none() {
                    self.demand.records = 0;
                    return;
                }
            }
            self.ends.insert(queue.partition.identity(), end);
            self.reserved.push(reserved);
            self.bytes += bytes;
        }
        self.demand = demand;
    }
}
