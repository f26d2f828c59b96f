//! Reads from each new topic of a plan, and predicts the bytes and the time of its import.

use std::ops::Range;
use std::time::{Duration, Instant};

use futures::{StreamExt, stream};
use strandline_calls::import::{Report, TopicReport};
use strandline_client::slow_reads::{FIRST_WAIT_MS, PartitionReader, has_records, longer_wait};
use strandline_env::Clock;
use strandline_metadata::TopicImport;
use strandline_types::{Offset, TopicId};

use crate::copy::batches;
use crate::copy::producer_ids::ProducerIds;
use crate::copy::rules::{Fault, SENT_TO_FOLLOWER};
use crate::manage::survey::{Offsets, Survey};
use crate::source::connections::{Result, Source, explain};

const SAMPLE_BYTES: i32 = 1 << 20;
const MAX_WAIT_MS: i32 = 4000;
/// No further topic is read after this time.
const TIME_LIMIT: Duration = Duration::from_secs(60);
const PARALLEL: usize = 8;

/// The bytes and the offsets of the batches that were read.
type Sample = (u64, u64);

/// `bounds` has the starts and the ends of the new topics. A `rate` of 0 means no limit.
pub(super) async fn add(
    source: &Source,
    survey: &Survey,
    bounds: [&Offsets; 2],
    rate: u64,
    clock: &Clock,
    report: &mut Report,
) {
    let began = clock.instant();
    let until = clock.after(TIME_LIMIT);
    let names = Vec::from_iter(report.topics.iter().map(|row| row.topic.clone()));
    let reads = Vec::from_iter(
        names
            .iter()
            .map(|name| read_topic(source, survey, name, bounds, clock, until)),
    );
    let samples: Vec<_> = stream::iter(reads).buffered(PARALLEL).collect().await;
    let seconds = clock.since(began).as_secs_f64();
    let mut read_bytes = 0;
    for (row, sample) in report.topics.iter_mut().zip(samples) {
        match sample {
            Ok(Ok((bytes, offsets))) => {
                read_bytes += bytes;
                row.bytes = row
                    .remaining
                    .map(|all| (all as f64 * bytes as f64 / offsets.max(1) as f64) as u64);
            }
            Ok(Err(why)) => report.notes.push(format!("topic {}: {why}", row.topic)),
            Err(why) => report.problems.push(format!("topic {}: {why}", row.topic)),
        }
    }
    let new = report
        .topics
        .iter()
        .filter(|row| bounds[0].contains_key(&row.topic));
    report.bytes = new.map(|row| row.bytes).sum();
    let speed = (read_bytes as f64 / seconds).min(if rate == 0 { f64::MAX } else { rate as f64 });
    report.seconds_left = report
        .bytes
        .map(|bytes| (bytes as f64 / speed.max(1.0)).ceil() as u64);
    let late = report
        .topics
        .iter()
        .filter_map(|row| tombstone_note(row, report.seconds_left?));
    report.notes.extend(Vec::from_iter(late));
}

fn tombstone_note(row: &TopicReport, seconds: u64) -> Option<String> {
    let limit_ms: u64 = row.settings.get("delete.retention.ms")?.parse().ok()?;
    (row.settings.get("cleanup.policy")?.contains("compact") && seconds.saturating_mul(1000) > limit_ms.max(1000)).then(|| {
        format!("topic {} may stop, because the import takes longer than its delete.retention.ms: raise that at the source, or import the topic first", row.topic)
    })
}

/// Reads the start and the middle of the largest partition. The inner error is only a note.
async fn read_topic(
    source: &Source,
    survey: &Survey,
    name: &str,
    bounds: [&Offsets; 2],
    clock: &Clock,
    until: Instant,
) -> Result<Result<Sample>> {
    let [starts, ends] = bounds.map(|offsets| offsets.get(name).into_iter().flatten());
    let ranges = starts
        .zip(ends)
        .map(|(start, end)| Some(*start.as_ref().ok()?..*end.as_ref().ok()?));
    let known = (0..)
        .zip(ranges)
        .filter_map(|(index, range): (i32, Option<Range<Offset>>)| Some((index, range?)));
    let Some((index, offsets)) = known
        .filter(|entry| !entry.1.is_empty())
        .max_by_key(|entry| entry.1.end - entry.1.start)
    else {
        return Ok(Ok((0, 0)));
    };
    let route = survey
        .topics
        .get(name)
        .and_then(|topic| topic.0.leaders.get(index as usize));
    let alone = PartitionReader {
        client: &source.router,
        place: (name, index, *route.ok_or("it has no leader at the source")?),
        topic_id: TopicId::ZERO,
        is_committed: false,
    };
    let mut sample = (0, 0);
    for offset in [offsets.start, offsets.start.midpoint(offsets.end)] {
        let mut wait_ms = FIRST_WAIT_MS;
        let data = loop {
            if clock.instant() > until {
                return Ok(Err(
                    "there was no time to read from it, so its size is unknown".to_owned(),
                ));
            }
            let data = match alone.fetch(offset, wait_ms, SAMPLE_BYTES).await {
                Err(error)
                    if error.is_retriable()
                        || error.code() == Some(strandline_wire::ErrorCode::OffsetOutOfRange) =>
                {
                    return Ok(Err(format!(
                        "cannot read from it now: {}",
                        explain(error, "READ")
                    )));
                }
                data => data.map_err(|error| explain(error, "READ"))?,
            };
            if data.preferred_read_replica.0 >= 0 {
                return Err(SENT_TO_FOLLOWER.to_owned());
            } else if has_records(&data) || wait_ms >= MAX_WAIT_MS {
                break data;
            }
            wait_ms = longer_wait(wait_ms);
        };
        let all = batches::parse(
            data.records.unwrap_or_default(),
            ProducerIds::of(&TopicImport::default()),
        );
        let all = all.map_err(|(Fault::Wait(why) | Fault::Stop(why))| why)?;
        if let Some((first, last)) = all.first().zip(all.last()) {
            sample.0 += all
                .iter()
                .map(|batch| batch.size_in_bytes() as u64)
                .sum::<u64>();
            sample.1 += last
                .header()
                .next_offset()
                .abs_diff(first.header().base_offset.min(offset));
        }
    }
    Ok(Some(sample).filter(|sample| sample.0 > 0).ok_or_else(|| format!("the source returns none of its records within {MAX_WAIT_MS} ms: check its tiered storage")))
}
