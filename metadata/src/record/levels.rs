//! The name of each record, and the feature level that a cluster needs to write it.

use crate::record::Record;
use crate::record::kinds::kind_of;

impl Record {
    /// Returns the name of the record type. Types that exist in Kafka have Kafka's name.
    pub fn name(&self) -> &'static str {
        kind_of(self).name
    }

    /// Returns the level of `METADATA_VERSION` that the cluster needs for this record.
    pub(crate) fn required_level(&self) -> i16 {
        match self {
            // An older version would neither convert the topic nor delete its table.
            Self::Config(it) if it.name == "strandline.table.format" => {
                i16::from(it.value.as_ref().is_some_and(|v| v.trim() != "none"))
            }
            _ => kind_of(self).level,
        }
    }
}
