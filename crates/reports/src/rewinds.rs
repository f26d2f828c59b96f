//! Says what did not return when partitions continued from an earlier end.

use std::collections::BTreeMap;

use strandline_calls::history::{Rewound, Torn};
use strandline_text::words::{count, time};

/// The number of partitions that the text names for each reason.
const MAX_NAMES: usize = 10;

/// Returns the warning for lost records of a topic that may belong to a schema registry.
pub type RegistryWarning = fn(&str) -> Option<&'static str>;

/// Returns a line for each text, with the partitions that have it.
pub fn grouped(texts: impl Iterator<Item = (String, String)>) -> Vec<String> {
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for (partition, text) in texts {
        names.entry(text).or_default().push(partition);
    }
    let line = |(text, names): (String, Vec<String>)| match names.split_at_checked(MAX_NAMES) {
        Some((first, [_, ..])) => format!(
            "{} and {} more: {text}",
            first.join(", "),
            names.len() - MAX_NAMES
        ),
        _ => format!("{}: {text}", names.join(", ")),
    };
    names.into_iter().map(line).collect()
}

fn lines(all: &[Rewound], texts: impl Fn(&Rewound) -> Vec<String>) -> String {
    let named = all.iter().flat_map(|rewound| {
        let name = format!("{}-{}", rewound.topic, rewound.partition);
        texts(rewound)
            .into_iter()
            .map(move |text| (name.clone(), text))
    });
    grouped(named)
        .iter()
        .flat_map(|line| ["\n  ", line])
        .collect()
}

/// Returns an indented line for each kind of lost records.
pub fn losses(all: &[Rewound]) -> String {
    lines(
        all,
        |Rewound {
             report, end_offset, ..
         }| match report.recovery_point_ms {
            _ if report.is_whole => Vec::new(),
            ms @ 1.. => vec![format!(
                "the bucket lacks what was written after {}",
                time(ms)
            )],
            _ if report.known_end > *end_offset => vec![format!(
                "the offsets {end_offset} to {} did not return, nor any later ones",
                report.known_end - 1
            )],
            _ => vec![
                "no cut has its records, so only those in tiered segments or on a disk returned"
                    .to_owned(),
            ],
        },
    )
}

/// Returns an indented line for each group, transaction and schema registry that was affected.
pub fn effects(all: &[Rewound], registry_warning: RegistryWarning) -> String {
    lines(
        all,
        |Rewound {
             topic,
             report,
             end_offset,
             ..
         }| {
            let schemas = registry_warning(topic).filter(|_| !report.is_whole);
            let lowered = report.lowered.iter().map(|(group, from)| {
                format!("group {group:?} is set back from offset {from} to {end_offset}")
            });
            let fenced = report
                .fenced
                .iter()
                .map(|id| format!("the open transaction of {id:?} is aborted"));
            let torn = report
                .torn
                .iter()
                .map(|id| format!("committed transactions of {id:?} may lack records"));
            let unknown = report.unknown.iter().map(|at| {
                format!("the transaction at offset {at} is aborted, because its outcome is lost")
            });
            let more = (report.unlisted > 0).then(|| {
                format!(
                    "the metadata omits {}",
                    count(report.unlisted.into(), "more such line")
                )
            });
            lowered
                .chain(fenced)
                .chain(torn)
                .chain(unknown)
                .chain(more)
                .chain(schemas.map(str::to_owned))
                .collect()
        },
    )
}

/// Returns a paragraph with the possibly torn transactions, or nothing.
pub fn torn(all: &[Torn]) -> String {
    let mut lines = Vec::new();
    for torn in all {
        let name = format!("{}-{}", torn.topic, torn.partition);
        let commits = torn.commits.iter();
        lines.extend(commits.map(|commits| format!("{name}: possibly torn: {commits}")));
        if torn.unlisted > 0 {
            let more = count(torn.unlisted.into(), "more producer");
            lines.push(format!(
                "{name}: possibly torn: the commits of {more}, which its leader has logged"
            ));
        }
    }
    match lines.is_empty() {
        true => String::new(),
        false => format!(
            "\nThe coordinators have lost these commits, so their other partitions may lack their records:\n  {}",
            lines.join("\n  ")
        ),
    }
}
