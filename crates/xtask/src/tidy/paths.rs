//! Checks that the files which documents and comments name exist, and the headings that they link to.

use std::path::{Component, Path, PathBuf};

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

const EXTENSIONS: [&str; 7] = [".rs", ".py", ".md", ".ts", ".tsx", ".toml", ".tpl"];
const FOLDERS: [&str; 8] = [
    "broker/",
    "crates/",
    "deploy/",
    "docs/",
    "fuzz/",
    "metadata/src/",
    "tests/",
    "tiering/",
];

/// `exists` also finds the files that are not text.
pub(crate) fn check(all: &[Source], exists: &dyn Fn(&Path) -> bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in all {
        let is_page = source.path.extension().is_some_and(|it| it == "md");
        let is_prose =
            |line: &str| is_page || source.is_rust() && line.trim_start().starts_with("//");
        for (number, line) in (1..).zip(source.text.lines()).filter(|it| is_prose(it.1)) {
            // A name may leave out its first folders.
            let is_known = |name: &str| {
                exists(name.as_ref())
                    || all
                        .iter()
                        .flat_map(|it| it.path.ancestors())
                        .any(|it| it.ends_with(name))
            };
            let names = line
                .split('`')
                .skip(1)
                .step_by(2)
                .filter(|it| is_path(it) && !is_known(it));
            let links = line
                .split("](")
                .skip(1)
                .filter_map(|it| it.split(')').next());
            let links = links.filter(|it| {
                is_page && !it.contains(':') && !leads_somewhere(source, it, all, exists)
            });
            findings.extend(names.chain(links).map(|it| Finding {
                place: format!("{}:{number}", source.path.display()),
                what: format!("names {it}, which does not exist"),
            }));
        }
    }
    findings
}

fn is_path(text: &str) -> bool {
    // The style rules use these as examples.
    let is_example = text.starts_with("foo") || text == "mod.rs";
    !is_example
        && text.starts_with(|it: char| it.is_ascii_alphabetic())
        && text
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "_-./".contains(it))
        && (EXTENSIONS.iter().any(|it| text.ends_with(it))
            || FOLDERS.iter().any(|it| text.starts_with(it)))
}

fn leads_somewhere(
    from: &Source,
    link: &str,
    all: &[Source],
    exists: &dyn Fn(&Path) -> bool,
) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let path = resolve(&from.path, file);
    let Some(page) = all.iter().find(|it| it.path == path) else {
        return exists(&path);
    };
    let mut headings = page.text.lines().filter(|it| it.starts_with('#'));
    anchor.is_empty() || headings.any(|it| anchor_of(it) == anchor)
}

fn resolve(from: &Path, link: &str) -> PathBuf {
    let mut path = from.to_owned();
    if !link.is_empty() {
        path.pop();
    }
    for part in Path::new(link).components() {
        if part != Component::ParentDir || !path.pop() {
            path.push(part);
        }
    }
    path
}

/// Follows GitHub's rule.
fn anchor_of(heading: &str) -> String {
    let mut anchor = heading
        .trim_start_matches('#')
        .trim()
        .to_lowercase()
        .replace(' ', "-");
    anchor.retain(|it| it.is_alphanumeric() || "-_".contains(it));
    anchor
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_files_and_headings_are_found() {
        let page = "# A `b`, c\n`src/a.rs` `crates/x/` `crates/y/` `b.rs` [1](#a-b-c) [2](#d) [3](../crates/x/src/a.rs) [4](e.md)";
        let found = check(
            &[
                Source::of("docs/p.md", page),
                Source::of("crates/x/src/a.rs", "//! See `p.md` and `q.md`."),
            ],
            &|_| false,
        );
        let names = Vec::from_iter(
            found
                .iter()
                .filter_map(|it| it.what.split([' ', ',']).nth(1)),
        );
        assert_eq!(names, ["crates/y/", "b.rs", "#d", "e.md", "q.md"]);
    }
}
