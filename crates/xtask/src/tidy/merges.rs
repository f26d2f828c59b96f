//! Finds leftover merge conflict markers. The compiler catches them in code, but not in
//! documentation.

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

/// The markers at the start and end of a conflict.
const MARKERS: [&str; 2] = ["<<<<<<< ", ">>>>>>> "];

pub(crate) fn check(files: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in files {
        for (number, line) in file.text.lines().enumerate() {
            if MARKERS.iter().any(|marker| line.starts_with(marker)) {
                findings.push(Finding {
                    place: format!("{}:{}", file.path.display(), number + 1),
                    what: "unresolved merge conflict".to_owned(),
                });
            }
        }
    }
    findings
}
