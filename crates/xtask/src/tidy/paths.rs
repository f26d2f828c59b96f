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
        let is_page = source
            .path
            .extension()
            .is_some_and(|extension| extension == "md");
        let is_prose =
            |line: &str| is_page || source.is_rust() && line.trim_start().starts_with("//");
        for (number, line) in (1..)
            .zip(source.text.lines())
            .filter(|line| is_prose(line.1))
        {
            // A name may leave out its first folders.
            let is_known = |name: &str| {
                exists(name.as_ref())
                    || all
                        .iter()
                        .flat_map(|source| source.path.ancestors())
                        .any(|path| path.ends_with(name))
            };
            let names = line
                .split('`')
                .skip(1)
                .step_by(2)
                .filter(|name| is_path(name) && !is_known(name));
            let links = line
                .split("](")
                .skip(1)
                .filter_map(|rest| rest.split(')').next());
            let links = links.filter(|link| {
                is_page && !link.contains(':') && !leads_somewhere(source, link, all, exists)
            });
            findings.extend(names.chain(links).map(|name| Finding {
                place: format!("{}:{number}", source.path.display()),
                what: format!("names {name}, which does not exist"),
            }));
        }
    }
    findings
}

fn is_path(text: &str) -> bool {
    // The style rules use these as examples.
    let is_example = text.starts_with("foo") || text == "mod.rs";
    !is_example
        && text.starts_with(|character: char| character.is_ascii_alphabetic())
        && text
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || "_-./".contains(character))
        && (EXTENSIONS.iter().any(|extension| text.ends_with(extension))
            || FOLDERS.iter().any(|folder| text.starts_with(folder)))
}

fn leads_somewhere(
    from: &Source,
    link: &str,
    all: &[Source],
    exists: &dyn Fn(&Path) -> bool,
) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let path = resolve(&from.path, file);
    let Some(page) = all.iter().find(|source| source.path == path) else {
        return exists(&path);
    };
    let mut headings = page.text.lines().filter(|line| line.starts_with('#'));
    anchor.is_empty() || headings.any(|heading| anchor_of(heading) == anchor)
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
    anchor.retain(|character| character.is_alphanumeric() || "-_".contains(character));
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
                .filter_map(|finding| finding.what.split([' ', ',']).nth(1)),
        );
        assert_eq!(names, ["crates/y/", "b.rs", "#d", "e.md", "q.md"]);
    }
}
