//! Says what an entry of the undo window is, what its restore does, and what returns after a deletion.

use strandline_calls::history::{Cause, DeletionOutlook, Returning, Rewound, Undoable};
use strandline_config::setting_text;
use strandline_config::units::spell_duration;
use strandline_text::words::time;

use crate::rewinds::{self, RegistryWarning};

/// The number of partitions whose offsets a text shows.
const MAX_PARTITIONS: usize = 8;
const WHOLE_TOPIC: &str =
    "the topic with its settings, every acknowledged record and the offsets of its groups";

/// A topic that a restore has created.
#[derive(Debug)]
pub struct Restored<'a> {
    /// Its name now.
    pub name: &'a str,
    /// The partitions that serve again.
    pub rewound: &'a [Rewound],
    /// Whether these are all.
    pub is_loaded: bool,
    /// Recognises the topics of schema registries.
    pub registry_warning: RegistryWarning,
}

impl Restored<'_> {
    /// Gives the entry the offsets that have returned, and says what the topic lacks.
    pub fn report(&self, entry: &mut Undoable) -> String {
        for rewound in self.rewound {
            let range = entry
                .offsets
                .as_mut()
                .and_then(|all| all.get_mut(usize::try_from(rewound.partition).ok()?));
            // A log without records continues after the lost offsets.
            if let Some(range) = range.filter(|_| rewound.report.recovery_point_ms > 0) {
                range.end = rewound.end_offset;
            }
        }
        let mut text = format!("topic {} is restored with {}.", self.name, offsets(entry));
        let losses = rewinds::losses(self.rewound);
        if entry.cause == Cause::Deletion && !losses.is_empty() {
            let why = entry.unexported.as_deref().unwrap_or(
                "no running broker had intact logs, for example because a disk was full or damaged",
            );
            text += &format!("\nIts newest records did not return, because {why}:{losses}");
        } else if entry.cause == Cause::Deletion && self.is_loaded {
            text += "\nEvery acknowledged record has returned, and its groups continue at their offsets.";
        }
        text += &rewinds::effects(self.rewound, self.registry_warning);
        if !self.is_loaded {
            text += "\nSome partitions are still loading. 'strandline restore --dry-run' shows why, and later what they lack.";
        }
        if entry.cause == Cause::LoweredRetentionOfCompacted {
            text += &format!(
                "\nThis is topic {} as of the last cut before the change. That topic keeps its settings: correct its retention.",
                entry.topic
            );
        }
        text
    }
}

/// Says what could be undone after a topic's deletion. `None` means that the cluster does not tell.
pub fn outlook(outlook: Option<DeletionOutlook>) -> String {
    let Some(DeletionOutlook { window_ms, records }) = outlook else {
        return "'strandline undelete' can undo a deletion only within strandline.undo.window.ms, and only for a tiered or compacted topic".to_owned();
    };
    let restored = match records {
        _ if window_ms == 0 => {
            return "the deletion cannot be undone, because no undo window keeps the topic"
                .to_owned();
        }
        Returning::All => WHOLE_TOPIC,
        Returning::Tiered => {
            "the topic with its settings, its tiered records and the offsets of its groups. The loss of the newer records cannot be undone, and a group that has read them is set back"
        }
        Returning::Nothing => {
            "the topic with its settings, but empty. The loss of its records cannot be undone, because the bucket does not keep them"
        }
    };
    format!(
        "for {}, an undelete restores {restored}",
        spell_duration(window_ms)
    )
}

/// Names what has happened to the topic.
pub fn change(entry: &Undoable) -> &'static str {
    match entry.cause {
        Cause::Deletion => "deleted",
        Cause::LoweredRetention if entry.starts_compaction => "compaction turned on",
        Cause::LoweredRetention | Cause::LoweredRetentionOfCompacted => "retention lowered",
    }
}

/// Says what a restore would do.
pub fn effect(entry: &Undoable) -> String {
    match (entry.cause, &entry.unexported) {
        (Cause::Deletion, None) => format!("this restores {WHOLE_TOPIC}"),
        (Cause::Deletion, Some(why)) => format!(
            "this restores the topic with its settings and {}. Any newer records do not return, because {why}",
            offsets(entry)
        ),
        (Cause::LoweredRetentionOfCompacted, _) => format!(
            "this creates a second topic with {}. Topic {} keeps its lowered retention",
            offsets(entry),
            entry.topic
        ),
        (Cause::LoweredRetention, _) => {
            let settings = settings(entry);
            let settings = settings.map_or("changes no setting".to_owned(), |settings| {
                format!("sets {settings}")
            });
            let records = match has_no_records(entry) {
                true if entry.is_compacted => "What compaction has removed does not return".into(),
                true => "No records are removed yet".into(),
                false => format!("It restores {}", offsets(entry)),
            };
            format!("this {settings}. {records}")
        }
    }
}

/// Describes an entry in one line.
pub fn line(entry: &Undoable) -> String {
    let until = time(entry.until_ms);
    let state = match entry.is_purging {
        true => "being purged".to_owned(),
        false if entry.is_compacted && has_no_records(entry) => {
            format!("can be undone until {until}, but compaction has already run")
        }
        false if entry.cause == Cause::LoweredRetention && has_no_records(entry) => {
            format!("can be undone until {until}, no records are removed yet")
        }
        false => format!("kept until {until}, {}", offsets(entry)),
    };
    let way = match entry.cause {
        Cause::LoweredRetentionOfCompacted => " (returns as a second topic, with --as)",
        Cause::Deletion | Cause::LoweredRetention => "",
    };
    let settings = settings(entry).filter(|_| !entry.is_purging);
    let settings = settings.map(|settings| format!("; a restore sets {settings}"));
    format!(
        "{} (id {}): {}{way} at {}, {state}{}",
        entry.topic,
        entry.topic_id,
        change(entry),
        time(entry.since_ms),
        settings.unwrap_or_default()
    )
}

/// Says what the restore of a lowered retention or a compaction has done.
pub fn restored_settings(entry: &Undoable) -> String {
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
    if let Some(settings) = settings(entry) {
        text += &format!("\nThe restore has set {settings}.");
    }
    for group in &entry.groups {
        text += &format!(
            "\nGroup {group:?} is beyond these records, and may have skipped them. To replay them, stop it and run 'strandline groups reset --topic {topic} --to start' with its name."
        );
    }
    text
}

/// Returns `true` if the bucket is known to keep no records for the entry.
pub fn has_no_records(entry: &Undoable) -> bool {
    entry
        .offsets
        .as_ref()
        .is_some_and(|all| all.iter().all(std::ops::Range::is_empty))
}

fn settings(entry: &Undoable) -> Option<String> {
    let each = entry.restored_settings.iter().map(|(name, value)| {
        let readable = match (name.as_str(), value.as_str()) {
            ("retention.ms", "-1") => Some("forever".to_owned()),
            _ => setting_text::with_unit(name, value),
        };
        format!("{name}={}", readable.as_ref().unwrap_or(value))
    });
    Some(Vec::from_iter(each).join(" and ")).filter(|text| !text.is_empty())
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
            "offsets {}, and of {more} more (see 'strandline undelete --json')",
            parts.join(", ")
        ),
    }
}
