//! The BROKER_LOGGER resource of DescribeConfigs and IncrementalAlterConfigs. The levels belong to
//! this process and are not stored. Rules: D-46.

use std::collections::HashSet;

use strandline_metadata::{ConfigChange, ConfigOp};
use strandline_telemetry::{LoggerError, logger_levels, set_logger_levels};
use strandline_wire::ErrorCode;
use strandline_wire::messages::describe_configs_response::DescribeConfigsResourceResult;

use crate::api::context::{RequestContext, some_text, text};
use crate::error_codes::Failure;

/// The id of the resource type.
pub(super) const BROKER_LOGGER: i8 = 8;
/// The id of the config source DYNAMIC_BROKER_LOGGER_CONFIG.
const SOURCE: i8 = 6;

pub(super) fn describe(
    context: &RequestContext,
    broker: &str,
    keys: Option<&[String]>,
) -> Result<Vec<DescribeConfigsResourceResult>, Failure> {
    context.require_this_broker(broker)?;
    let levels = logger_levels().into_iter();
    let levels = levels.filter(|(name, _)| keys.is_none_or(|keys| keys.contains(name)));
    let entries = levels.map(|(name, level)| {
        DescribeConfigsResourceResult::default()
            .with_name(text(name))
            .with_value(some_text(level))
            .with_config_source(SOURCE)
    });
    Ok(entries.collect())
}

pub(super) fn alter(
    context: &RequestContext,
    broker: &str,
    changes: &[ConfigChange],
    validate_only: bool,
) -> Result<(), Failure> {
    context.require_this_broker(broker)?;
    let mut names = HashSet::new();
    let is_valid = |change: &ConfigChange| match change.op {
        ConfigOp::Set => change.value.is_some(),
        ConfigOp::Delete => true,
        ConfigOp::Append | ConfigOp::Subtract => false,
    };
    if !changes
        .iter()
        .all(|change| is_valid(change) && names.insert(&change.name))
    {
        let why = "each logger needs one operation: SET with a level, or DELETE";
        return Err((ErrorCode::InvalidRequest, why.to_owned()));
    }
    let levels = changes.iter().map(|change| {
        let level = change.value.as_deref();
        (&*change.name, level.filter(|_| change.op == ConfigOp::Set))
    });
    set_logger_levels(levels, validate_only).map_err(|error| {
        let code = match error {
            LoggerError::RemovesRoot | LoggerError::TooMany => ErrorCode::InvalidRequest,
            LoggerError::UnknownLogger(_) | LoggerError::UnknownLevel(_) => {
                ErrorCode::InvalidConfig
            }
        };
        (code, error.to_string())
    })
}
