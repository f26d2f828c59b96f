//! Prints a list of any length in a bounded number of lines.

use strandline_calls::import::{Report, State};
use strandline_text::printable;

/// A longer list is complete only in the JSON.
pub(super) const MAX_LINES: usize = 50;

/// Returns the limit for the lists of a report. A promotion has none, because it cannot be repeated with `--json`.
pub(super) fn limit(report: &Report) -> usize {
    if report.has(State::Promoted) {
        usize::MAX
    } else {
        MAX_LINES
    }
}

pub(super) fn list(prefix: &str, all: &[String], max_lines: usize) -> String {
    let mut lines = Vec::from_iter(
        all.iter()
            .take(max_lines)
            .map(|line| format!("{prefix}{}", printable::text(line.as_bytes()))),
    );
    lines.extend(
        (all.len() > max_lines)
            .then(|| format!("and {} more, which --json lists", all.len() - max_lines)),
    );
    lines.join("\n")
}
