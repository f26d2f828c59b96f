//! Benchmark cases for locating a fetch offset, in memory and through a segment's index file.
//! Instructions that run in the kernel are not counted.

use strandline_log::LogConfig;

use crate::Outcome;
use crate::counted::calls;
use crate::log::Fixture;

const BATCHES: u32 = 512;
const RECORDS_PER_BATCH: i64 = 4;
const MAX_BYTES: usize = 1 << 20;

/// Returns deterministic offsets that are spread over the log.
fn offset(call: u32) -> i64 {
    i64::from(call) * 97 % (i64::from(BATCHES) * RECORDS_PER_BATCH - 400)
}

pub(crate) fn from_memory() -> Outcome<()> {
    let fixture = Fixture::new(64 << 20, LogConfig::default())?;
    fixture.fill(BATCHES)?;
    let upper = fixture.log.high_watermark();
    calls(
        |call| Ok(offset(call)),
        |offset| {
            fixture
                .log
                .reader()
                .read_from_memory(offset, MAX_BYTES, upper, true)
        },
        |read| matches!(read, Some(Ok(read)) if !read.parts.is_empty()),
    )
}

/// Reads the newest batch, as a consumer at the tail does.
pub(crate) fn from_tail() -> Outcome<()> {
    let fixture = Fixture::new(64 << 20, LogConfig::default())?;
    fixture.fill(BATCHES)?;
    let upper = fixture.log.high_watermark();
    let reader = fixture.log.reader();
    calls(
        |_| Ok(upper - RECORDS_PER_BATCH),
        |offset| reader.read_from_memory(offset, MAX_BYTES, upper, true),
        |read| matches!(read, Some(Ok(read)) if read.parts.len() == 1),
    )
}

/// Reads from a 2 MiB segment that is only on disk and has one index entry per batch.
pub(crate) fn from_file() -> Outcome<()> {
    let fixture = Fixture::new(0, LogConfig::default())?;
    fixture.fill(BATCHES)?;
    // Seal the segment, so that the whole index is in its file.
    fixture.log.appender().roll(crate::batches::NOW_MS)?;
    fixture.fill(1)?;
    let upper = fixture.log.high_watermark();
    calls(
        |call| Ok(offset(call)),
        |offset| fixture.log.reader().read(offset, MAX_BYTES, upper, true),
        |read| matches!(read, Ok(read) if !read.parts.is_empty()),
    )
}

pub(crate) fn offsets() -> Outcome<()> {
    let fixture = Fixture::new(64 << 20, LogConfig::default())?;
    fixture.fill(BATCHES)?;
    calls(
        |_| Ok(()),
        |()| {
            let end = fixture.log.log_end_offset();
            (
                fixture.log.offsets(),
                fixture.log.local_log_start_offset(),
                end,
            )
        },
        |(offsets, _, end)| offsets.high_watermark == *end,
    )
}
