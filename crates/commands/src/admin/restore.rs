//! The `strandline restore` command.

use std::collections::BTreeMap;

use serde::Serialize;
use strandline_node::call::commands::{Consent, ListWaiting, Restore};
use strandline_node::history_messages::Waiting;

use crate::admin::connect::with_router;
use crate::admin::error::AdminError;
use crate::admin::options::RestoreOptions;
use crate::admin::requests::ask;
use crate::admin::session::{output, watch};
use crate::admin::status::Status;
use crate::exit::Output;
use crate::progress::{count, time};

/// The number of partitions that the text names for each reason.
const MAX_NAMES: usize = 10;

#[derive(Debug, Serialize)]
struct RestoreStatus {
    partitions: Vec<Waiting>,
    #[serde(skip)]
    reasons: Vec<String>,
}

impl RestoreStatus {
    fn of(mut partitions: Vec<Waiting>) -> Self {
        // The many partitions of the internal topics must not hide the others.
        partitions.sort_by_key(|it| it.partition.starts_with("__"));
        let reasons = grouped(&partitions, |it| Some(it.reason.clone()));
        Self {
            partitions,
            reasons,
        }
    }

    /// Returns a line for each recovery point.
    fn losses(&self) -> String {
        let lines = grouped(&self.partitions, |it| match it.recovery_point_ms? {
            0 => Some("no cut has its records, so only tiered ones return".to_owned()),
            ms => Some(format!(
                "the bucket lacks what was written after {}",
                time(ms)
            )),
        });
        lines.iter().flat_map(|line| ["\n  ", line]).collect()
    }
}

/// Returns a line for each text, with the partitions that have it.
fn grouped(partitions: &[Waiting], text_of: impl Fn(&Waiting) -> Option<String>) -> Vec<String> {
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for (text, it) in partitions.iter().filter_map(|it| Some((text_of(it)?, it))) {
        names.entry(text).or_default().push(it.partition.as_str());
    }
    let line = |(text, names): (String, Vec<&str>)| match names.split_at_checked(MAX_NAMES) {
        Some((first, [_, ..])) => format!(
            "{} and {} more: {text}",
            first.join(", "),
            names.len() - MAX_NAMES
        ),
        _ => format!("{}: {text}", names.join(", ")),
    };
    names.into_iter().map(line).collect()
}

impl Status for RestoreStatus {
    fn is_working(&self) -> bool {
        self.partitions.iter().any(|it| !it.is_blocked)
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
        if self.partitions.iter().any(|it| it.is_blocked) {
            text.push_str("\nRestore the objects, or add --accept-loss to continue without them.");
        }
        text
    }
}

/// Lets the waiting partitions continue from the bucket, or only lists them.
pub(crate) fn restore(options: &RestoreOptions) -> Result<Output, AdminError> {
    with_router(&options.connect, async |router| {
        let query = async || ask(router, ListWaiting).await.map(RestoreStatus::of);
        let before = query().await?;
        if options.dry_run {
            return output(
                &options.connect,
                &before,
                before.line() + &before.losses(),
                false,
            );
        }
        let accepts_loss = options.accept_loss;
        ask(router, Restore(Consent { accepts_loss })).await?;
        let status = watch(query, (!options.wait.no_wait).then_some(&options.wait)).await?;
        let text = match (status.partitions.is_empty(), before.partitions.len()) {
            (true, restored @ 1..) => format!(
                "restored {}{}",
                count(restored as u64, "partition"),
                before.losses()
            ),
            _ => status.line(),
        };
        output(
            &options.connect,
            &status,
            text,
            !status.partitions.is_empty() && !options.wait.no_wait,
        )
    })
}
