//! Describes the plan of a rebuild, and its result.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use strandline_cut::Content;
use strandline_metadata::Image;

use crate::progress::{count, time};
use crate::rebuild::plan::{Plan, Planned};
use crate::rebuild::schemas;
use crate::rebuild::source::Source;
use crate::rebuild::transactions::{TransactionOutcome, Transactions};
use crate::table::align_within;

/// Describes the recovery point of each partition, and what is missing.
pub(super) fn plan(source: &Source, plan: &Plan) -> String {
    let id = source.image.cluster_id();
    let point = time(source.recovery_point_ms);
    let losses = losses(source, plan);
    let exceptions = match losses.len() {
        0 => String::new(),
        topics => format!(" for all but {}", count(topics as u64, "topic")),
    };
    let mut text = format!(
        "Cluster {id}, cut {}, recovery point {point}{exceptions}\n\n",
        source.cut.number
    );
    text += &partitions(source, plan.partitions.iter());
    for loss in losses {
        let _ = write!(text, "\n{loss}");
    }
    let omitted = source
        .omitted
        .iter()
        .map(|name| format!("the password setting {name} is not in the cut: set it again"));
    for note in source
        .damage
        .iter()
        .chain(&plan.notes)
        .cloned()
        .chain(omitted)
    {
        let _ = write!(text, "\nNote: {note}");
    }
    text
}

/// Returns a line for each topic that lacks records from before the cluster's recovery point.
fn losses(source: &Source, plan: &Plan) -> Vec<String> {
    let mut topics = BTreeMap::<&str, Vec<&Planned>>::new();
    for partition in plan.partitions.iter().filter(|it| it.is_incomplete()) {
        let name = partition.id.topic.as_str();
        topics.entry(name).or_default().push(partition);
    }
    let line = |(name, partitions): (&str, Vec<&Planned>)| {
        let ranges = partitions.iter().flat_map(|it| it.layout.missing());
        let amount = match ranges.map(|range| range.end.abs_diff(range.start)).sum() {
            0 => "an unknown number of records".to_owned(),
            records => format!("{} that it had at the cut", count(records, "record")),
        };
        let points = partitions
            .iter()
            .map(|it| it.recovery_point_ms(source.recovery_point_ms));
        let since = match points.min() {
            Some(point_ms @ 1..) => format!(", and is complete only up to {}", time(point_ms)),
            _ => String::new(),
        };
        let why = partitions.iter().find_map(|it| cause(source, it));
        format!(
            "Topic {name} loses {amount}{since}: {}",
            why.unwrap_or("see its partitions")
        )
    };
    topics.into_iter().map(line).collect()
}

/// Names the setting that has kept a partition's last records out of the bucket.
fn cause(source: &Source, partition: &Planned) -> Option<&'static str> {
    partition.layout.missing_at_end.as_ref()?;
    let own = source.image.configs().topic(&partition.id.topic);
    let paused = own.and_then(|own| own.get("remote.log.copy.disable"));
    match partition.saved.as_ref()?.content {
        Content::Nothing => Some("it was neither tiered nor compacted"),
        Content::OnlyTiered
            if paused.is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) =>
        {
            Some("remote.log.copy.disable=true had paused its uploads")
        }
        Content::OnlyTiered => {
            Some("its tiering was off, or the cuts had strandline.recovery.untiered.enable=false")
        }
        Content::Compacted | Content::Untiered => None,
    }
}

/// Returns a table with one line for each partition.
pub(super) fn partitions<'a>(
    source: &Source,
    partitions: impl Iterator<Item = &'a Planned>,
) -> String {
    let head = ["PARTITION", "START", "END", "RECOVERY POINT", "MISSING"].map(str::to_owned);
    let row = |partition: &Planned| {
        vec![
            partition.id.to_string(),
            partition.layout.log_start_offset.to_string(),
            partition.layout.end_offset.to_string(),
            time(partition.recovery_point_ms(source.recovery_point_ms)),
            missing(partition),
        ]
    };
    let rows = std::iter::once(Vec::from(head)).chain(partitions.map(row));
    align_within(&Vec::from_iter(rows), usize::MAX) + "\n"
}

fn missing(partition: &Planned) -> String {
    let layout = &partition.layout;
    let mut parts = Vec::new();
    let Some(log) = &partition.saved else {
        return "un-tiered records (the partition is newer than the cut)".to_owned();
    };
    if let Some(range) = &layout.missing_in_chain {
        parts.push(format!(
            "{} to {} (its chain is missing or too short)",
            range.start,
            range.end - 1
        ));
    }
    if let Some(range) = &layout.missing_at_end {
        let why = match log.content {
            _ if log.stale_since_ms.is_some() && !layout.is_damaged => {
                "they could not be saved in a cut"
            }
            _ if partition.has_other_records() => "a later leader has used these offsets again",
            Content::Nothing => "the topic is neither tiered nor compacted",
            Content::OnlyTiered => "un-tiered records were not in the cut",
            Content::Compacted | Content::Untiered => "an object of the cut is missing or damaged",
        };
        parts.push(format!("{} to {} ({why})", range.start, range.end - 1));
    }
    if log.stale_since_ms.is_some() {
        parts.push("later records (its last cut failed)".to_owned());
    }
    if parts.is_empty() {
        "-".to_owned()
    } else {
        parts.join(", ")
    }
}

/// Says what the operator must do before the clients start. `image` is the new metadata.
pub(super) fn warnings(plan: &Plan, image: &Image) -> String {
    let old = plan
        .image
        .topics()
        .iter()
        .flat_map(|topic| topic.partitions());
    let new = image.topics().iter().flat_map(|topic| topic.partitions());
    let shrunk = old.zip(new).filter(|(old, new)| {
        let wanted = old
            .reassignment()
            .map_or(old.replicas.len(), |moving| moving.target.len());
        new.replication_factor() < wanted
    });
    let mut text = schemas::warning(plan);
    let shrunk = Vec::from_iter(shrunk.map(|(_, new)| new.lacks_replicas()));
    if let Some(is_recorded) = shrunk.first() {
        let remedy = match is_recorded {
            true => "brokers that join get the others",
            false => "add the others with 'strandline partitions move --replication-factor'",
        };
        let _ = writeln!(
            text,
            "Note: {} partition(s) have fewer replicas than before: {remedy}",
            shrunk.len()
        );
    }
    text
}

/// Lists the transactions that the rebuild has ended, and those that may have lost a part.
pub(super) fn transactions(transactions: &Transactions) -> String {
    let mut text = String::new();
    for ((outcome, id), partitions) in &transactions.outcomes {
        let what = match outcome {
            TransactionOutcome::LostPart => "may have lost a part",
            TransactionOutcome::Aborted => "was open, and is aborted",
            TransactionOutcome::Committed => "was decided, and is committed",
        };
        let name = transactions.name(*id).unwrap_or("an unknown id");
        let partitions: Vec<_> = partitions.iter().map(ToString::to_string).collect();
        let _ = writeln!(
            text,
            "A transaction of {name} (producer {id}) {what}: {}",
            partitions.join(", ")
        );
    }
    text
}
