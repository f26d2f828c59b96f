//! Decides which records of a topic must be readable, from the operator's settings alone.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use strandline_types::Offset;

use crate::tests::model::expected::ModelRecord;
use crate::tests::model::plan::TOPICS;
use crate::tests::model::world::World;

/// What the histories of one run must cover, sorted.
pub(super) const EVENTS: [&str; 6] = [
    "a change was refused",
    "a record was read from the bucket while tiering was off",
    "a record was removed for a reason",
    "an emptied disk returned",
    "records outlived a rebuild",
    "records outlived their disk",
];

const WEEK_MS: i64 = 7 * 86_400_000;

/// What the settings say about a topic.
#[derive(Debug, Clone, Copy)]
pub(super) struct Rules {
    pub(super) is_compacted: bool,
    pub(super) is_tiered: bool,
    retention_ms: i64,
    /// Whether the topic's own settings turn tiering off.
    pub(super) ends_tiering: bool,
    is_confirmed: bool,
}

impl Rules {
    pub(super) fn of(world: &World, topic: usize) -> Self {
        let image = world.broker().metadata.image();
        let configs = image.configs();
        let own = |name: &str| Some(configs.topic(TOPICS[topic])?.get(name)?.as_str());
        let default = |name: &str| {
            let dynamic = configs
                .default_broker()
                .and_then(|settings| settings.get(name));
            let mut file = world.file.iter().filter_map(|line| line.split_once('='));
            let in_file = file
                .find(|setting| setting.0 == name)
                .map(|setting| setting.1);
            dynamic.map(String::as_str).or(in_file)
        };
        let setting = |name: &str| own(name).or_else(|| default(&format!("log.{name}")));
        let is_compacted = setting("cleanup.policy") == Some("compact");
        let tiering = own("remote.storage.enable");
        let in_bucket = is_compacted && own(strandline_types::TIERED_COMPACTION).is_some();
        Self {
            is_compacted,
            is_tiered: in_bucket && tiering != Some("false")
                || !is_compacted
                    && tiering.or(default("strandline.remote.storage.enable")) != Some("false"),
            retention_ms: setting("retention.ms").map_or(WEEK_MS, |value| value.parse().unwrap()),
            ends_tiering: tiering == Some("false")
                || own("cleanup.policy") == Some("compact") && !in_bucket,
            is_confirmed: own("remote.log.delete.on.disable") == Some("true"),
        }
    }
}

#[derive(Debug)]
struct Entry {
    record: ModelRecord,
    is_in_chain: bool,
    is_in_cut: bool,
    /// Whether a reason to remove the record has ever applied.
    may_go: bool,
}

/// The records of one topic.
#[derive(Debug, Default)]
pub(super) struct Oracle {
    entries: BTreeMap<Offset, Entry>,
    /// Whether the next cut may drop records that stay on the disk, as the topic's policy allows.
    may_leave_cut: bool,
}

impl Oracle {
    pub(super) fn add(&mut self, record: ModelRecord) {
        let entry = Entry {
            record,
            is_in_chain: false,
            is_in_cut: false,
            may_go: false,
        };
        let later = self.entries.split_off(&entry.record.offset);
        let reused = later.values().find(|entry| !entry.may_go);
        assert!(reused.is_none(), "{entry:?} was written below {reused:?}");
        self.entries.insert(entry.record.offset, entry);
    }

    pub(super) fn note_chain(&mut self, offsets: Range<Offset>) {
        let tiered = self.entries.range_mut(offsets);
        tiered.for_each(|(_, entry)| entry.is_in_chain = true);
    }

    pub(super) fn note_cut(&mut self, offsets: Range<Offset>) {
        let may_leave = std::mem::take(&mut self.may_leave_cut);
        for (offset, entry) in &mut self.entries {
            entry.is_in_cut = offsets.contains(offset) || entry.is_in_cut && !may_leave;
        }
    }

    pub(super) fn delete_below(&mut self, offset: Offset) {
        let deleted = self.entries.range_mut(..offset);
        deleted.for_each(|(_, entry)| entry.may_go = true);
    }

    /// Forgets the records that were only on the disk. Returns `true` if others must remain.
    pub(super) fn lose_disk(&mut self) -> bool {
        self.entries
            .retain(|_, entry| entry.is_in_chain || entry.is_in_cut);
        self.entries.values().any(|entry| !entry.may_go)
    }

    /// Marks the records that these rules may remove. The disk has the offsets from `local_start` on.
    pub(super) fn apply(&mut self, rules: Rules, local_start: Offset, now_ms: i64) {
        self.may_leave_cut |= rules.ends_tiering || rules.is_compacted;
        let all = self.entries.iter();
        let newest: HashMap<_, _> = all
            .map(|(at, entry)| (entry.record.key.clone(), *at))
            .collect();
        for (offset, entry) in &mut self.entries {
            entry.may_go |= match rules.is_compacted {
                true => newest[&entry.record.key] > *offset,
                false => (0..now_ms - entry.record.timestamp).contains(&rules.retention_ms),
            };
            if rules.ends_tiering && *offset >= local_start {
                entry.is_in_chain = false;
            } else if rules.ends_tiering {
                entry.may_go |= rules.is_confirmed;
            }
        }
    }

    /// Compares the records from `from` on with those that a consumer has read, and learns of the
    /// records that an old disk has brought back. Returns `true` if a record is rightly gone.
    pub(super) fn check(&mut self, topic: &str, from: Offset, read: Vec<ModelRecord>) -> bool {
        let mut read: BTreeMap<_, _> = read
            .into_iter()
            .map(|record| (record.offset, record))
            .collect();
        let mut has_removed = false;
        for (offset, entry) in self.entries.range(from..) {
            if read.get(offset) == Some(&entry.record) {
                read.remove(offset);
            } else {
                assert!(
                    entry.may_go,
                    "{topic} has lost {entry:?}: {:?}",
                    read.get(offset)
                );
                has_removed = true;
            }
        }
        for (offset, record) in read {
            let entry = Entry {
                record,
                is_in_chain: false,
                is_in_cut: false,
                may_go: true,
            };
            self.entries.insert(offset, entry);
        }
        has_removed
    }
}
