//! Formats the results of `strandline verify` and `strandline tier` for people.

use std::time::Duration;

use strandline_tiering::{Findings, StoredPartition, StoredTopic, VerifyProgress, VerifyReport};

use crate::progress::{count, load, size};
use crate::table::{table, time};

const COLUMNS: [&str; 7] = [
    "PARTITION",
    "OFFSETS",
    "OLDEST",
    "NEWEST",
    "OBJECTS",
    "SIZE",
    "WHERE",
];

type Row = [String; COLUMNS.len()];

pub(super) fn progress(progress: &VerifyProgress, elapsed: Duration) -> String {
    match load(&progress.all_partitions) {
        0 => "listing the bucket".to_owned(),
        all => format!(
            "{} of {}, {}, {}",
            load(&progress.partitions),
            count(all, "partition"),
            count(load(&progress.segments), "segment object"),
            throughput(load(&progress.bytes), elapsed)
        ),
    }
}

pub(super) fn report(report: &VerifyReport, elapsed: Duration) -> String {
    let mut lines = findings(&report.findings);
    lines.push(format!(
        "Checked {}, {} and {}: {}.",
        count(report.partitions, "partition"),
        count(report.deleted_partitions, "deleted partition"),
        count(report.segments, "segment object"),
        throughput(report.bytes, elapsed)
    ));
    if report.table_files > 0 {
        let files = count(report.table_files, "file");
        lines.push(format!("Checked {files} of tables."));
    }
    if report.runs > 0 {
        let runs = count(report.runs, "run");
        lines.push(format!("Checked {runs} of indexes."));
    }
    let counts = report.findings.counts.iter();
    let counts: Vec<_> = counts
        .map(|(kind, n)| format!("{}: {n}", kind.label()))
        .collect();
    let problems = report.findings.problems;
    lines.push(match report.findings.counts.values().sum::<u64>() {
        0 => "Found no problems.".to_owned(),
        all => format!(
            "Found {} and {} ({}).",
            count(problems, "problem"),
            count(all - problems, "note"),
            counts.join(", ")
        ),
    });
    lines.join("\n")
}

pub(super) fn topic(name: &str, url: &str, topic: &StoredTopic) -> String {
    let mut lines = Vec::new();
    let is_same_topic = |a: &StoredPartition, b: &StoredPartition| {
        a.cluster_id == b.cluster_id && a.topic_id == b.topic_id
    };
    for partitions in topic.partitions.chunk_by(is_same_topic) {
        let [first, ..] = partitions else { continue };
        let ranges = partitions.iter().flat_map(|partition| &partition.ranges);
        let bytes = ranges.map(|range| range.bytes).fold(0, u64::saturating_add);
        let owner = match first.is_copy {
            true => format!(" of the copy {}", first.cluster_id),
            false => String::new(),
        };
        lines.push(format!(
            "Topic {name} (id {}){owner} has {} in {url}",
            first.topic_id,
            size(bytes)
        ));
        lines.push(table(COLUMNS, partitions.iter().flat_map(rows)));
        let runs: u64 = partitions.iter().map(|partition| partition.runs).sum();
        if runs > 0 {
            let bytes = partitions.iter().map(|partition| partition.index_bytes);
            let bytes = size(bytes.fold(0, u64::saturating_add));
            lines.push(format!("Its index adds {bytes} in {}.", count(runs, "run")));
        }
        lines.push(String::new());
    }
    lines.extend(findings(&topic.findings));
    lines.push(match topic.findings.problems {
        0 if topic.is_from_cuts => "These are the partitions in the newest cut. Any later offsets are only on the brokers' disks.".to_owned(),
        0 => "Any later offsets and other partitions are only on the brokers' disks.".to_owned(),
        _ => "The result may be incomplete. Run `strandline verify`.".to_owned(),
    });
    lines.join("\n")
}

fn findings(findings: &Findings) -> Vec<String> {
    let mut lines = Vec::new();
    for finding in &findings.listed {
        let level = if finding.kind.is_problem() {
            "PROBLEM"
        } else {
            "note"
        };
        let mut line = format!("{level} {}", finding.kind.label());
        line.extend(finding.partition.iter().map(|name| format!(", {name}")));
        line.extend(
            finding
                .offsets
                .map(|(first, last)| format!(", offsets {first}-{last}")),
        );
        lines.push(format!("{line}: {}\n    {}", finding.detail, finding.key));
    }
    let omitted = findings.counts.values().sum::<u64>() - findings.listed.len() as u64;
    if omitted > 0 {
        lines.push(format!("Omitted {}.", count(omitted, "more finding")));
    }
    lines
}

fn rows(partition: &StoredPartition) -> Vec<Row> {
    let index = partition.partition.to_string();
    if partition.ranges.is_empty() {
        let state = if partition.is_deleted {
            "deleted"
        } else {
            "no tiered records"
        };
        return vec![[index.as_str(), "-", "-", "-", "0", "-", state].map(str::to_owned)];
    }
    let rows = partition.ranges.iter().map(|range| {
        let location = range.location.as_deref().unwrap_or("lost (recorded gap)");
        [
            index.clone(),
            format!("{}-{}", range.first_offset, range.last_offset),
            time(range.min_timestamp_ms),
            time(range.max_timestamp_ms),
            range.segments.to_string(),
            size(range.bytes),
            location.to_owned(),
        ]
    });
    rows.collect()
}

fn throughput(bytes: u64, elapsed: Duration) -> String {
    let seconds = elapsed.as_secs_f64().max(0.001);
    let speed = size((bytes as f64 / seconds) as u64);
    format!("{} in {seconds:.1} s ({speed}/s)", size(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_timestamp_can_be_shown() {
        assert_eq!(time(Some(1_357_034_400_123)), "2013-01-01T10:00:00Z");
        assert_eq!(time(Some(i64::MAX)), "9223372036854775807 ms");
        assert_eq!(time(None), "-");
    }

    #[test]
    fn progress_shows_partitions_and_speed() {
        let line = |state| progress(&state, Duration::from_secs(2));
        assert_eq!(line(VerifyProgress::default()), "listing the bucket");
        let state = VerifyProgress {
            all_partitions: 6.into(),
            partitions: 2.into(),
            segments: 1.into(),
            bytes: 3_000_000.into(),
        };
        assert_eq!(
            line(state),
            "2 of 6 partitions, 1 segment object, 3.0 MB in 2.0 s (1.5 MB/s)"
        );
    }
}
