//! Says what a bill covers, and what it lacks or assumes. Rules: OC-43, OC-44.

use serde::{Deserialize, Serialize};
use strandline_config::units::spell_duration;
use strandline_types::BrokerId;

use crate::cost::items::Items;
use crate::cost::tally::{Ages, MIN_FEE_PERIOD, MIN_STEADY_PERIOD};
use crate::health::brokers;

/// The time in which the brokers have counted the traffic and the requests. Sizes are those at its end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CostPeriod))]
pub struct Period {
    /// Its start.
    pub from_ms: i64,
    /// Its end.
    pub to_ms: i64,
    /// True for a day after a broker has started or stopped.
    pub is_provisional: bool,
}

/// The reports on which a bill rests.
#[derive(Debug, Clone, Default)]
pub struct Coverage {
    /// Of each broker that has sent a sheet.
    pub ages: Vec<Ages>,
    /// The running brokers that did not report.
    pub silent: Vec<BrokerId>,
    /// The registered brokers that do not run.
    pub stopped: Vec<BrokerId>,
    /// The brokers whose release sends no sheet.
    pub older: Vec<BrokerId>,
    /// The brokers that have other prices than the one that answers.
    pub with_other_prices: Vec<BrokerId>,
    /// The brokers without a `broker.rack`, if there are several brokers and zones have a price.
    pub without_zone: Vec<BrokerId>,
    /// The number of topics for which not exactly one leader of each partition has reported.
    pub unsized_topics: usize,
}

impl Coverage {
    /// Returns the brokers that are missing from the topics' shares.
    pub fn absent(&self) -> impl Iterator<Item = BrokerId> {
        let all = self.silent.iter().chain(&self.stopped).chain(&self.older);
        all.copied()
    }

    /// Returns `true` if every broker and every partition has reported.
    pub fn is_complete(&self) -> bool {
        self.absent().next().is_none() && self.unsized_topics == 0
    }

    /// Returns the period that ends now.
    pub fn period(&self, now_ms: i64) -> Period {
        let Ages { uptime, settled } = self.joint_ages();
        let length = if settled >= MIN_STEADY_PERIOD {
            settled
        } else {
            uptime
        };
        Period {
            from_ms: now_ms.saturating_sub(length.as_millis() as i64),
            to_ms: now_ms,
            is_provisional: settled < MIN_FEE_PERIOD,
        }
    }

    /// Returns what a reader must know about a bill with these items, the most serious first.
    pub fn notes(&self, items: &Items) -> Vec<String> {
        let about_brokers = [
            (
                &self.silent,
                "No report came from",
                "The bill lacks the disks, traffic and requests there, and the records of the partitions with their leader there.",
            ),
            (
                &self.stopped,
                "No process runs for",
                "The bill lacks the disks there, and what was counted there.",
            ),
            (
                &self.older,
                "An older release runs on",
                "The disks, tables and traffic there count as shared until the upgrade.",
            ),
            (
                &self.with_other_prices,
                "Another price list is in use on",
                "The bill mixes the lists: give all brokers the same strandline.store.prices.file.",
            ),
            (
                &self.without_zone,
                "broker.rack is not set on",
                "No traffic between zones is counted there.",
            ),
        ];
        let named = about_brokers.iter().filter(|(ids, ..)| !ids.is_empty());
        let named = named.map(|(ids, fault, effect)| {
            format!("{fault} {}. {effect}", brokers(ids.iter().copied()))
        });
        let mut notes = Vec::from_iter(named);
        if self.unsized_topics > 0 {
            notes.push(format!(
                "The sizes of {} of the topics are incomplete, because a leader is missing, has just changed, or has not read the bucket yet.",
                self.unsized_topics
            ));
        }
        notes.extend(self.short_period());
        if items.estimated_producers > 0.0 {
            notes.push(
                "Producers that name no zone count as spread evenly over the zones. That overcharges rack-aware producers: add rack=ZONE to their client.id."
                    .to_owned(),
            );
        }
        notes
    }

    fn short_period(&self) -> Option<String> {
        let settled = self.joint_ages().settled;
        let (unit_seconds, effect) = if settled < MIN_STEADY_PERIOD {
            (
                1,
                "Until 10 minutes have passed, the traffic and the requests can be far too low, and those of a moved partition can count twice.",
            )
        } else if settled < MIN_FEE_PERIOD {
            (
                60,
                "Until a day has passed, the period can miss or overstate a daily load, and the topics' requests can be too low.",
            )
        } else {
            return None;
        };
        let seconds = (settled.as_secs() / unit_seconds * unit_seconds).max(1);
        let age = spell_duration(seconds as i64 * 1000);
        Some(format!(
            "The figures are provisional, because a broker started or stopped about {age} ago. {effect}"
        ))
    }

    fn joint_ages(&self) -> Ages {
        let all = self.ages.iter();
        Ages {
            uptime: all
                .clone()
                .map(|ages| ages.uptime)
                .max()
                .unwrap_or_default(),
            settled: all.map(|ages| ages.settled).min().unwrap_or_default(),
        }
    }
}
