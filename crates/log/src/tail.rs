//! The in-memory cache of each log's newest batches, with one memory budget per broker.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use strandline_records::Batch;
use strandline_types::Offset;

/// Memory overhead per batch: its struct and its slots in the two queues.
const OVERHEAD_BYTES: usize = 192;
/// Consecutive batches of one log are evicted together, up to this size.
const GROUP_BYTES: usize = 64 * 1024;

fn cost(batch: &Batch) -> usize {
    batch.size_in_bytes() + OVERHEAD_BYTES
}

/// The memory budget shared by all tails of a broker. When it is exceeded, the oldest batches
/// across all logs are evicted. Unwritten batches are never evicted.
#[derive(Debug)]
pub struct TailBudget {
    capacity: usize,
    used: AtomicUsize,
    arrivals: Mutex<VecDeque<Arrival>>,
}

#[derive(Debug)]
struct Arrival {
    tail: Arc<Tail>,
    /// The group's last batch, numbered like `Inner::first`.
    last: u64,
    bytes: usize,
}

impl TailBudget {
    /// Creates a budget of `capacity` bytes.
    pub fn new(capacity: usize) -> Arc<Self> {
        let used = AtomicUsize::new(0);
        let arrivals = Mutex::default();
        Arc::new(Self {
            capacity,
            used,
            arrivals,
        })
    }

    pub(crate) fn capacity_bytes(&self) -> usize {
        self.capacity
    }

    /// Returns the bytes in use. Only unwritten batches can push this above the capacity.
    pub fn used_bytes(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    fn arrived(&self, tail: &Arc<Tail>, number: u64, bytes: usize) {
        self.used.fetch_add(bytes, Ordering::Relaxed);
        let mut arrivals = self.arrivals.lock();
        match arrivals.back_mut() {
            Some(last) if last.bytes < GROUP_BYTES && Arc::ptr_eq(&last.tail, tail) => {
                last.last = number;
                last.bytes += bytes;
            }
            _ => arrivals.push_back(Arrival {
                tail: Arc::clone(tail),
                last: number,
                bytes,
            }),
        }
    }

    /// Evicts the oldest written batches until the budget is met. Call this without holding a log's
    /// lock.
    ///
    /// Unwritten batches cannot be evicted, so they leave the eviction queue until
    /// [`Tail::set_written_end`] requeues them. A stalled disk therefore does not block eviction
    /// for other directories, and its batches are not scanned repeatedly.
    pub(crate) fn enforce(&self) {
        loop {
            let excess = self.used_bytes().saturating_sub(self.capacity);
            if excess == 0 {
                return;
            }
            let Some(arrival) = self.arrivals.lock().pop_front() else {
                return;
            };
            let (freed, has_more) = arrival.tail.evict(arrival.last, excess.max(GROUP_BYTES));
            self.used.fetch_sub(freed, Ordering::Relaxed);
            if has_more {
                self.arrivals.lock().push_front(arrival);
            }
        }
    }

    /// Removes stale entries from the eviction queue. Call this after emptying tails.
    pub(crate) fn sweep(&self) {
        let mut arrivals = self.arrivals.lock();
        arrivals.retain(|arrival| arrival.last >= arrival.tail.inner.lock().first);
    }

    fn forget(&self, tail: &Arc<Tail>) {
        self.arrivals.lock().retain(|a| !Arc::ptr_eq(&a.tail, tail));
    }
}

/// The newest batches of one log, without gaps up to its end.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    batches: VecDeque<Arc<Batch>>,
    /// Number of the oldest cached batch. A log's batches are numbered from 0 as they arrive.
    first: u64,
    /// Mirror of the log's written end.
    written_end: Offset,
    /// Batches up to this number were due for eviction but not yet written.
    due: Option<u64>,
}

/// The result of reading the tail.
#[derive(Debug)]
pub(crate) struct TailRead {
    pub(crate) batches: Vec<Arc<Batch>>,
    pub(crate) size: usize,
    pub(crate) end_offset: Offset,
}

impl Tail {
    /// Adds a batch. Called under the log's lock, so batches come in order.
    pub(crate) fn push(self: &Arc<Self>, batch: Arc<Batch>, budget: &TailBudget) {
        let bytes = cost(&batch);
        let number = {
            let mut inner = self.inner.lock();
            inner.batches.push_back(batch);
            inner.first + inner.batches.len() as u64 - 1
        };
        budget.arrived(self, number, bytes);
    }

