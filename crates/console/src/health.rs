//! Judges the cluster's health, once for the console and for `strandline cluster`. Rules: OC-21, OC-24.

mod certificates;
mod facts;
mod findings;
mod key_sets;
mod losses;
mod reach;
mod topic_findings;
mod zones;

use std::time::Duration;

use strandline_calls::Refusal;
use strandline_metadata::addresses;
use strandline_reports::health::{BrokerState, Check, CheckRequest, Finding, Health, Severity};

use crate::console::Console;
use crate::error::Result;
use crate::health::facts::Facts;
pub use crate::health::facts::Viewer;

/// An open Health page makes the nodes test their connections this often.
const LINK_TEST_INTERVAL: Duration = Duration::from_secs(15);

/// The health, and the parts of it that the command needs by themselves.
struct Judgement {
    health: Health,
    /// The findings that need no permission on the cluster.
    of_topics: Vec<Finding>,
    visible_offline: usize,
    late_topics: Vec<String>,
    broken_links: Vec<String>,
    has_controller: bool,
}

impl Console {
    /// Answers `strandline cluster`. Any client learns whether the cluster has a fault.
    ///
    /// # Errors
    /// Fails if the brokers' reports take very long.
    pub async fn check_health(
        &self,
        viewer: &Viewer<'_>,
        request: CheckRequest,
    ) -> std::result::Result<Check, Refusal> {
        let max_link_age = match request.must_test_links {
            true => Duration::ZERO,
            false => LINK_TEST_INTERVAL,
        };
        let judged = self.judge(viewer, max_link_age).await;
        let Judgement {
            health,
            of_topics,
            visible_offline,
            late_topics,
            broken_links,
            has_controller,
        } = judged.map_err(|error| Refusal::Unavailable(error.message))?;
        let brokers = health.brokers.iter();
        let is_partial = (brokers.clone()).any(|broker| broker.state == BrokerState::Silent);
        let live = brokers.filter(|broker| broker.state != BrokerState::Down);
        let mut check = Check {
            has_failed: health.status == Severity::Critical || is_partial,
            needs_confirmation: is_partial || !has_controller || !broken_links.is_empty(),
            offline_partitions: visible_offline,
            live_brokers: live.map(|broker| broker.id).collect(),
            findings: health.findings,
            late_topics,
            broken_links,
        };
        // The faults name hosts, principals, the bucket and its errors.
        if !viewer.may_describe_cluster {
            let hidden = check.has_failed.then(findings::hidden_fault);
            check.findings = hidden.into_iter().chain(of_topics).collect();
            for line in &mut check.broken_links {
                "the details need Describe on the cluster".clone_into(line);
            }
        }
        Ok(check)
    }

    /// The caller must have checked Describe on the cluster.
    pub(crate) async fn health(&self, viewer: &Viewer<'_>) -> Result<Health> {
        Ok(self.judge(viewer, LINK_TEST_INTERVAL).await?.health)
    }

    async fn judge(&self, viewer: &Viewer<'_>, max_link_age: Duration) -> Result<Judgement> {
        let (status, broken_links) = tokio::join!(
            self.overview.status(),
            self.node.backend.broken_links(max_link_age)
        );
        let status = status?;
        let image = self.node.metadata.image();
        let facts = Facts {
            node: &self.node,
            image: &image,
            status: &status,
            viewer,
        };
        let reports = &status.reports.each;
        let (partitions, load) = facts.count();
        let mut health = facts.figures(&partitions, &load);
        let losses = Vec::from_iter(reports.iter().flat_map(|report| &report.1.losses));
        let of_topics = topic_findings::of_settings(&health, &facts.topics());
        // Within a severity, a cause precedes its effects.
        let mut all = reach::of_links(&broken_links);
        all.extend((!status.has_controller).then(reach::no_controller));
        all.extend(reach::of_addresses(&addresses::shared(image.cluster())));
        all.extend(reach::of_bucket(reports));
        all.extend(key_sets::findings(reports));
        all.extend(findings::of_brokers(&health, reports));
        all.extend(topic_findings::of_partitions(&partitions));
        all.extend(certificates::findings(reports));
        all.extend(findings::of_exposed_listeners(reports));
        all.extend(of_topics.iter().cloned());
        all.extend(findings::of_recovery(&health, reports));
        all.extend(zones::findings(&health));
        all.extend(losses::findings(&losses, viewer.may_see, health.as_of_ms));
        all.sort_by_key(|finding| finding.severity);
        health.status = all.first().map_or(Severity::Ok, |first| first.severity);
        health.findings = all;
        // Until here, it is the time of the newest cut.
        health.recovery_point_ms = health.recovery_point_ms.map(|cut_ms| {
            let delayed = losses.iter().filter(|loss| loss.delays_recovery_point);
            delayed.map(|loss| loss.since_ms).fold(cut_ms, i64::min)
        });
        let late = facts.late_topics().into_iter();
        Ok(Judgement {
            health,
            of_topics,
            visible_offline: partitions.visible_offline,
            late_topics: late
                .filter(|name| (viewer.may_see)(name))
                .map(str::to_owned)
                .collect(),
            broken_links,
            has_controller: status.has_controller,
        })
    }
}
