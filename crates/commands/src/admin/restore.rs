//! The `strandline restore` command.

use std::collections::HashSet;

use serde::Serialize;
use strandline_calls::commands::{Abandon, ListWaiting, LostBrokers, Restore, RestoreConsent};
use strandline_calls::history::{Rewinds, Rewound, Torn, Waiting};
use strandline_client::{Client, Router};
use strandline_hosting::registry_warning;
use strandline_reports::rewinds;
use strandline_types::BrokerId;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::fragile;
use crate::admin::options::RestoreOptions;
use crate::admin::requests::{ask, rewinds_after};
use crate::admin::session::{output, watch};
use crate::admin::status::Status;
use crate::admin::user_text::note;
use crate::admin::visibility::{self, Subject};
use crate::exit::Output;
use crate::progress::{count, time};

/// A dry run also lists the rewinds of this time.
const RECENT_MS: i64 = 86_400_000;

#[derive(Debug, Serialize)]
struct RestoreStatus {
    partitions: Vec<Waiting>,
    /// The partitions that have continued from an earlier end.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rewound: Vec<Rewound>,
    /// The partitions with possibly torn transactions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    torn: Vec<Torn>,
    #[serde(skip)]
    reasons: Vec<String>,
}

impl RestoreStatus {
    fn of(mut partitions: Vec<Waiting>) -> Self {
        // The many partitions of the internal topics must not hide the others.
        partitions.sort_by_key(|waiting| waiting.partition.starts_with("__"));
        let reasons = grouped(&partitions, |waiting| Some(waiting.reason.clone()));
        Self {
            partitions,
            rewound: Vec::new(),
            torn: Vec::new(),
            reasons,
        }
    }

    /// Returns a line for each recovery point.
    fn losses(&self) -> String {
        let lines = grouped(&self.partitions, |waiting| {
            match waiting.recovery_point_ms? {
                0 => Some("no cut has its records, so only tiered ones return".to_owned()),
                ms => Some(format!(
                    "the bucket lacks what was written after {}",
                    time(ms)
                )),
            }
        });
        let of_registries = grouped(&self.partitions, |waiting| {
            let (topic, _) = waiting.partition.rsplit_once('-')?;
            registry_warning(topic).map(str::to_owned)
        });
        let lines = lines.iter().chain(&of_registries);
        lines.flat_map(|line| ["\n  ", line]).collect()
    }
}

/// Returns a line for each text, with the partitions that have it.
fn grouped(partitions: &[Waiting], text_of: impl Fn(&Waiting) -> Option<String>) -> Vec<String> {
    rewinds::grouped(
        partitions
            .iter()
            .filter_map(|waiting| Some((waiting.partition.clone(), text_of(waiting)?))),
    )
}

impl Status for RestoreStatus {
    fn is_working(&self) -> bool {
        self.partitions
            .iter()
            .any(|partition| !partition.is_blocked)
    }

    fn waiting(&self) -> &[String] {
        &self.reasons
    }

    fn progress(&self) -> String {
        format!(
            "{} offline",
            count(self.partitions.len() as u64, "partition")
        )
    }

    fn line(&self) -> String {
        if self.partitions.is_empty() {
            return "no partition waits for a restore".to_owned();
        }
        let mut text = format!("{}:\n  {}", self.progress(), self.reasons.join("\n  "));
        if self.partitions.iter().any(|partition| partition.is_blocked) {
            text.push_str("\nRestore the objects, or add --accept-loss to continue without them.");
        }
        text
    }
}

/// Lets the waiting partitions continue from the bucket, or only lists them.
pub(crate) fn restore(options: &RestoreOptions) -> Result<Output, AdminError> {
    with_change(&options.connect, true, async |router| {
        let query = async || ask(router, ListWaiting).await.map(RestoreStatus::of);
        let before = before(router, options).await?;
        // The lists of losses have only the visible topics.
        visibility::warn(router, Subject::Partitions).await;
        if options.dry_run {
            let Rewinds {
                partitions: rewound,
                torn,
                ..
            } = rewinds_after(router, router.clock().now_ms() - RECENT_MS).await?;
            let recent = rewinds::losses(&rewound) + &rewinds::effects(&rewound, registry_warning);
            let mut text = before.line() + &before.losses();
            if !recent.is_empty() {
                text = format!(
                    "{text}\nThese partitions have continued from an earlier end in the last day:{recent}"
                );
            }
            text += &rewinds::torn(&torn);
            return output(
                &options.connect,
                &RestoreStatus {
                    rewound,
                    torn,
                    ..before
                },
                text,
                false,
            );
        }
        let stamp = rewinds_after(router, i64::MAX).await?.last_stamp;
        if !options.gone.is_empty() {
            ask(router, abandon(options, false)).await?;
        }
        let accepts_loss = options.accept_loss;
        ask(router, Restore(RestoreConsent { accepts_loss })).await?;
        if !before.partitions.is_empty() {
            note(
                "a restore cannot be undone; if an old disk returns, its broker sets the records that the bucket lacked aside",
            );
        }
        let mut status = watch(query, (!options.wait.no_wait).then_some(&options.wait)).await?;
        status.rewound = rewinds_after(router, stamp).await?.partitions;
        let losses = match status.rewound.is_empty() {
            true => before.losses(),
            false => {
                rewinds::losses(&status.rewound)
                    + &rewinds::effects(&status.rewound, registry_warning)
            }
        };
        let mut text = match (status.partitions.is_empty(), before.partitions.len()) {
            (true, restored @ 1..) => {
                format!("restored {}{losses}", count(restored as u64, "partition"))
            }
            (false, _) if !status.rewound.is_empty() => {
                format!("{}\nThese partitions are restored:{losses}", status.line())
            }
            _ => status.line(),
        };
        if let Some(line) = fragile::read(router)
            .await
            .as_ref()
            .and_then(fragile::lacking)
        {
            text = format!("{text}\n{line}");
        }
        output(
            &options.connect,
            &status,
            text,
            !status.partitions.is_empty() && !options.wait.no_wait,
        )
    })
}

fn abandon(options: &RestoreOptions, is_dry_run: bool) -> Abandon {
    let brokers = options.gone.iter().copied().map(BrokerId).collect();
    Abandon(LostBrokers {
        brokers,
        is_dry_run,
    })
}

/// Lists the partitions that wait, and those that wait for the brokers named as gone.
async fn before(router: &Router, options: &RestoreOptions) -> Result<RestoreStatus, AdminError> {
    let mut waiting = ask(router, ListWaiting).await?;
    if !options.gone.is_empty() {
        let abandoned = ask(router, abandon(options, true)).await?;
        let names: HashSet<_> = abandoned.iter().map(|waiting| &waiting.partition).collect();
        waiting.retain(|waiting| !names.contains(&waiting.partition));
        waiting.extend(abandoned);
    }
    Ok(RestoreStatus::of(waiting))
}