    /// Updates the written end offset. Batches whose eviction was deferred move to the front of the
    /// queue.
    pub(crate) fn set_written_end(self: &Arc<Self>, offset: Offset, budget: &TailBudget) {
        let due = {
            let mut inner = self.inner.lock();
            inner.written_end = offset;
            inner.due.take()
        };
        if let Some(last) = due {
            budget.arrivals.lock().push_front(Arrival {
                tail: Arc::clone(self),
                last,
                bytes: GROUP_BYTES, // keeps later batches out of this group
            });
        }
    }

    /// Evicts about `enough` bytes of batches, up to number `last`. Returns the freed bytes and
    /// whether more can be evicted.
    fn evict(&self, last: u64, enough: usize) -> (usize, bool) {
        let mut freed = 0;
        let mut inner = self.inner.lock();
        while inner.first <= last {
            let Some(batch) = inner.batches.front() else {
                break;
            };
            if batch.header().next_offset() > inner.written_end {
                inner.due = inner.due.max(Some(last));
                return (freed, false);
            }
            if freed >= enough {
                return (freed, true);
            }
            freed += cost(batch);
            inner.batches.pop_front();
            inner.first += 1;
        }
        if inner.batches.is_empty() {
            inner.batches = VecDeque::new();
        }
        (freed, false)
    }

    /// Drops the batches below `end` after compaction has rewritten them on disk.
    pub(crate) fn drop_below(self: &Arc<Self>, end: Offset, budget: &TailBudget) {
        let mut freed = 0;
        let mut inner = self.inner.lock();
        while let Some(batch) = inner
            .batches
            .pop_front_if(|batch| batch.header().next_offset() <= end)
        {
            freed += cost(&batch);
            inner.first += 1;
        }
        let first = inner.first;
        inner.due = inner.due.filter(|due| *due >= first);
        drop(inner);
        // Also remove the dropped batches from the eviction queue. Otherwise the queue would grow
        // forever on a broker that never exceeds its budget.
        let is_left =
            |arrival: &Arrival| !Arc::ptr_eq(&arrival.tail, self) || arrival.last >= first;
        budget.arrivals.lock().retain(is_left);
        budget.used.fetch_sub(freed, Ordering::Relaxed);
    }

    /// Drops all batches and their eviction queue entries.
    pub(crate) fn clear(self: &Arc<Self>, budget: &TailBudget) {
        self.drop_batches(budget);
        budget.forget(self);
    }

    /// Drops all batches but leaves their queue entries to [`TailBudget::sweep`].
    pub(crate) fn drop_batches(&self, budget: &TailBudget) {
        let batches = {
            let mut inner = self.inner.lock();
            inner.first += inner.batches.len() as u64;
            inner.due = None;
            std::mem::take(&mut inner.batches)
        };
        let freed = batches.iter().map(|b| cost(b)).sum();
        budget.used.fetch_sub(freed, Ordering::Relaxed);
    }

