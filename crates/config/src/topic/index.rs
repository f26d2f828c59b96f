//! Checks and reads `strandline.index`.

use crate::error::{ConfigError, Origin, quote};
use crate::topic::TopicConfig;
use crate::topic::index_fields::IndexField;

impl TopicConfig {
    /// Parses `strandline.index`. A topic without an index has no fields.
    pub fn index_fields(&self) -> Vec<IndexField> {
        IndexField::parse_list(&self.strandline_index).unwrap_or_default()
    }
}

pub(super) fn check(config: &TopicConfig) -> Option<ConfigError> {
    let why = IndexField::parse_list(&config.strandline_index).err()?;
    Some(ConfigError::InvalidValue {
        name: "strandline.index".to_owned(),
        value: quote(&config.strandline_index),
        allowed: format!("a list such as key,header:trace-id,value:customer.id: this one {why}"),
        origin: Origin::Request,
    })
}
