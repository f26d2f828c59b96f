//! Broker settings for tests.

use crate::broker::{BrokerConfig, Machine};
use crate::error::ConfigErrors;
use crate::sources::Sources;

/// Loads `name=value` pairs on a machine with 1 GiB of memory and 1 GiB of free disk space.
pub fn broker_config(
    settings: impl IntoIterator<Item = impl Into<String>>,
) -> Result<BrokerConfig, ConfigErrors> {
    let sources = Sources {
        flags: settings.into_iter().map(Into::into).collect(),
        ..Sources::default()
    };
    let machine = Machine {
        memory_bytes: 1 << 30,
        processors: 2,
        disk_total_bytes: &|_| 1 << 30,
        host_name: "localhost".to_owned(),
        current_dir: "/".into(),
    };
    Ok(BrokerConfig::load(&sources, &machine)?.config)
}
