//! Asks a broker for the findings of the console's Health page, and prints them. Rules: OC-24.

use std::time::Duration;

use strandline_calls::commands::SurveyLinks;
use strandline_client::{Client, Error, Router};
use strandline_reports::health::{Check, CheckHealth, CheckRequest, Finding, Severity};

use crate::admin::requests;

/// A broker waits up to 3 s for the other nodes.
const TIMEOUT: Duration = Duration::from_secs(8);
/// Nodes reuse their tests for up to 4 s, so a failure may be from before a node's restart.
const CONFIRMATION: Duration = Duration::from_secs(5);
const INTERVAL: Duration = Duration::from_millis(250);

/// A broker's [`Check`], or what the command knows without one.
#[derive(Default)]
pub(super) struct Verdict {
    pub(super) has_failed: bool,
    needs_confirmation: bool,
    pub(super) findings: Vec<Finding>,
    pub(super) offline_partitions: usize,
    /// `None` if it is unknown, as for the next fields.
    pub(super) late_topics: Option<Vec<String>>,
    pub(super) live_brokers: Option<Vec<i32>>,
    pub(super) broken_links: Option<Vec<String>>,
}

/// If the verdict `is_decisive` for a check, asks again until a failure cannot be an old one.
pub(super) async fn read(router: &Router, is_decisive: bool) -> Verdict {
    let clock = router.clock();
    let started = clock.instant();
    loop {
        let is_last = !is_decisive || clock.since(started) >= CONFIRMATION;
        let verdict = match clock.timeout(TIMEOUT, ask(router, is_decisive)).await {
            Ok(Ok(verdict)) => verdict,
            Ok(Err(error)) => return unknown(&error.to_string()),
            Err(_) => return unknown(&format!("no response within {TIMEOUT:?}")),
        };
        if is_last || !verdict.needs_confirmation {
            return verdict;
        }
        clock.sleep(INTERVAL).await;
    }
}

/// Returns the text of a finding.
pub(super) fn lines(finding: &Finding) -> Vec<String> {
    let severity = match finding.severity {
        Severity::Critical => "critical",
        Severity::Warning => "warning",
        Severity::Ok => "note",
    };
    let mut lines = vec![format!("{severity}: {}", finding.summary)];
    if !finding.topics.is_empty() {
        lines.push(format!("  topics: {}", finding.topics.join(", ")));
    }
    lines.push(format!("  next: {}", finding.action));
    lines.extend(
        finding
            .command
            .iter()
            .map(|command| format!("  run: {command}")),
    );
    lines
}

async fn ask(router: &Router, must_test_links: bool) -> Result<Verdict, Error> {
    match requests::ask(router, CheckHealth(CheckRequest { must_test_links })).await {
        Ok(check) => Ok(check.into()),
        Err(Error::Refused(_)) => ask_older_broker(router, must_test_links).await,
        Err(error) => Err(error),
    }
}

/// A broker of release 0.6.0 tests only the connections between the nodes.
async fn ask_older_broker(router: &Router, must_test_links: bool) -> Result<Verdict, Error> {
    let broken_links = match must_test_links {
        true => Some(requests::ask(router, SurveyLinks).await?),
        false => None,
    };
    let action = "Check the voters, the certificates, the logins and the network.";
    let lines = broken_links.iter().flatten();
    let mut findings =
        Vec::from_iter(lines.map(|line| Finding::new(Severity::Critical, line.clone(), action)));
    let has_failed = !findings.is_empty();
    findings.push(Finding::new(
        Severity::Warning,
        "This broker is too old to report on the bucket, the disks and the topics' settings."
            .to_owned(),
        "Open the console's Health page, or ask an upgraded broker.",
    ));
    Ok(Verdict {
        has_failed,
        needs_confirmation: has_failed,
        findings,
        broken_links,
        ..Verdict::default()
    })
}

fn unknown(cause: &str) -> Verdict {
    let summary = format!("No broker has reported the cluster's health: {cause}.");
    let action = "Check that the brokers run, and read the end of their logs.";
    Verdict {
        has_failed: true,
        findings: vec![Finding::new(Severity::Critical, summary, action)],
        ..Verdict::default()
    }
}

impl From<Check> for Verdict {
    fn from(check: Check) -> Self {
        Self {
            has_failed: check.has_failed,
            needs_confirmation: check.needs_confirmation,
            findings: check.findings,
            offline_partitions: check.offline_partitions,
            late_topics: Some(check.late_topics),
            live_brokers: Some(check.live_brokers),
            broken_links: Some(check.broken_links),
        }
    }
}
