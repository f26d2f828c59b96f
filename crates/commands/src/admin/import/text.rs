//! Formats the report of an import for people.

use strandline_calls::import::{Report, State, TopicReport};
use strandline_config::setting_text;
use strandline_config::units::spell_duration;
use strandline_text::printable;

use crate::admin::import::{left, lines};
use crate::progress::{count, size};
use crate::table::align;

pub(super) fn report(report: &Report, outcome: &str) -> String {
    let mut rows = vec![
        [
            "topic",
            "state",
            "partitions",
            "offsets left",
            "source's cleanup",
            "source's retention",
        ]
        .map(str::to_owned)
        .to_vec(),
    ];
    rows.extend(report.topics.iter().map(row));
    let same = report
        .partitions
        .chunk_by(|a, b| (&a.topic, &a.reason) == (&b.topic, &b.reason));
    let troubles = same.map(|all| {
        let indexes =
            Vec::from_iter(all.iter().map(|trouble| trouble.partition.to_string())).join(",");
        format!(
            "{}: {}-{indexes}: {}",
            name(all[0].state),
            all[0].topic,
            all[0].reason
        )
    });
    let aborted = report.aborted.iter().map(|transaction| {
        format!(
            "{}-{} from offset {}, producer {}",
            transaction.topic,
            transaction.partition,
            transaction.first_offset,
            transaction.producer_id
        )
    });
    let hints = [
        (
            report.has(State::Stopped),
            "after deletions at the source, 'import restart' lets a partition start again; to copy a stopped topic again, delete it here; to keep it as it is, promote it with --topics and --force",
        ),
        (
            report.has(State::Cancelled),
            "cancelled topics are read-only: resume them with 'import start', open them with 'import promote --force', or delete them",
        ),
        (
            !report.aborted.is_empty(),
            "these transactions may have committed in other partitions",
        ),
        (!outcome.is_empty(), outcome),
    ];
    let list = |prefix: &str, all: &[String]| lines::list(prefix, all, lines::limit(report));
    let paragraphs = [
        list("", &[title(report)]),
        if report.topics.is_empty() {
            String::new()
        } else {
            align(&rows)
        },
        list("ACL: ", &report.acls),
        left::acls(report),
        left::findings("left behind: ", &report.left_behind),
        left::findings("not checked: ", &report.not_checked),
        list("note: ", &report.notes),
        list("", &Vec::from_iter(troubles)),
        list("problem: ", &report.problems),
        left::void_denials(report),
        list("aborted: ", &Vec::from_iter(aborted)),
        Vec::from_iter(hints.iter().filter(|hint| hint.0).map(|hint| hint.1)).join("\n"),
    ];
    Vec::from_iter(
        paragraphs
            .into_iter()
            .filter(|paragraph| !paragraph.is_empty()),
    )
    .join("\n\n")
}

pub(super) fn progress(report: &Report) -> String {
    let trouble = report.partitions.first().map(|trouble| {
        format!(
            "{}-{}: {}",
            trouble.topic, trouble.partition, trouble.reason
        )
    });
    let reason = trouble
        .as_ref()
        .or(report.problems.first())
        .map(|reason| format!("; waiting: {reason}"));
    printable::text((remainder(report) + &reason.unwrap_or_default()).as_bytes())
}

fn title(report: &Report) -> String {
    match &report.source {
        None => "no import is running".to_owned(),
        Some(source)
            if report
                .topics
                .iter()
                .all(|topic| topic.state == State::Cancelled) =>
        {
            format!("import from {source}")
        }
        Some(source) => format!(
            "import from {source}: {}, {}, {}",
            count(report.topics.len() as u64, "topic"),
            count(report.groups as u64, "group"),
            remainder(report)
        ),
    }
}

fn remainder(report: &Report) -> String {
    let mut text = report
        .remaining
        .map_or("an unknown number of offsets".to_owned(), |remaining| {
            count(remaining.unsigned_abs(), "offset")
        })
        + " left";
    if let Some(bytes) = report.bytes {
        text += &format!(", about {}", size(bytes));
    }
    if report.bytes_per_second > 0 {
        text += &format!(", {}/s", size(report.bytes_per_second));
    }
    if let Some(seconds @ 1..) = report.seconds_left {
        let rounded = if seconds > 600 {
            seconds / 60 * 60
        } else {
            seconds
        };
        text += &format!(
            ", about {} to go",
            spell_duration(rounded.saturating_mul(1000).try_into().unwrap_or(i64::MAX))
        );
    }
    text
}

fn row(topic: &TopicReport) -> Vec<String> {
    let policy = topic
        .settings
        .get("cleanup.policy")
        .cloned()
        .unwrap_or_default();
    let limits = ["retention.ms", "retention.bytes"]
        .into_iter()
        .filter_map(|name| {
            let value = topic
                .settings
                .get(name)
                .filter(|value| *value != "-1" && policy.contains("delete"))?;
            Some(setting_text::with_unit(name, value).unwrap_or_else(|| format!("{name}={value}")))
        });
    let retention = Some(Vec::from_iter(limits).join(","))
        .filter(|text| !text.is_empty())
        .unwrap_or("forever".to_owned());
    let remaining = topic
        .remaining
        .map_or("-".to_owned(), |remaining| remaining.to_string());
    [
        &topic.topic,
        &name(topic.state),
        &topic.partitions.to_string(),
        &remaining,
        &policy,
        &retention,
    ]
    .map(|cell| printable::text(cell.as_bytes()))
    .to_vec()
}

fn name(state: State) -> String {
    format!("{state:?}").to_lowercase()
}
