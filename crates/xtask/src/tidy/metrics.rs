//! Checks that the reference lists the metrics that the code names, and no others.

use std::collections::BTreeMap;

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

const REFERENCE: &str = "docs/reference/metrics.md";

/// These have names of crates, examples or views that look like metrics.
const OTHER_NAMES: [&str; 3] = [
    "crates/xtask",
    "crates/telemetry",
    "crates/lake/src/current_state",
];

pub(crate) fn check(all: &[Source]) -> Vec<Finding> {
    let is_product = |source: &&Source| {
        source.is_rust()
            && !source.is_test()
            && !OTHER_NAMES.iter().any(|path| source.path.starts_with(path))
    };
    let in_code = names(all.iter().filter(is_product), '"');
    let listed = names(
        all.iter().filter(|source| source.path.ends_with(REFERENCE)),
        '`',
    );
    let mut findings = Vec::new();
    for (here, there, what) in [
        (&in_code, &listed, REFERENCE),
        (&listed, &in_code, "the code"),
    ] {
        let missing = here.iter().filter(|metric| !there.contains_key(metric.0));
        findings.extend(missing.map(|(name, source)| Finding {
            place: source.path.display().to_string(),
            what: format!("names the metric {name}, which {what} lacks"),
        }));
    }
    findings
}

/// Returns the quoted names, without the suffixes that the library can add.
fn names<'a>(
    sources: impl Iterator<Item = &'a Source>,
    quote: char,
) -> BTreeMap<&'a str, &'a Source> {
    let is_name = |word: &&str| {
        word.starts_with("strandline_")
            && word
                .chars()
                .all(|character| character.is_ascii_alphanumeric() || character == '_')
    };
    let mut found = BTreeMap::new();
    for source in sources {
        for name in source.code().split(quote).filter(is_name) {
            found.insert(
                name.trim_end_matches("_total").trim_end_matches("_seconds"),
                source,
            );
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unlisted_and_removed_metrics_are_found() {
        let found = check(&[
            Source::of(
                "a.rs",
                r#"f("strandline_both", "strandline_new", "strandline_x is 1")"#,
            ),
            Source::of(REFERENCE, "| `strandline_both_total`, `strandline_old` |"),
        ]);
        let names = Vec::from_iter(
            found
                .iter()
                .filter_map(|finding| finding.what.split(' ').nth(3)),
        );
        assert_eq!(names, ["strandline_new,", "strandline_old,"]);
    }
}
