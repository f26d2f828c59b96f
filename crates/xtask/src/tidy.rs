//! Fast checks of the project's style rules; see CONTRIBUTING.md.

mod cycles;
mod english;
mod files;
mod finding;
mod imports;
mod loggers;
mod merges;
mod metrics;
mod paths;
mod rules;
mod words;

use crate::run::{Failure, root, say};

/// Runs every check and reports all findings.
pub(crate) fn run() -> Result<(), Failure> {
    let all = files::all(&root())?;
    let mut findings = merges::check(&all);
    findings.extend(rules::check(&all));
    findings.extend(english::check(&all));
    findings.extend(metrics::check(&all));
    findings.extend(paths::check(&all, &|path| root().join(path).exists()));
    let sources: Vec<_> = all.into_iter().filter(|f| f.is_rust()).collect();
    findings.extend(files::check(&sources));
    findings.extend(loggers::check(&sources));
    findings.extend(words::check(&sources));
    findings.extend(imports::check(&root())?);
    findings.extend(cycles::check(&sources));
    for finding in &findings {
        say(&format!("{}: {}\n", finding.place, finding.what));
    }
    if findings.is_empty() {
        return Ok(());
    }
    Err(Failure(format!("tidy found {} problems", findings.len())))
}
