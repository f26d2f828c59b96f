//! Says in findings what a rebuild from the bucket would lose of each topic.

use std::collections::BTreeMap;

use strandline_config::units::spell_duration;
use strandline_cut_writer::Exposure;
use strandline_reports::health::{Finding, Severity};

use crate::reports::messages::Loss;

const MAX_LISTED_TOPICS: usize = 50;

struct Cause {
    exposure: Exposure,
    severity: Severity,
    what: &'static str,
    action: &'static str,
}

/// The last three are lasting choices, so they are no faults.
const CAUSES: [Cause; 5] = [
    Cause {
        exposure: Exposure::UploadsPaused,
        severity: Severity::Warning,
        what: "Uploads are paused",
        action: "Set remote.log.copy.disable=false and remote.storage.enable=true on these topics. Until then, their new records are only on the disks.",
    },
    Cause {
        exposure: Exposure::CutsFailing,
        severity: Severity::Warning,
        what: "Cuts fail",
        action: "Run strandline cut to see what prevents them.",
    },
    Cause {
        exposure: Exposure::NotInCuts,
        severity: Severity::Ok,
        what: "Records wait for their upload outside the cuts",
        action: "To protect them, use the defaults of strandline.recovery.interval.ms and strandline.recovery.untiered.enable.",
    },
    Cause {
        exposure: Exposure::NotTiered,
        severity: Severity::Ok,
        what: "Tiering is off",
        action: "To protect them, set remote.storage.enable=true on these topics.",
    },
    Cause {
        exposure: Exposure::NoBucket,
        severity: Severity::Ok,
        what: "Leaders have no cold tier",
        action: "To protect them, start all brokers with remote.log.storage.system.enable=true.",
    },
];

/// Returns one finding for each cause. It names only the topics that `may_see` accepts.
pub(super) fn findings(
    losses: &[&Loss],
    may_see: impl Fn(&str) -> bool,
    now_ms: i64,
) -> Vec<Finding> {
    let of_cause = |cause: &Cause| {
        let mut topics = BTreeMap::<&str, Loss>::new();
        for loss in losses
            .iter()
            .filter(|loss| loss.reason == cause.exposure.name())
        {
            let known = topics.entry(&loss.topic).and_modify(|sum| {
                sum.records += loss.records;
                sum.since_ms = sum.since_ms.min(loss.since_ms);
            });
            known.or_insert_with(|| Loss::clone(loss));
        }
        let visible = topics.values().filter(|loss| may_see(&loss.topic));
        let listed = Vec::from_iter(visible.take(MAX_LISTED_TOPICS));
        let mut parts = Vec::from_iter(listed.iter().map(|loss| describe(loss, now_ms)));
        match topics.len() - listed.len() {
            0 => {}
            1 => parts.push("records of 1 unlisted topic".to_owned()),
            count => parts.push(format!("records of {count} unlisted topics")),
        }
        (!parts.is_empty()).then(|| Finding {
            severity: cause.severity,
            summary: format!(
                "{}, so the loss of all disks would lose {}.",
                cause.what,
                parts.join(", ")
            ),
            action: cause.action.to_owned(),
            command: None,
            topics: listed.iter().map(|loss| loss.topic.clone()).collect(),
        })
    };
    CAUSES.iter().filter_map(of_cause).collect()
}

fn describe(loss: &Loss, now_ms: i64) -> String {
    let age_ms = now_ms.saturating_sub(loss.since_ms).max(1000);
    let unit_ms = if age_ms < 60_000 { 1000 } else { 60_000 };
    format!(
        "{} record{} of {} (the last {})",
        loss.records,
        if loss.records == 1 { "" } else { "s" },
        loss.topic,
        spell_duration(age_ms - age_ms % unit_ms)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finding_adds_up_the_leaders_and_names_no_hidden_topic() {
        let loss = |topic: &str, exposure: Exposure, since_ms| Loss {
            topic: topic.to_owned(),
            reason: exposure.name().to_owned(),
            records: 50,
            since_ms,
            delays_recovery_point: true,
        };
        let losses = [
            loss("paid", Exposure::UploadsPaused, 9_000),
            loss("paid", Exposure::UploadsPaused, 1_500),
            loss("secret", Exposure::UploadsPaused, 0),
            loss("local", Exposure::NotTiered, 0),
        ];
        let found = findings(&losses.each_ref(), |topic| topic != "secret", 22_000);
        assert_eq!(
            found[0].summary,
            "Uploads are paused, so the loss of all disks would lose 100 records of paid (the last 20 seconds), records of 1 unlisted topic."
        );
        let severities = Vec::from_iter(found.iter().map(|finding| finding.severity));
        assert_eq!(severities, [Severity::Warning, Severity::Ok]);
    }
}
