//! Collects source files and checks their name and module comment, and the length of each `lib.rs`.

use std::path::{Path, PathBuf};

use crate::run::Failure;
use crate::tidy::finding::Finding;

/// Maximum lines of a `lib.rs`, which holds only docs, modules and re-exports.
const MAX_LIB_LINES: usize = 100;
const SKIPPED: [&str; 6] = ["target", ".git", ".tools", "node_modules", "data", "dist"];

/// A text file in the repository.
#[derive(Debug)]
pub(crate) struct Source {
    /// Path relative to the workspace root.
    pub(crate) path: PathBuf,
    pub(crate) text: String,
}

impl Source {
    /// Returns the text before the inline tests.
    pub(crate) fn code(&self) -> &str {
        const MARKER: &str = "#[cfg(test)]\nmod ";
        // Code may follow the declaration of a test module that has its own file.
        let is_inline = |at: &usize| {
            let mut lines = self.text[at + MARKER.len()..].lines();
            lines.next().is_some_and(|line| line.ends_with('{'))
        };
        let mut starts = self.text.match_indices(MARKER).map(|(at, _)| at);
        &self.text[..starts.find(is_inline).unwrap_or(self.text.len())]
    }

    #[cfg(test)]
    pub(crate) fn of(path: &str, text: &str) -> Self {
        Self {
            path: path.into(),
            text: text.to_owned(),
        }
    }

    pub(crate) fn is_rust(&self) -> bool {
        self.path.extension().is_some_and(|e| e == "rs")
    }

    pub(crate) fn is_test(&self) -> bool {
        let path = self.path.to_string_lossy();
        path.starts_with("tests/")
            || path.contains("/tests/")
            || path.starts_with("fuzz/")
            || path.ends_with("tests.rs")
            || path.contains("/examples/")
    }
}

/// Returns all text files under `root`, sorted by path.
pub(crate) fn all(root: &Path) -> Result<Vec<Source>, Failure> {
    let mut found = Vec::new();
    collect(root, root, &mut found)?;
    found.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(found)
}

fn collect(root: &Path, directory: &Path, found: &mut Vec<Source>) -> Result<(), Failure> {
    let fault = |e: std::io::Error| Failure(format!("read {}: {e}", directory.display()));
    for entry in std::fs::read_dir(directory).map_err(fault)? {
        let entry = entry.map_err(fault)?;
        let path = entry.path();
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if SKIPPED.contains(&name.as_ref()) {
            continue;
        }
        if path.is_dir() {
            collect(root, &path, found)?;
        } else if let Ok(text) = String::from_utf8(std::fs::read(&path).map_err(fault)?) {
            let path = path.strip_prefix(root).unwrap_or(&path).to_path_buf();
            found.push(Source { path, text });
        }
    }
    Ok(())
}

pub(crate) fn check(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources {
        let place = source.path.display().to_string();
        let mut report = |what: String| {
            findings.push(Finding {
                place: place.clone(),
                what,
            })
        };
        let is_helper = source.is_test();
        if !is_helper && !source.text.starts_with("//!") && !source.text.starts_with("#![doc") {
            report("does not begin with `//!`: add a comment that describes the file".to_owned());
        }
        if place.ends_with("/mod.rs") {
            report("is a mod.rs: name the file after its module".to_owned());
        }
        if place.ends_with("/lib.rs") && source.text.lines().count() > MAX_LIB_LINES {
            report(format!(
                "is longer than {MAX_LIB_LINES} lines: move the logic into modules"
            ));
        }
    }
    findings
}
