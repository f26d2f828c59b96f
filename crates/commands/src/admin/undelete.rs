//! The `strandline undelete` command.

use strandline_client::Router;
use strandline_node::call::commands::{ListUndo, Purge, Undelete, Undo};
use strandline_node::history_messages::{Cause, Undoable};

use crate::admin::connect::with_router;
use crate::admin::error::AdminError;
use crate::admin::options::UndeleteOptions;
use crate::admin::requests;
use crate::admin::session::output;
use crate::exit::Output;
use crate::progress::time;

/// The number of partitions whose offsets the text shows.
const MAX_PARTITIONS: usize = 8;

/// Lists, restores or purges what the undo window keeps.
pub(crate) fn undelete(options: &UndeleteOptions) -> Result<Output, AdminError> {
    with_router(&options.connect, async |router| {
        let mut entries = requests::ask(router, ListUndo(options.topic.clone())).await?;
        let named = entries.clone();
        entries.retain(|it| {
            options
                .id
                .as_ref()
                .is_none_or(|id| [it.topic_id.to_string(), it.topic_id.0.to_string()].contains(id))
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
        entries.retain(|it| !it.is_purging);
        match entries.as_slice() {
            [] => Err(AdminError::Refused(nothing(options))),
            [entry] => output(
                &options.connect,
                entry,
                change(router, options, entry).await?,
                false,
            ),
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

async fn change(
    router: &Router,
    options: &UndeleteOptions,
    entry: &Undoable,
) -> Result<String, AdminError> {
    let (key, topic) = (entry.key, &entry.topic);
    if options.purge {
        requests::change(router, Purge(key)).await?;
        return Ok(format!(
            "the kept records of topic {topic} are being deleted from the bucket"
        ));
    }
    let name = options.new_name.as_ref().unwrap_or(topic);
    if entry.cause == Cause::LoweredRetention && name != topic {
        return Err(AdminError::Refused(format!(
            "these records can only return to topic {topic}: leave out --as"
        )));
    }
    let undo = Undo {
        key,
        name: name.clone(),
    };
    requests::change(router, Undelete(undo)).await?;
    let offsets = offsets(entry);
    Ok(match entry.cause {
        Cause::LoweredRetention if has_no_records(entry) => format!(
            "topic {topic} has at least its earlier retention again, and had lost no records"
        ),
        Cause::LoweredRetention => {
            format!("topic {topic} has at least its earlier retention again, and {offsets}")
        }
        Cause::LoweredRetentionOfCompacted => format!(
            "topic {name} is restored with {offsets}, as of the last cut before the change.\nTopic {topic} keeps its settings: correct its retention."
        ),
        Cause::Deletion => format!(
            "topic {name} is restored with {offsets}.\nRecords after the last cut do not return, nor do the offsets of consumer groups: set those before the consumers start. Share groups continue by themselves."
        ),
    })
}

fn has_no_records(entry: &Undoable) -> bool {
    entry
        .offsets
        .as_ref()
        .is_some_and(|all| all.iter().all(std::ops::Range::is_empty))
}

fn list(entries: &[Undoable]) -> String {
    let lines = entries.iter().map(|it| {
        let cause = match it.cause {
            Cause::Deletion => "deleted",
            Cause::LoweredRetention => "retention lowered",
            Cause::LoweredRetentionOfCompacted => {
                "retention lowered (returns as a second topic, with --as)"
            }
        };
        let state = match it.is_purging {
            true => "being purged".to_owned(),
            false if it.cause == Cause::LoweredRetention && has_no_records(it) => {
                format!(
                    "can be undone until {}, no records are removed yet",
                    time(it.until_ms)
                )
            }
            false => format!("kept until {}, {}", time(it.until_ms), offsets(it)),
        };
        format!(
            "{} (id {}): {cause} at {}, {state}",
            it.topic,
            it.topic_id,
            time(it.since_ms)
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn offsets(entry: &Undoable) -> String {
    let Some(ranges) = &entry.offsets else {
        return "offsets that the bucket did not report in time".to_owned();
    };
    let filled = ranges.iter().enumerate().filter(|it| !it.1.is_empty());
    let mut parts: Vec<_> = filled
        .map(|(index, it)| format!("{} to {} of partition {index}", it.start, it.end - 1))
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
