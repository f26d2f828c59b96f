//! Compares a leader's copies with the source before their promotion. Rules: I-7, I-10.
//!
//! Only a compacted partition can have gaps. A copy that is not marked as exact may have taken a slow read for one,
//! so all of it is compared. In an exact copy, the source's own batches bound each gap but the last.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use strandline_client::comparison::{Comparison, Side};
use strandline_client::partitions::{EARLIEST, LATEST};
use strandline_client::slow_reads::{FIRST_WAIT_MS, PartitionReader};
use strandline_client::{Error, Router};
use strandline_types::Offset;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::backend::Node;
use crate::copy::bounds::place_of;
use crate::copy::own_log;
use crate::copy::partition::PartitionCopy;
use crate::copy::rules::Check;
use crate::source::connections::{Result, Source, explain};

/// The last offsets of a compacted partition that are always compared.
const TAIL_OFFSETS: Offset = 100_000;
const SAMPLE_OFFSETS: Offset = 1000;
/// A broker samples this many of its other partitions.
pub(super) const SAMPLES: usize = 16;
pub(super) const READ_BYTES: usize = 1 << 20;
const MAX_PAUSE: Duration = Duration::from_secs(30);
pub(super) const MAX_KEYS: usize = 1 << 20;

pub(super) async fn run(node: &Node, source: &Source, copy: Arc<PartitionCopy>) {
    let found = Box::pin(compare(node, source, &copy)).await;
    let mut state = copy.state.lock();
    state.check = match found {
        Ok((lines, end)) if lines.is_empty() => {
            state.compared_end = end;
            Check::Passed
        }
        Ok((lines, _)) => Check::Failed(format!(
            "{}; delete the topic here to copy it again",
            lines.join("; ")
        )),
        Err(why) => Check::Failed(format!("cannot compare it with the source: {why}")),
    };
}

/// Returns the differences, and the end of the compared offsets.
async fn compare(
    node: &Node,
    source: &Source,
    copy: &Arc<PartitionCopy>,
) -> Result<(Vec<String>, Offset)> {
    let route = copy
        .state
        .lock()
        .route
        .ok_or("it has no leader at the source")?;
    // This client has its own list of the brokers.
    source.metadata(Some(&[]), false).await?;
    let routed = (Arc::clone(copy), route);
    let reading = |error| explain(error, "READ");
    let alone = PartitionReader {
        client: &source.router,
        place: place_of(&routed),
        topic_id: copy.source_id(node),
        is_committed: true,
    };
    let start = alone.offset_for(EARLIEST).await;
    let end = alone.offset_for(LATEST).await;
    let (start, end) = start
        .map_err(reading)?
        .zip(end.map_err(reading)?)
        .ok_or("its offsets are unknown")?;
    let log = &copy.partition.log;
    let start = start
        .max(log.log_start_offset())
        .max(copy.state.lock().compared_end);
    let shared_end = end.min(log.high_watermark());
    let has_gaps = copy.is_compacted(node);
    let is_compacted = has_gaps || copy.partition.config().cleanup_policy.compact;
    let is_exact = !has_gaps || copy.import(node).is_some_and(|import| import.is_exact);
    let offsets = choose(start..shared_end, is_compacted, is_exact);
    let mut comparison = Comparison::new(offsets, is_compacted)
        .ignoring_extra()
        .with_max_keys(MAX_KEYS);
    let mut wait_ms = FIRST_WAIT_MS;
    while let Some((side, offsets)) = comparison.wanted() {
        let data = match side {
            Side::Source => read_source(node, &alone, offsets.start..end, &mut wait_ms).await?,
            Side::Copy => {
                Some(own_log::read(node, &copy.partition, offsets.start, READ_BYTES).await?)
                    .filter(|bytes| !bytes.is_empty())
                    .map(|bytes| PartitionData::default().with_records(Some(bytes)))
            }
        };
        comparison = accept(comparison, side, data).await?;
    }
    let mut found = comparison.differences();
    found.is_incomplete = false;
    Ok((found.lines(), shared_end))
}

/// Like [`PartitionReader::read`], but waits for the source's quota.
pub(super) async fn read_source(
    node: &Node,
    alone: &PartitionReader<'_, Router>,
    offsets: Range<Offset>,
    wait_ms: &mut i32,
) -> Result<Option<PartitionData>> {
    loop {
        match alone
            .read(offsets.clone(), wait_ms, READ_BYTES as i32)
            .await
        {
            Err(Error::Throttled(pause)) => node.host.clock.sleep(pause.min(MAX_PAUSE)).await,
            read => return read.map_err(|error| explain(error, "READ")),
        }
    }
}

pub(super) async fn accept(
    mut comparison: Comparison,
    side: Side,
    data: Option<PartitionData>,
) -> Result<Comparison> {
    strandline_env::spawn_blocking(move || comparison.accept(side, data).map(|()| comparison))
        .await
        .map_err(|error| error.to_string())?
        .map_err(|error| error.to_string())
}

fn choose(
    Range { start, end }: Range<Offset>,
    is_compacted: bool,
    is_exact: bool,
) -> Range<Offset> {
    match (is_compacted, is_exact) {
        (true, false) => start..end,
        (true, true) => start.max(end - TAIL_OFFSETS)..end,
        (false, _) => {
            let choices = (end - start - SAMPLE_OFFSETS).max(0).unsigned_abs() + 1;
            let first = start + (strandline_env::random::<u64>() % choices).cast_signed();
            first..end.min(first + SAMPLE_OFFSETS)
        }
    }
}
