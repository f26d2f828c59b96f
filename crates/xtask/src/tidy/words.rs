//! Finds forbidden code patterns and module names.

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

/// Forbidden code patterns, each with the reason.
const FORBIDDEN: [(&str, &str); 5] = [
    ("todo!(", "unfinished code"),
    ("unimplemented!(", "unfinished code"),
    ("#[ignore", "this test never runs"),
    ("#[should_panic", "assert a specific error instead"),
    (
        ".to_string().contains(",
        "match errors by kind, not by text",
    ),
];
/// Module names that do not describe their contents.
const MODULES: [&str; 5] = ["utils.rs", "util.rs", "common.rs", "helpers.rs", "misc.rs"];

pub(crate) fn check(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources {
        let path = source.path.display().to_string();
        if path.starts_with("crates/xtask/") {
            continue;
        }
        if MODULES
            .iter()
            .any(|name| path.ends_with(&format!("/{name}")))
        {
            let what = "name the module after its contents".to_owned();
            findings.push(Finding {
                place: path.clone(),
                what,
            });
        }
        let text = if source.is_test() {
            source.text.as_str()
        } else {
            source.code()
        };
        for (number, line) in text.lines().enumerate() {
            for (word, why) in FORBIDDEN {
                let in_test_only = word.starts_with(".to_string()") && source.is_test();
                if line.contains(word) && !in_test_only && !line.trim_start().starts_with("//") {
                    let place = format!("{path}:{}", number + 1);
                    findings.push(Finding {
                        place,
                        what: format!("`{word}`: {why}"),
                    });
                }
            }
        }
    }
    findings
}
