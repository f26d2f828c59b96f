//! The `strandline undelete` command.

use std::time::Duration;

use serde::Serialize;
use strandline_calls::commands::{ListUndo, Purge, Replace, Undelete, Undo};
use strandline_calls::history::{Cause, Rewound, Undoable};
use strandline_client::partitions::Lookup;
use strandline_client::{Router, rewinds};
use strandline_hosting::registry_warning;
use strandline_reports::undo::{self, Restored, has_no_records};
use strandline_text::position::Position;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::options::UndeleteOptions;
use crate::admin::session::output;
use crate::admin::undo::call::note_final;
use crate::admin::visibility::{self, Subject};
use crate::admin::{offsets, requests};
use crate::exit::Output;
use crate::progress::{count, time};

/// How long a restore waits for the partitions to report what they lack.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// Lists, restores or purges what the undo window keeps.
pub(crate) fn undelete(options: &UndeleteOptions) -> Result<Output, AdminError> {
    let is_change = options.restore || options.purge;
    with_change(&options.connect, is_change, async |router| {
        let mut entries = requests::ask(router, ListUndo(options.topic.clone())).await?;
        if options.topic.is_none() || entries.is_empty() {
            visibility::warn(router, Subject::FormerTopics).await;
        }
        let named = entries.clone();
        entries.retain(|entry| {
            options.id.as_ref().is_none_or(|id| {
                [entry.topic_id.to_string(), entry.topic_id.0.to_string()].contains(id)
            })
        });
        if entries.is_empty() && !named.is_empty() {
            return Err(AdminError::Refused(format!(
                "no entry has this id: choose one of these\n{}",
                list(&named)
            )));
        }
        if !options.restore && !options.purge {
            let text = if entries.is_empty() {
                nothing(options)
            } else {
                list(&entries)
            };
            return output(&options.connect, &entries, text, false);
        }
        entries.retain(|entry| !entry.is_purging);
        match entries.as_slice() {
            [] => Err(AdminError::Refused(nothing(options))),
            [entry] => {
                let (text, changed) = change(router, options, entry.clone()).await?;
                output(&options.connect, &changed, text, false)
            }
            _ => Err(AdminError::Refused(format!(
                "several entries have this name: choose one with --id\n{}",
                list(&entries)
            ))),
        }
    })
}

fn nothing(options: &UndeleteOptions) -> String {
    let what = options
        .topic
        .as_ref()
        .map_or_else(String::new, |name| format!(" of topic {name:?}"));
    format!(
        "nothing{what} can be restored: 'strandline undelete' lists the names, and an entry stays only for strandline.undo.window.ms"
    )
}

/// The result of a restore or a purge.
#[derive(Debug, Serialize)]
struct Changed {
    #[serde(flatten)]
    entry: Undoable,
    /// The partitions that serve again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rewound: Vec<Rewound>,
    /// The number of offsets in the topic that had the name.
    #[serde(skip_serializing_if = "Option::is_none")]
    displaced: Option<u64>,
}

async fn change(
    router: &Router,
    options: &UndeleteOptions,
    entry: Undoable,
) -> Result<(String, Changed), AdminError> {
    let key = entry.key;
    let topic = entry.topic.clone();
    let mut changed = Changed {
        entry,
        rewound: Vec::new(),
        displaced: None,
    };
    if options.purge {
        requests::change(router, Purge(key)).await?;
        note_final("the purge");
        let text = match changed.entry.starts_compaction && has_no_records(&changed.entry) {
            true => format!("the compaction of topic {topic} is final, and can begin"),
            false => format!("the kept records of topic {topic} are being deleted from the bucket"),
        };
        return Ok((text, changed));
    }
    let name = options.new_name.as_ref().unwrap_or(&topic);
    let request = Undo {
        key,
        name: name.clone(),
        accepts_loss: options.accept_loss,
    };
    if changed.entry.cause == Cause::LoweredRetention {
        if *name != topic || options.replace {
            return Err(AdminError::Refused(format!(
                "these records can only return to topic {topic}: leave out --as and --replace"
            )));
        }
        requests::change(router, Undelete(request)).await?;
        return Ok((undo::restored_settings(&changed.entry), changed));
    }
    let stamp = requests::rewinds_after(router, i64::MAX).await?.last_stamp;
    if options.replace {
        changed.displaced = count_offsets(router, name).await;
        requests::change(router, Replace(request)).await?;
    } else {
        requests::change(router, Undelete(request)).await?;
    }
    // The name may have belonged to a topic with other partitions.
    router.refresh();
    let loading = rewinds::await_topic(router, name, stamp, MAX_WAIT).await;
    changed.rewound = loading.rewound;
    let restored = Restored {
        name,
        rewound: &changed.rewound,
        is_loaded: loading.is_done,
        registry_warning,
    };
    let mut text = restored.report(&mut changed.entry);
    if options.replace {
        text += &displaced(router, name, &changed).await;
    }
    Ok((text, changed))
}

/// Returns the number of offsets in a topic, or `None` if it is absent or offline.
async fn count_offsets(router: &Router, topic: &str) -> Option<u64> {
    let partitions = offsets::partitions(router, topic, &[]).await.ok()?;
    let lookup = Lookup::new(router, topic, &partitions);
    let starts = lookup.resolve(Position::Start).await.ok()?;
    let ends = lookup.resolve(Position::End).await.ok()?;
    Some(
        ends.values()
            .zip(starts.values())
            .map(|(end, start)| end.abs_diff(*start))
            .sum(),
    )
}

/// Says how to keep the records of the topic that had the name.
async fn displaced(router: &Router, name: &str, changed: &Changed) -> String {
    let entries = requests::ask(router, ListUndo(Some(name.to_owned())))
        .await
        .unwrap_or_default();
    let newest = entries
        .iter()
        .rfind(|entry| entry.cause == Cause::Deletion && entry.since_ms >= changed.entry.since_ms);
    let Some(entry) = newest.filter(|entry| !entry.is_purging) else {
        if changed.displaced.is_some() {
            note_final(
                "unless 'strandline undelete' lists it, the deletion of the topic that had the name",
            );
        }
        return String::new();
    };
    let records = changed.displaced.map_or_else(
        || "an unknown number of records".to_owned(),
        |records| format!("at least {}", count(records, "record")),
    );
    let lost = entry.unexported.as_ref().map_or_else(String::new, |why| {
        format!(" Only its tiered records can return, because {why}.")
    });
    format!(
        "\nRestart the consumers that assign their own partitions: their positions are in the topic that had the name.\nThat topic is deleted, with {records}.{lost} To keep them, run this before {}:\n  strandline undelete {name} --id={} --restore --as {name}-displaced",
        time(entry.until_ms),
        entry.topic_id
    )
}

fn list(entries: &[Undoable]) -> String {
    Vec::from_iter(entries.iter().map(undo::line)).join("\n")
}
