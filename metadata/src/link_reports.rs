//! Lets a voter learn of the broken links of the brokers, to which it cannot connect itself.
//!
//! Each broker that does not vote keeps a request open at each voter. The voter's response asks for a
//! test, and the broker's next request has the result.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strandline_env::Clock;
use strandline_types::BrokerId;
use tokio::sync::watch;

use crate::links::BrokenLink;

/// How long a voter holds a request if it wants no test.
pub(crate) const HOLD: Duration = Duration::from_secs(20);

/// A broker's request. The response is the number of the newest survey.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LinkReport {
    pub(crate) from: BrokerId,
    /// The survey that `broken` answers, or 0.
    pub(crate) survey: u64,
    pub(crate) broken: Vec<BrokenLink>,
}

/// A voter's surveys.
#[derive(Debug, Default)]
pub(crate) struct LinkReports {
    /// The number of the newest survey.
    newest: watch::Sender<u64>,
    /// Each broker's last report, and when it came on the monotonic clock.
    reports: watch::Sender<BTreeMap<BrokerId, (Duration, LinkReport)>>,
}

impl LinkReports {
    /// Takes a report, and returns the number of the newest survey once that is another one.
    pub(crate) async fn exchange(&self, report: LinkReport, clock: &Clock) -> u64 {
        let known = report.survey;
        let mut newest = self.newest.subscribe();
        self.reports
            .send_modify(|all| drop(all.insert(report.from, (clock.monotonic(), report))));
        let _ = clock
            .timeout(HOLD, newest.wait_for(|survey| *survey != known))
            .await;
        *self.newest.borrow()
    }

    /// Asks the brokers that keep a request open, and leaves out those that do not respond in time.
    pub(crate) async fn survey(
        &self,
        timeout: Duration,
        clock: &Clock,
    ) -> Vec<(BrokerId, Vec<BrokenLink>)> {
        self.newest.send_modify(|survey| *survey += 1);
        let number = *self.newest.borrow();
        let now = clock.monotonic();
        let mut reports = self.reports.subscribe();
        let is_settled = |(at, report): &(Duration, LinkReport)| {
            report.survey >= number || *at + HOLD + timeout < now
        };
        let _ = clock
            .timeout(
                timeout,
                reports.wait_for(|all| all.values().all(is_settled)),
            )
            .await;
        let all = self.reports.borrow();
        let current = all.values().filter(|entry| entry.1.survey >= number);
        current
            .map(|entry| (entry.1.from, entry.1.broken.clone()))
            .collect()
    }
}
