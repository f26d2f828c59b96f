//! Continues counts in the local log, within a limit of time. It reads only headers and indexes.

use std::time::{Duration, Instant};

use strandline_env::Clock;
use strandline_log::{FetchPart, Log, LogError};
use strandline_records::BatchHeader;
use strandline_types::Offset;

use crate::reads::aborted::Aborted;
use crate::reads::backlog::counts::Job;
use crate::reads::backlog::tally::{Tally, may_be_aborted};
use crate::suspicion;

/// How long one question may look for the first unread records, and then count the others.
const FIND_TIME: Duration = Duration::from_millis(400);
const COUNT_TIME: Duration = Duration::from_millis(200);
const STEP_BYTES: usize = 1 << 20;
/// The steps of one count in one question, after its first record.
const MAX_STEPS: usize = 16;
/// A backlog up to this many offsets is counted even without a sign of transactions.
const SHORT_OFFSETS: i64 = 1024;

#[derive(Clone, Copy)]
struct Pass<'a> {
    must_count: bool,
    deadline: Instant,
    clock: &'a Clock,
}

/// Returns the tally of each job, up to the high watermark if possible. Blocks on the disk.
pub(super) fn count_all(jobs: &[Job], clock: &Clock) -> Vec<Tally> {
    let pass = |must_count, time| Pass {
        must_count,
        deadline: clock.after(time),
        clock,
    };
    // Alerts need the first records, so all of those come before any count.
    let find = pass(false, FIND_TIME);
    let mut tallies = Vec::from_iter(jobs.iter().map(|job| find.run(job)));
    let count = pass(true, COUNT_TIME);
    for (job, tally) in jobs.iter().zip(&mut tallies) {
        let counted = count.run(job);
        if counted.end > tally.end {
            *tally = counted;
        }
    }
    tallies
}

impl Pass<'_> {
    fn run(self, job: &Job) -> Tally {
        let last_stable = job.partition.log.last_stable_offset();
        let last_stable = last_stable.min(job.high_watermark);
        let old = job.tally();
        let stable = self.extend(job, old, last_stable);
        job.advance(old, stable);
        match stable.end >= last_stable {
            true => self.extend(job, stable, job.high_watermark),
            false => stable,
        }
    }

    fn extend(self, job: &Job, mut tally: Tally, upper: Offset) -> Tally {
        let log = &job.partition.log;
        let mut steps = 0;
        while tally.end < upper && self.clock.instant() < self.deadline {
            if tally.first.is_some() {
                if tally.end >= log.producers().transactions_end() {
                    tally.records += upper - tally.end;
                    tally.end = upper;
                    break;
                }
                let is_useful =
                    || upper - tally.end <= SHORT_OFFSETS || job.has_transactions_after(tally);
                if !self.must_count || steps == MAX_STEPS || !is_useful() {
                    break;
                }
                steps += 1;
            }
            if tally.end < log.local_log_start_offset() {
                break;
            }
            // Usually the first batch has a record.
            let is_first_batch = tally.first.is_none() && !tally.has_transactions;
            let max_bytes = if is_first_batch { 1 } else { STEP_BYTES };
            if let Err(error) = step(log, &mut tally, max_bytes, upper) {
                if let LogError::Corrupt { .. } = error {
                    suspicion::suspect_offsets(&job.partition, tally.end..tally.end + 1);
                }
                break;
            }
        }
        tally
    }
}

fn step(log: &Log, tally: &mut Tally, max_bytes: usize, upper: Offset) -> Result<(), LogError> {
    let read = log.reader().read(tally.end, max_bytes, upper, true)?;
    let mut headers = Vec::new();
    for part in &read.parts {
        match part {
            FetchPart::Batch(batch) => headers.push(batch.header()),
            FetchPart::File(slice) => headers.extend(slice.headers()?),
            FetchPart::Bytes(bytes) => headers.extend(headers_in(bytes)),
        }
    }
    let end = headers.last().map(BatchHeader::next_offset);
    let Some(end) = end.filter(|end| *end > tally.end) else {
        // Compaction has removed the rest.
        tally.end = upper;
        return Ok(());
    };
    let mut aborted = Vec::new();
    if may_be_aborted(&headers) && log.aborts().may_have_aborted_from(tally.end) {
        let listed = log.aborts().aborted_transactions(tally.end, end)?;
        aborted.extend(listed.iter().map(|it| Aborted {
            first_offset: it.first_offset,
            producer_id: it.producer_id,
        }));
    }
    tally.add(&headers, &aborted);
    Ok(())
}

fn headers_in(mut bytes: &[u8]) -> impl Iterator<Item = BatchHeader> {
    std::iter::from_fn(move || {
        let header = BatchHeader::parse(bytes).ok()?;
        bytes = bytes.get(header.size_in_bytes()..)?;
        Some(header)
    })
}
