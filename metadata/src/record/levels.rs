//! The name of each record, and the feature level that a cluster needs to write it.

use strandline_types::TIERED_COMPACTION;

use crate::record::kinds::kind_of;
use crate::record::{ConfigResourceType, HISTORY_LEVEL, REWIND_LEVEL, Record};

impl Record {
    /// Returns the name of the record type. Types that exist in Kafka have Kafka's name.
    pub fn name(&self) -> &'static str {
        kind_of(self).name
    }

    /// Returns the name of the setting if the record needs more than this `level` of
    /// `SHARE_VERSION`. With such a setting, an older version would refuse all other changes to
    /// the group or topic.
    pub(crate) fn share_setting(&self, level: i16) -> Option<&str> {
        let Self::Config(it) = self else { return None };
        let value = it.value.as_deref()?.trim();
        let is_for_dead_letters = it.name.starts_with("errors.deadletterqueue.");
        let is_new = match it.resource.kind {
            ConfigResourceType::Group => is_for_dead_letters || it.name.starts_with("share."),
            ConfigResourceType::Topic => is_for_dead_letters && value.eq_ignore_ascii_case("true"),
            ConfigResourceType::Broker | ConfigResourceType::ClientMetrics => false,
        };
        let required = if is_for_dead_letters { 2 } else { 1 };
        (is_new && level < required).then_some(&it.name)
    }

    /// Returns the level of `METADATA_VERSION` that the cluster needs for this record.
    pub(crate) fn required_level(&self) -> i16 {
        match self {
            // An older version would neither convert the topic nor delete its table.
            Self::Config(it) if it.name == "strandline.table.format" => {
                i16::from(it.value.as_ref().is_some_and(|v| v.trim() != "none"))
            }
            // An older version would write the rows without these columns.
            Self::Config(it)
                if needs_table_format_2(
                    &it.name,
                    it.value.as_deref().unwrap_or_default().trim(),
                ) =>
            {
                HISTORY_LEVEL
            }
            // An older version would end the topic's tiering, or ignore the compression.
            Self::Config(it)
                if [TIERED_COMPACTION, "strandline.cold.compression"]
                    .contains(&it.name.as_str())
                    && it.value.as_ref().is_some_and(|v| v.trim() != "none") =>
            {
                HISTORY_LEVEL
            }
            // An older version would refuse all other changes to the topic's settings.
            Self::Config(it)
                if [
                    "strandline.replication.path",
                    "strandline.table.iceberg.name",
                ]
                .contains(&&*it.name)
                    && it.value.is_some() =>
            {
                REWIND_LEVEL
            }
            Self::KeptTopic(it) if it.has_new_fields() => REWIND_LEVEL,
            Self::RetentionHold(it) if it.delays_compaction => REWIND_LEVEL,
            Self::TopicImport(_, Some(it)) if it.has_new_fields() => REWIND_LEVEL,
            _ => kind_of(self).level,
        }
    }
}

fn needs_table_format_2(name: &str, value: &str) -> bool {
    match name {
        "strandline.table.key" | "strandline.table.value" => value == "registry",
        "strandline.table.columns" => !value.is_empty(),
        _ => false,
    }
}