    /// Reads up to `max_bytes` of whole batches, from the batch that holds `start` up to `upper`
    /// (exclusive). With `min_one`, the first batch may have any size. Returns `None` if the tail
    /// starts after `start`.
    pub(crate) fn read(
        &self,
        start: Offset,
        max_bytes: usize,
        upper: Offset,
        min_one: bool,
    ) -> Option<TailRead> {
        let inner = self.inner.lock();
        if inner.batches.front()?.header().base_offset > start {
            return None;
        }
        let mut read = TailRead {
            batches: Vec::new(),
            size: 0,
            end_offset: start,
        };
        let from = inner
            .batches
            .partition_point(|b| b.header().last_offset() < start);
        for batch in inner.batches.range(from..) {
            let next = batch.header().next_offset();
            let size = batch.size_in_bytes();
            let fits = read.size + size <= max_bytes || (min_one && read.batches.is_empty());
            if next > upper || !fits {
                break;
            }
            read.size += size;
            read.end_offset = next;
            read.batches.push(Arc::clone(batch));
        }
        Some(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::batches::BatchSpec;

    fn batch(base: Offset, size: usize) -> Arc<Batch> {
        let mut batch = BatchSpec {
            size,
            count: 2,
            ..BatchSpec::default()
        }
        .build();
        batch.set_offset_and_epoch(base, 0);
        Arc::new(batch)
    }

    #[test]
    fn oldest_written_batch_of_any_log_is_evicted_first() {
        let one = cost(&batch(0, GROUP_BYTES));
        let budget = TailBudget::new(3 * one);
        let a = Arc::new(Tail::default());
        let b = Arc::new(Tail::default());
        for (tail, base) in [(&a, 0), (&b, 0), (&a, 2), (&b, 2)] {
            tail.push(batch(base, GROUP_BYTES), &budget);
        }
        budget.enforce();
        assert_eq!(budget.used_bytes(), 4 * one); // nothing is written
        a.set_written_end(2, &budget);
        budget.enforce();
        assert_eq!(budget.used_bytes(), 3 * one);
        assert!(a.read(0, 1, 10, true).is_none());
        assert_eq!(a.read(3, 1, 10, true).unwrap().end_offset, 4);
        assert_eq!(b.read(0, 1, 10, true).unwrap().end_offset, 2);
        a.clear(&budget);
        assert_eq!(budget.used_bytes(), 2 * one);
        b.clear(&budget);
        assert_eq!((budget.used_bytes(), budget.arrivals.lock().len()), (0, 0));
    }

    // L-27: the budget is shared by all directories
    #[test]
    fn stalled_directory_does_not_block_eviction() {
        let one = cost(&batch(0, GROUP_BYTES));
        let budget = TailBudget::new(12 * one);
        let hung = Arc::new(Tail::default());
        let other = Arc::new(Tail::default());
        for base in (0..20).step_by(2) {
            hung.push(batch(base, GROUP_BYTES), &budget);
        }
        for base in (0..100).step_by(2) {
            other.push(batch(base, GROUP_BYTES), &budget);
            other.set_written_end(base + 2, &budget);
            budget.enforce();
            assert!(budget.used_bytes() <= 12 * one, "{base}");
            // The cost per append does not grow with the stalled log's backlog.
            assert!(budget.arrivals.lock().len() <= 12, "{base}");
        }
        assert_eq!(hung.read(0, 1, 100, true).unwrap().end_offset, 2);
        assert_eq!(budget.arrivals.lock().len(), 2);
        // The stalled log resumes. Its batches are the oldest, and only the excess is evicted.
        hung.set_written_end(20, &budget);
        other.push(batch(100, GROUP_BYTES), &budget);
        budget.enforce();
        assert_eq!(budget.used_bytes(), 12 * one);
        assert!(hung.read(0, 1, 100, true).is_none());
        assert_eq!(hung.read(2, 1, 100, true).unwrap().end_offset, 4);
        assert_eq!(other.read(96, 1, 200, true).unwrap().end_offset, 98);
    }

    #[test]
    fn deferred_batch_is_evicted_once_written() {
        let one = cost(&batch(0, GROUP_BYTES));
        let budget = TailBudget::new(0);
        let tail = Arc::new(Tail::default());
        for base in [0, 2] {
            tail.push(batch(base, GROUP_BYTES), &budget);
            budget.enforce();
        }
        assert_eq!(
            (budget.used_bytes(), budget.arrivals.lock().len()),
            (2 * one, 0)
        );
        for (end, left) in [(2, 1), (4, 0)] {
            tail.set_written_end(end, &budget);
            budget.enforce();
            assert_eq!(budget.used_bytes(), left * one);
        }
        assert_eq!(budget.arrivals.lock().len(), 0);
    }

    #[test]
    fn dropped_batches_free_their_budget_and_queue_entries() {
        let budget = TailBudget::new(1 << 30);
        let tail = Arc::new(Tail::default());
        for base in (0..100).step_by(2) {
            tail.push(batch(base, GROUP_BYTES), &budget);
        }
        tail.drop_below(60, &budget);
        let one = cost(&batch(0, GROUP_BYTES));
        assert_eq!(budget.used_bytes(), 20 * one);
        assert_eq!(budget.arrivals.lock().len(), 20);
        tail.drop_below(100, &budget);
        assert_eq!((budget.used_bytes(), budget.arrivals.lock().len()), (0, 0));
        tail.push(batch(100, 10), &budget);
        tail.drop_batches(&budget);
        budget.sweep();
        assert_eq!((budget.used_bytes(), budget.arrivals.lock().len()), (0, 0));
    }

    #[test]
    fn reads_end_at_whole_batches_below_the_upper_bound() {
        let budget = TailBudget::new(1 << 20);
        let tail = Arc::new(Tail::default());
        for base in 0..5 {
            tail.push(batch(base * 2, 100), &budget);
        }
        let size = batch(0, 100).size_in_bytes();
        let read = |start, max, upper, one| {
            let r = tail.read(start, max, upper, one).unwrap();
            (r.batches.len(), r.end_offset)
        };
        assert_eq!(read(3, 10 * size, 100, false), (4, 10));
        assert_eq!(read(3, 10 * size, 7, false), (2, 6));
        assert_eq!(read(3, 2 * size - 1, 100, false), (1, 4));
        assert_eq!(read(3, 1, 100, true), (1, 4));
        assert_eq!(read(3, 1, 100, false), (0, 3));
        assert_eq!(read(10, 1, 100, true), (0, 10));
    }
}
