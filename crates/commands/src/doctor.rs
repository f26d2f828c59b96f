//! The `strandline doctor` command, which checks a node's settings and its bucket. Rules: S-50.

mod addresses;
mod node;
mod replication;

use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use parking_lot::Mutex;
use strandline_bucket::bucket_options;
use strandline_bucket::doctor::{Finding, Status, examine};
use strandline_config::BrokerConfig;
use strandline_env::{Clock, stop_signal};
use strandline_text::printable;

use crate::exit::{EXIT_USAGE, Output, finish};
use crate::settings::{ServerArgs, load};

/// A longer detail is cut, because it may quote a whole web page.
const MAX_DETAIL_CHARS: usize = 1200;

/// Prints each finding when it is known, or all of them at the end as JSON.
pub(crate) fn run(settings: &ServerArgs, is_json: bool) -> ExitCode {
    let findings = Mutex::new(Vec::new());
    let report = |finding: Finding| {
        if !is_json {
            // The checks must reach their clean-up even if the output is closed.
            let _ = writeln!(std::io::stdout(), "{}", lines(&finding));
        }
        findings.lock().push(finding);
    };
    let loaded = load(settings).map(|settings| settings.loaded);
    node::check(&loaded).into_iter().for_each(report);
    let config = loaded.as_ref().ok().map(|loaded| &loaded.config);
    let tiered = config.filter(|config| config.settings.remote_log_storage_system_enable);
    let examined = tiered.map_or(Ok(()), |config| check_bucket(config, &report));
    let findings = findings.into_inner();
    let count = |status| {
        findings
            .iter()
            .filter(|finding| finding.status == status)
            .count()
    };
    let problems = count(Status::Problem);
    let warnings = count(Status::Warning);
    let text = if is_json {
        let url = tiered.map(|config| &config.store_url);
        printable::json(format!(
            "{:#}",
            serde_json::json!({"url": url, "problems": problems, "warnings": warnings, "findings": findings})
        ))
    } else {
        format!("\nproblems: {problems}, warnings: {warnings}")
    };
    let code = finish(examined.map(|()| Output {
        text,
        has_problems: problems > 0,
    }));
    if loaded.is_ok() {
        code
    } else {
        ExitCode::from(EXIT_USAGE)
    }
}

fn check_bucket(config: &BrokerConfig, report: &(dyn Fn(Finding) + Sync)) -> std::io::Result<()> {
    let directory = config.store_url.strip_prefix("file://").map(Path::new);
    let missing: Vec<_> = directory
        .iter()
        .flat_map(|directory| directory.ancestors())
        .take_while(|ancestor| matches!(ancestor.try_exists(), Ok(false)))
        .collect();
    let options = bucket_options(config, &Clock::system());
    tokio::runtime::Runtime::new()?
        .block_on(async { examine(&config.store_url, options, stop_signal(), report).await });
    // This fails for a directory that a broker has begun to use.
    let _ = missing.into_iter().try_for_each(std::fs::remove_dir);
    Ok(())
}

fn lines(finding: &Finding) -> String {
    let status = match finding.status {
        Status::Ok => "ok",
        Status::Skipped => "skipped",
        Status::Warning => "WARNING",
        Status::Problem => "PROBLEM",
    };
    let line = format!(
        "{status:<8} {:<19} {}",
        finding.check,
        printable(&finding.detail)
    );
    match &finding.fix {
        Some(fix) => format!("{line}\n{:<28} Fix: {}.", "", printable(fix)),
        None => line,
    }
}

/// Keeps the text of the store and of the settings from controlling the terminal.
fn printable(text: &str) -> String {
    printable::text(String::from_iter(text.chars().take(MAX_DETAIL_CHARS)).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_the_store_stays_text() {
        let text = lines(&Finding::problem(
            "lifecycle",
            "rule '\x1b[2J\nok'",
            "Remove it",
        ));
        assert!(
            text.lines().count() == 2 && !text.contains('\x1b'),
            "{text:?}"
        );
    }
}
