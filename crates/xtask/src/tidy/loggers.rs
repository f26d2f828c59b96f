//! Checks that an operator can change the level of each crate that writes log lines.

use std::collections::BTreeSet;

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

const LIST: &str = "crates/telemetry/src/loggers.rs";
const MACROS: [&str; 5] = ["trace", "debug", "info", "warn", "error"];

pub(crate) fn check(sources: &[Source]) -> Vec<Finding> {
    let list = sources.iter().find(|source| source.path.ends_with(LIST));
    let list = list.and_then(|source| source.text.split_once("const CRATES: &str = \""));
    let list = list.and_then(|(_, rest)| rest.split('"').next());
    let listed = BTreeSet::from_iter(list.unwrap_or_default().split_whitespace());
    let calls = MACROS.map(|level| format!("tracing::{level}!("));
    let logs = |source: &&Source| calls.iter().any(|call| source.code().contains(call));
    let product = sources.iter().filter(|source| !source.is_test());
    let crates = BTreeSet::from_iter(product.filter(logs).filter_map(crate_of));
    let missing = crates.iter().filter(|name| !listed.contains(name.as_str()));
    let finding = |name| Finding {
        place: LIST.to_owned(),
        what: format!("CRATES lacks {name}, which writes log lines"),
    };
    missing.map(finding).collect()
}

fn crate_of(source: &Source) -> Option<String> {
    let mut folders = source.path.iter().filter(|folder| *folder != "crates");
    Some(folders.next()?.to_str()?.replace('-', "_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crate_that_logs_must_be_listed() {
        let line = "fn f() { tracing::info!(\"x\"); }";
        let findings = check(&[
            Source::of(LIST, "const CRATES: &str = \"broker cut_writer\";"),
            Source::of("broker/src/a.rs", line),
            Source::of("crates/cut-writer/src/a.rs", line),
            Source::of("crates/undo/src/a.rs", line),
            Source::of("crates/types/src/a.rs", "fn f() {}"),
        ]);
        let found = Vec::from_iter(findings.iter().map(|finding| &finding.what));
        assert_eq!(found, ["CRATES lacks undo, which writes log lines"]);
    }
}
