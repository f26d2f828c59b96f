//! Checks the settings that decide a table's columns.

use strandline_types::parse_declaration;

use crate::broker::BrokerConfig;
use crate::error::{ConfigError, Origin, conflict, quote};
use crate::table_options::{TableKey, TableValue};
use crate::topic::TopicConfig;

const COLUMNS: &str = "strandline.table.columns";
const VALUE: &str = "strandline.table.value";

pub(super) fn check(config: &TopicConfig, broker: &BrokerConfig) -> Vec<ConfigError> {
    let mut errors = Vec::new();
    let value = quote(&config.strandline_table_columns);
    match parse_declaration(&config.strandline_table_columns) {
        Err(why) => errors.push(ConfigError::InvalidValue {
            name: COLUMNS.to_owned(),
            value,
            allowed: format!("a list of NAME TYPE: {why}"),
            origin: Origin::Request,
        }),
        Ok(fields) if !fields.is_empty() && config.strandline_table_value == TableValue::Bytes => {
            errors.push(conflict(
                &[(COLUMNS, &value), (VALUE, &"bytes")],
                "only json and registry values have fields",
            ));
        }
        Ok(_) => {}
    }
    let uses = [
        (
            "strandline.table.key",
            config.strandline_table_key == TableKey::Registry,
        ),
        (VALUE, config.strandline_table_value == TableValue::Registry),
    ];
    for (name, _) in uses
        .into_iter()
        .filter(|usage| usage.1 && broker.strandline.schema_registry_url.is_none())
    {
        errors.push(conflict(
            &[(name, &"registry")],
            "the broker has no strandline.schema.registry.url",
        ));
    }
    errors
}
