//! The name of each record, and the feature level that a cluster needs to write it.

use crate::record::kinds::kind_of;
use crate::record::{OVERLAP_LEVEL, Record};

impl Record {
    /// Returns the name of the record type. Types that exist in Kafka have Kafka's name.
    pub fn name(&self) -> &'static str {
        kind_of(self).name
    }

    /// Returns the level of `METADATA_VERSION` that the cluster needs for this record, or 0 if the last
    /// release reads it. A new type of record, or a field that the last release would ignore, needs an arm here.
    pub(crate) fn required_level(&self) -> i16 {
        match self {
            Self::UserScramCredential(user) if user.overlap.is_some() => OVERLAP_LEVEL,
            _ => 0,
        }
    }
}
