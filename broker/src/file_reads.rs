//! Reads and checks the log files for one connection's fetches. Rules: F-4, H-14.
//!
//! If the broker must encrypt or compress the records, it keeps the bytes that it checks, so it reads
//! them once. When the spare memory ends, a large response ends too. Any other response has only the checked file ranges.
//!
//! While a response is sent to a reader that catches up, the same job checks the reader's next ranges.
//! A response's size precedes its records, so the check of its own ranges must be complete before.

mod ahead;

use std::sync::{Arc, Weak};

use strandline_env::{Buffer, Clock, spawn};
use strandline_hosting::{LocalRead, Partition, PartitionError, Reader};
use strandline_log::{EarlyRead, Log, LogRead};
use strandline_net::{Network, Share};
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::broker::Broker;
use crate::file_reads::ahead::{Ahead, Checked, MAX_AGE};

/// A smaller read costs too little to check it early.
const MIN_AHEAD_BYTES: usize = 256 << 10;

/// A response may always grow to this size, even if it must then read its records twice.
const MIN_RESPONSE_BYTES: usize = 4 << 20;

/// The ranges that were checked for a connection's next fetch.
#[derive(Debug, Default)]
pub(crate) struct CheckedAhead(Arc<Mutex<Ahead>>);

/// The file reads of one job on the I/O pool.
#[derive(Debug)]
pub(crate) struct FileReads {
    /// Lends the buffers. `None` if the records stay in the files.
    network: Option<Arc<Network>>,
    clock: Clock,
    /// `None` if the job uses no early reads.
    ahead: Option<OwnedMutexGuard<Ahead>>,
    /// The reads that the next fetch will probably ask for.
    next: Vec<(Arc<Log>, LocalRead)>,
    /// Whether other jobs need the pool's threads.
    is_pool_busy: bool,
    /// The bytes that the job reads even without spare memory.
    needed_bytes: usize,
}

impl FileReads {
    /// Prepares a job. Waits briefly for the checks of the previous job in `ahead`.
    pub(crate) async fn new(
        broker: &Broker,
        keeps_bytes: bool,
        ahead: Option<&CheckedAhead>,
    ) -> Self {
        let clock = &broker.clock;
        let mut guard = None;
        if let Some(CheckedAhead(shared)) = ahead {
            let lock = Arc::clone(shared).lock_owned();
            guard = clock.timeout(MAX_AGE, lock).await.ok();
            if guard.as_mut().is_some_and(|ahead| ahead.start_expiry()) {
                let work = expire(Arc::downgrade(shared), clock.clone());
                spawn("expire early reads", work);
            }
        }
        Self {
            network: keeps_bytes.then(|| Arc::clone(&broker.network)),
            clock: clock.clone(),
            ahead: guard,
            next: Vec::new(),
            is_pool_busy: broker.io.is_busy(),
            needed_bytes: usize::MAX,
        }
    }

    /// Lets the job return fewer records than its limits allow, instead of reading them twice. It still reads `min_bytes`.
    pub(crate) fn stop_at_spare_memory(&mut self, min_bytes: usize) {
        self.needed_bytes = min_bytes.max(MIN_RESPONSE_BYTES);
    }

    /// Returns checked batches, and the memory that is reserved for their bytes. Blocks.
    pub(crate) fn read(
        &mut self,
        partition: &Partition,
        wanted: LocalRead,
    ) -> Result<(LogRead, Option<Share>), PartitionError> {
        let log = &partition.log;
        let now = self.clock.instant();
        let mut memory = None;
        let early = self.ahead.as_mut();
        let read = match early.and_then(|ahead| ahead.take(log, wanted, now)) {
            Some((read, share)) => {
                memory = share;
                read
            }
            None => {
                let max_bytes = wanted.max_bytes.min(self.room());
                Reader::of(partition).read_local_into(
                    LocalRead {
                        max_bytes,
                        ..wanted
                    },
                    |bytes| self.buffer(bytes, &mut memory),
                )?
            }
        };
        self.needed_bytes = self.needed_bytes.saturating_sub(read.size_in_bytes);
        if read.size_in_bytes >= MIN_AHEAD_BYTES && read.end_offset < wanted.upper {
            let offset = read.end_offset;
            self.next
                .push((Arc::clone(log), LocalRead { offset, ..wanted }));
        }
        Ok((read, memory))
    }

    /// Checks the ranges that follow those of this job. Blocks.
    pub(crate) fn check_ahead(mut self) {
        let Some(mut ahead) = self.ahead.take() else {
            return;
        };
        if self.next.is_empty() || self.is_pool_busy || !ahead.begin_round() {
            return;
        }
        for (log, wanted) in &self.next {
            let began = self.clock.instant();
            let mut memory = None;
            let mut buffer_for = |bytes| self.early_buffer(bytes, &mut memory);
            let keeps_bytes = self.network.is_some();
            let read = EarlyRead::new(
                log,
                wanted.offset,
                wanted.max_bytes,
                wanted.upper,
                keeps_bytes.then_some(&mut buffer_for),
            );
            if let Some(read) = read {
                ahead.add(
                    log,
                    Checked {
                        read,
                        memory,
                        began,
                    },
                );
            }
        }
    }

    /// Returns the most bytes that the next read should have.
    fn room(&self) -> usize {
        let Some(network) = &self.network else {
            return usize::MAX;
        };
        let (left, _) = network.memory.spare_bytes();
        left.max(self.needed_bytes)
    }

    /// Like [`FileReads::buffer`], but leaves half of the spare memory to the fetches that clients wait for.
    fn early_buffer(&self, bytes: usize, memory: &mut Option<Share>) -> Option<Buffer> {
        let (left, all) = self.network.as_ref()?.memory.spare_bytes();
        (left.saturating_sub(bytes) >= all / 2).then(|| self.buffer(bytes, memory))?
    }

    fn buffer(&self, bytes: usize, memory: &mut Option<Share>) -> Option<Buffer> {
        let (buffer, share) = self.network.as_ref()?.try_buffer(bytes)?;
        *memory = Some(share);
        Some(buffer)
    }
}

/// Releases the memory and the files of the reads that no fetch takes.
async fn expire(ahead: Weak<Mutex<Ahead>>, clock: Clock) {
    loop {
        clock.sleep(MAX_AGE).await;
        let Some(ahead) = ahead.upgrade() else {
            return;
        };
        if !ahead.lock().await.expire(clock.instant()) {
            return;
        }
    }
}
