//! `strandline import verify`, which reads both clusters as a consumer does. Rules: I-10.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures::{StreamExt, stream};
use regex::Regex;
use serde::Serialize;
use strandline_client::comparison::{Comparison, Differences, Side};
use strandline_client::configs::Resource;
use strandline_client::partitions::{EARLIEST, LATEST, Lookup, Route};
use strandline_client::slow_reads::{FIRST_WAIT_MS, PartitionReader};
use strandline_client::{Client, Error, Retry, Router};
use strandline_config::HostPort;
use strandline_text::printable;
use strandline_types::Offset;
use strandline_wire::ErrorCode;

use crate::admin::connect::router_to;
use crate::admin::error::AdminError;
use crate::admin::options::{ConnectOptions, address, topic_pattern};
use crate::admin::session::{output, show};
use crate::admin::user_text::note;
use crate::admin::visibility::{Sight, Subject, Visibility};
use crate::exit::Output;
use crate::progress::count;

const READ_BYTES: i32 = 4 << 20;
const PARALLEL: usize = 4;
/// A running import has this long to reach the end that the source had at first.
const CATCH_UP: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const LINE_INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug, Args)]
pub(super) struct VerifyOptions {
    /// The source's brokers, separated by commas.
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',', value_parser = address)]
    from: Vec<HostPort>,
    /// A regular expression for whole topic names.
    #[arg(long, value_name = "REGEX", value_parser = topic_pattern)]
    topics: Regex,
    /// Leaves out the topics that match.
    #[arg(long, value_name = "REGEX", value_parser = topic_pattern)]
    exclude: Option<Regex>,
    /// Properties file of a client of the source. It stays on this machine.
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
}

#[derive(Default, Serialize)]
struct Verified {
    topic: String,
    partition: i32,
    #[serde(flatten)]
    found: Differences,
    notes: Vec<String>,
    problems: Vec<String>,
}

pub(super) async fn run(
    ours: &Router,
    options: &VerifyOptions,
    connect: &ConnectOptions,
) -> Result<Output, AdminError> {
    let source = router_to(options.from.clone(), options.source_config.as_deref())?;
    let theirs = topics(&source, options).await?;
    let own = topics(ours, options).await?;
    if theirs.is_empty() {
        return Err(AdminError::usage(
            "no topic of the source matches: the pattern is a regular expression for whole names"
                .to_owned(),
        ));
    }
    let missing = match Visibility::read(ours).await.of(Subject::Topics) {
        Sight::Complete => "it does not exist here",
        Sight::Narrowed | Sight::Unknown => "it does not exist here, or ACLs hide it",
    };
    let places = theirs
        .iter()
        .flat_map(|(name, count)| (0..*count).map(move |index| (name, index)));
    let checks = places.map(async |(topic, partition)| {
        let mut verified = Verified {
            topic: topic.clone(),
            partition,
            ..Verified::default()
        };
        if own.get(topic).is_none_or(|count| partition >= *count) {
            verified.problems.push(missing.to_owned());
        } else if let Err(error) = Box::pin(compare([&source, ours], &mut verified)).await {
            verified
                .problems
                .push(format!("cannot compare it: {error}"));
        }
        verified
    });
    let mut checks = stream::iter(checks).buffered(PARALLEL);
    let mut all = Vec::new();
    let total = theirs.values().sum::<i32>();
    let mut shown = ours.clock().instant();
    while let Some(verified) = checks.next().await {
        all.push(verified);
        if ours.clock().since(shown) > LINE_INTERVAL {
            show(&format!("compared {} of {total} partitions", all.len()));
            shown = ours.clock().instant();
        }
    }
    let misses_topics = misses_topics(&source, options).await;
    let has_problems = misses_topics || all.iter().any(|verified| !verified.problems.is_empty());
    output(
        connect,
        &BTreeMap::from([("partitions", &all)]),
        text(&all),
        has_problems,
    )
}

/// Returns `true` if the source's ACLs certainly hide a matching topic. Warns unless they hide none.
async fn misses_topics(source: &Router, options: &VerifyOptions) -> bool {
    let visibility = Visibility::read(source).await;
    let names = visibility.hidden_names();
    let misses_topics = match names {
        // Only a pattern for all topics matches this name.
        [] => visibility.of(Subject::Topics) == Sight::Narrowed && options.selects("\0"),
        _ => names.iter().any(|name| options.selects(name)),
    };
    if misses_topics {
        note("the comparison is incomplete: the source's ACLs hide topics that match --topics");
    } else if names.is_empty()
        && let Some(warning) = visibility.warning(Subject::Topics, "the list of the source")
    {
        note(&warning);
    }
    misses_topics
}

fn text(all: &[Verified]) -> String {
    let mut lines = Vec::new();
    for verified in all {
        let each = verified
            .notes
            .iter()
            .map(|note| ("note", note))
            .chain(verified.problems.iter().map(|problem| ("problem", problem)));
        lines.extend(each.map(|(kind, why)| {
            printable::text(
                format!("{kind}: {}-{}: {why}", verified.topic, verified.partition).as_bytes(),
            )
        }));
    }
    let equal = all.iter().map(|verified| verified.found.equal).sum();
    let bad = all
        .iter()
        .filter(|verified| !verified.problems.is_empty())
        .count();
    lines.push(format!(
        "{} in {} are equal; problems in {}",
        count(equal, "record"),
        count(all.len() as u64, "partition"),
        count(bad as u64, "partition")
    ));
    lines.join("\n")
}

