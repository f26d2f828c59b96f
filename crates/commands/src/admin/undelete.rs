//! The `strandline undelete` command.

use std::time::Duration;

use serde::Serialize;
use strandline_client::partitions::Lookup;
use strandline_client::{Client, Router};
use strandline_node::call::commands::{ListUndo, Purge, Replace, Undelete, Undo};
use strandline_node::history_messages::{Cause, Rewound, Undoable};
use strandline_node::text::position::Position;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::options::UndeleteOptions;
use crate::admin::session::output;
use crate::admin::undo::call::note_final;
use crate::admin::visibility::{self, Subject};
use crate::admin::{offsets, requests, rewinds};
use crate::exit::Output;
use crate::progress::{count, time};

/// The number of partitions whose offsets the text shows.
const MAX_PARTITIONS: usize = 8;
/// How long a restore waits for the partitions to report what they lack.
const MAX_WAIT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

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
    let undo = Undo {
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
        requests::change(router, Undelete(undo)).await?;
        return Ok((restored_settings(&changed.entry), changed));
    }
    let stamp = rewinds::after(router, i64::MAX).await?.last_stamp;
    if options.replace {
        changed.displaced = count_offsets(router, name).await;
        requests::change(router, Replace(undo)).await?;
    } else {
        requests::change(router, Undelete(undo)).await?;
    }
    let mut text = restored_topic(router, &mut changed, name, stamp).await;
    if changed.entry.cause == Cause::LoweredRetentionOfCompacted {
        text += &format!(
            "\nThis is topic {topic} as of the last cut before the change. That topic keeps its settings: correct its retention."
        );
    }
    if options.replace {
        text += &displaced(router, name, &changed).await;
    }
    Ok((text, changed))
}

fn restored_settings(entry: &Undoable) -> String {
    let topic = &entry.topic;
    let what = if entry.starts_compaction {
        "cleanup.policy=delete and at least its earlier retention"
    } else {
        "at least its earlier retention"
    };
    let mut text = match has_no_records(entry) {
        true if entry.is_compacted => format!(
            "topic {topic} has {what} again, but what compaction has removed does not return"
        ),
        true => format!("topic {topic} has {what} again, and had lost no records"),
        false => format!("topic {topic} has {what} again, and {}", offsets(entry)),
    };
    for group in &entry.groups {
        text += &format!(
            "\nGroup {group:?} is beyond these records, and may have skipped them. To replay them, stop it and run 'strandline groups reset --topic {topic} --to start' with its name."
        );
    }
    text
}

/// Waits a while for the partitions, and says what they lack.
async fn restored_topic(router: &Router, changed: &mut Changed, name: &str, stamp: i64) -> String {
    let clock = router.clock();
    let entry = &mut changed.entry;
    let began = clock.instant();
    let partitions = offsets::partitions(router, name, &[])
        .await
        .map(|indexes| indexes.len());
    let partitions = entry
        .offsets
        .as_ref()
        .map(Vec::len)
        .or(partitions.ok())
        .unwrap_or(usize::MAX);
    while changed.rewound.len() < partitions && clock.since(began) < MAX_WAIT {
        clock.sleep(POLL_INTERVAL).await;
        // The topic is restored. Without a response, the text below says where to find its losses.
        if let Ok(rewinds) = rewinds::after(router, stamp).await {
            changed.rewound = rewinds.partitions;
            changed.rewound.retain(|rewound| rewound.topic == name);
        }
    }
    for rewound in &changed.rewound {
        let range = entry
            .offsets
            .as_mut()
            .and_then(|all| all.get_mut(usize::try_from(rewound.partition).ok()?));
        // A log without records continues after the lost offsets.
        if let Some(range) = range.filter(|_| rewound.report.recovery_point_ms > 0) {
            range.end = rewound.end_offset;
        }
    }
    let mut text = format!("topic {name} is restored with {}.", offsets(entry));
    let losses = rewinds::losses(&changed.rewound);
    if entry.cause == Cause::Deletion && !losses.is_empty() {
        let why = entry.unexported.as_deref().unwrap_or(
            "no running broker had intact logs, for example because a disk was full or damaged",
        );
        text += &format!("\nIts newest records did not return, because {why}:{losses}");
    } else if entry.cause == Cause::Deletion && changed.rewound.len() >= partitions {
        text +=
            "\nEvery acknowledged record has returned, and its groups continue at their offsets.";
    }
    text += &rewinds::effects(&changed.rewound);
    if changed.rewound.len() < partitions {
        text += "\nSome partitions are still loading. 'strandline restore --dry-run' shows why, and later what they lack.";
    }
    text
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

fn has_no_records(entry: &Undoable) -> bool {
    entry
        .offsets
        .as_ref()
        .is_some_and(|all| all.iter().all(std::ops::Range::is_empty))
}

fn list(entries: &[Undoable]) -> String {
    let lines = entries.iter().map(|entry| {
        let cause = match entry.cause {
            Cause::Deletion => "deleted",
            Cause::LoweredRetention if entry.starts_compaction => "compaction turned on",
            Cause::LoweredRetention => "retention lowered",
            Cause::LoweredRetentionOfCompacted => {
                "retention lowered (returns as a second topic, with --as)"
            }
        };
        let state = match entry.is_purging {
            true => "being purged".to_owned(),
            false if entry.is_compacted && has_no_records(entry) => format!(
                "can be undone until {}, but compaction has already run",
                time(entry.until_ms)
            ),
            false if entry.cause == Cause::LoweredRetention && has_no_records(entry) => {
                format!(
                    "can be undone until {}, no records are removed yet",
                    time(entry.until_ms)
                )
            }
            false => format!("kept until {}, {}", time(entry.until_ms), offsets(entry)),
        };
        format!(
            "{} (id {}): {cause} at {}, {state}",
            entry.topic,
            entry.topic_id,
            time(entry.since_ms)
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn offsets(entry: &Undoable) -> String {
    let Some(ranges) = &entry.offsets else {
        return "offsets that the bucket did not report in time".to_owned();
    };
    let filled = ranges
        .iter()
        .enumerate()
        .filter(|entry| !entry.1.is_empty());
    let mut parts: Vec<_> = filled
        .map(|(index, range)| format!("{} to {} of partition {index}", range.start, range.end - 1))
        .collect();
    let more = parts.len().saturating_sub(MAX_PARTITIONS);
    parts.truncate(MAX_PARTITIONS);
    match (parts.is_empty(), more) {
        (true, _) => "no records".to_owned(),
        (false, 0) => format!("offsets {}", parts.join(", ")),
        (false, _) => format!(
            "offsets {}, and of {more} more (see --json)",
            parts.join(", ")
        ),
    }
}
