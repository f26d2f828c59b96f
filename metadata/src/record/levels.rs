//! The name of each record, and the feature level that a cluster needs to write it.

use strandline_types::TIERED_COMPACTION;

use crate::record::kinds::kind_of;
use crate::record::{ConfigResourceType, HISTORY_LEVEL, OVERLAP_LEVEL, REWIND_LEVEL, Record};

impl Record {
    /// Returns the name of the record type. Types that exist in Kafka have Kafka's name.
    pub fn name(&self) -> &'static str {
        kind_of(self).name
    }

    /// Returns the name of the setting if the record needs more than this `level` of
    /// `SHARE_VERSION`. With such a setting, an older version would refuse all other changes to
    /// the group or topic.
    pub(crate) fn share_setting(&self, level: i16) -> Option<&str> {
        let Self::Config(config) = self else {
            return None;
        };
        let value = config.value.as_deref()?.trim();
        let is_for_dead_letters = config.name.starts_with("errors.deadletterqueue.");
        let is_new = match config.resource.kind {
            ConfigResourceType::Group => is_for_dead_letters || config.name.starts_with("share."),
            ConfigResourceType::Topic => is_for_dead_letters && value.eq_ignore_ascii_case("true"),
            ConfigResourceType::Broker | ConfigResourceType::ClientMetrics => false,
        };
        let required = if is_for_dead_letters { 2 } else { 1 };
        (is_new && level < required).then_some(&config.name)
    }

    /// Returns the level of `METADATA_VERSION` that the cluster needs for this record.
    pub(crate) fn required_level(&self) -> i16 {
        match self {
            // An older version would neither convert the topic nor delete its table.
            Self::Config(config) if config.name == "strandline.table.format" => {
                i16::from(config.value.as_ref().is_some_and(|v| v.trim() != "none"))
            }
            // An older version would write the rows without these columns.
            Self::Config(config)
                if needs_table_format_2(
                    &config.name,
                    config.value.as_deref().unwrap_or_default().trim(),
                ) =>
            {
                HISTORY_LEVEL
            }
            // An older version would end the topic's tiering, or ignore the compression.
            Self::Config(config)
                if [TIERED_COMPACTION, "strandline.cold.compression"]
                    .contains(&config.name.as_str())
                    && config.value.as_ref().is_some_and(|v| v.trim() != "none") =>
            {
                HISTORY_LEVEL
            }
            // An older version would refuse all other changes to the topic's settings.
            Self::Config(config)
                if [
                    "strandline.replication.path",
                    "strandline.table.iceberg.name",
                ]
                .contains(&&*config.name)
                    && config.value.is_some() =>
            {
                REWIND_LEVEL
            }
            Self::KeptTopic(kept) if kept.has_new_fields() => REWIND_LEVEL,
            Self::RetentionHold(hold) if hold.delays_compaction => REWIND_LEVEL,
            Self::TopicImport(_, Some(copy)) if copy.has_new_fields() => REWIND_LEVEL,
            Self::UserScramCredential(user) if user.overlap.is_some() => OVERLAP_LEVEL,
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