/// Returns the number of partitions of each matching topic.
async fn topics(router: &Router, options: &VerifyOptions) -> Result<BTreeMap<String, i32>, Error> {
    let metadata = router.retry(async || router.metadata(None).await).await?;
    let each = metadata
        .topics
        .into_iter()
        .filter_map(|topic| Some((topic.name?.to_string(), topic.partitions.len() as i32)));
    Ok(each.filter(|topic| options.selects(&topic.0)).collect())
}

impl VerifyOptions {
    fn selects(&self, topic: &str) -> bool {
        let matches = |pattern: &Regex| pattern.is_match(topic);
        matches(&self.topics) && !topic.starts_with("__") && !self.exclude.iter().any(matches)
    }
}

async fn offset(router: &Router, verified: &Verified, timestamp: i64) -> Result<Offset, Error> {
    let partitions = [verified.partition];
    let lookup = Lookup {
        is_committed: true,
        ..Lookup::new(router, &verified.topic, &partitions)
    };
    Ok(lookup.list(timestamp).await?.into_values().sum())
}

async fn is_compacted(router: &Router, topic: &str) -> Result<bool, Error> {
    let all = router
        .retry(async || Resource::Topic(topic).describe(router, false).await)
        .await?;
    Ok(all.iter().any(|setting| {
        &*setting.name == "cleanup.policy"
            && setting
                .value
                .as_ref()
                .is_some_and(|policy| policy.contains("compact"))
    }))
}

/// `routers` has the source's and the copy's.
async fn compare(
    routers @ [source, ours]: [&Router; 2],
    verified: &mut Verified,
) -> Result<(), Error> {
    for router in routers {
        router.pin_topic(&verified.topic).await?;
    }
    let source_end = offset(source, verified, LATEST).await?;
    let until = ours.clock().after(CATCH_UP);
    let mut ends = [source_end, offset(ours, verified, LATEST).await?];
    while ends[1] < source_end && ours.clock().instant() < until {
        ours.clock().sleep(POLL_INTERVAL).await;
        ends[1] = offset(ours, verified, LATEST).await?;
    }
    if ends[1] < source_end {
        verified.problems.push(format!(
            "the copy ends at offset {}, and the source at {source_end}",
            ends[1]
        ));
    }
    let starts = [
        offset(source, verified, EARLIEST).await?,
        offset(ours, verified, EARLIEST).await?,
    ];
    if starts[1] > starts[0] {
        verified.notes.push(format!(
            "the copy starts at offset {}, and the source at {}",
            starts[1], starts[0]
        ));
    }
    let is_compacted =
        is_compacted(source, &verified.topic).await? || is_compacted(ours, &verified.topic).await?;
    let mut comparison =
        Comparison::new(starts[0].max(starts[1])..ends[0].min(ends[1]), is_compacted);
    read(routers, ends, verified, &mut comparison).await?;
    // Compaction may have removed records in favour of later ones.
    for side in [Side::Source, Side::Copy] {
        ends[side as usize] = offset(routers[side as usize], verified, LATEST).await?;
        comparison.extend(side, ends[side as usize]);
    }
    read(routers, ends, verified, &mut comparison).await?;
    for router in routers {
        // The offsets, and the records of an older Kafka, were read by name.
        router
            .retry(async || router.topic(&verified.topic).await)
            .await?;
    }
    verified.found = comparison.differences();
    verified.problems.extend(verified.found.lines());
    Ok(())
}

async fn read(
    routers: [&Router; 2],
    ends: [Offset; 2],
    verified: &mut Verified,
    comparison: &mut Comparison,
) -> Result<(), Error> {
    let mut waits = [FIRST_WAIT_MS; 2];
    let mut retry = Retry::default();
    while let Some((side, offsets)) = comparison.wanted() {
        let client = routers[side as usize];
        let at = side as usize;
        let data = async {
            let broker = client
                .leaders(&verified.topic)
                .await?
                .get(verified.partition as usize)
                .copied()
                .unwrap_or(-1);
            let alone = PartitionReader {
                client,
                place: (
                    &verified.topic,
                    verified.partition,
                    Route { broker, epoch: -1 },
                ),
                topic_id: client.pinned_id(&verified.topic),
                is_committed: true,
            };
            alone
                .read(offsets.start..ends[at], &mut waits[at], READ_BYTES)
                .await
        };
        match Box::pin(data).await {
            Ok(data) => {
                retry = Retry::default();
                let unreadable = |error| {
                    Error::Refused(format!(
                        "a batch from offset {} on is unreadable: {error}",
                        offsets.start
                    ))
                };
                comparison.accept(side, data).map_err(unreadable)?;
            }
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let start = Some(offset(client, verified, EARLIEST).await?)
                    .filter(|earliest| *earliest > offsets.start)
                    .ok_or(error)?;
                verified.notes.push(format!(
                    "offsets {} to {} were deleted during the comparison",
                    offsets.start,
                    start - 1
                ));
                comparison.skip_to(start);
            }
            Err(error) => retry.after(error, client).await?,
        }
    }
    Ok(())
}
