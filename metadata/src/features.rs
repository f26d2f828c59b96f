//! The cluster features that this broker supports, and their levels in a new cluster. Rules: A-5,
//! D-60, D-62.

use strandline_config::BrokerConfig;

use crate::SHARE_VERSION;
use crate::{Image, LATEST_METADATA_VERSION, SupportedFeature, retired};
use strandline_types::METADATA_VERSION;

/// The version of the transaction protocol. Level 1 introduces flexible records. With level
/// 2, the broker can add partitions for clients, and each transaction gets a new producer epoch.
pub const TRANSACTION_VERSION: &str = "transaction.version";

/// Level 1 enables consumer groups (KIP-848).
const GROUP_VERSION: &str = "group.version";

/// Fails with an explanation for the client if consumer groups are disabled.
pub fn require_consumer_groups(image: &Image, config: &BrokerConfig) -> Result<(), &'static str> {
    if !config.consumer_groups.are_allowed() {
        return Err("consumer groups are disabled: set group.protocol=classic, \
            or add `consumer` to the broker's group.coordinator.rebalance.protocols");
    }
    if image.features().level(GROUP_VERSION) < 1 {
        return Err("consumer groups are disabled: set group.protocol=classic, \
            or run `strandline features upgrade group.version=1`");
    }
    Ok(())
}

/// Fails with an explanation for the client if share groups are disabled.
pub fn require_share_groups(image: &Image) -> Result<(), &'static str> {
    match image.features().level(SHARE_VERSION) {
        1.. => Ok(()),
        _ => Err("share groups are disabled: run `strandline features upgrade share.version=2`"),
    }
}

/// A feature and its inclusive range of supported levels.
#[derive(Debug, Clone, Copy)]
pub struct Supported {
    /// The name, such as `group.version`.
    pub name: &'static str,
    /// The lowest supported level.
    pub min: i16,
    /// The highest supported level.
    pub max: i16,
}

/// All supported features, sorted by name.
pub const SUPPORTED: [Supported; 4] = [
    Supported {
        name: GROUP_VERSION,
        min: 0,
        max: 1,
    },
    Supported {
        name: SHARE_VERSION,
        min: 0,
        max: 2,
    },
    Supported {
        name: METADATA_VERSION,
        min: 0,
        max: LATEST_METADATA_VERSION,
    },
    Supported {
        name: TRANSACTION_VERSION,
        min: 0,
        max: 2,
    },
];

/// Returns the features for the broker's registration with the controller, including the retired ones.
pub fn registered() -> Vec<SupportedFeature> {
    let of = |f: &Supported| SupportedFeature {
        name: f.name.to_owned(),
        min: f.min,
        max: f.max,
    };
    SUPPORTED
        .iter()
        .map(of)
        .chain(retired::features())
        .collect()
}

/// Returns the feature levels of a new cluster, which are the highest supported ones.
pub fn bootstrap() -> Vec<(String, i16)> {
    let newest = SUPPORTED.iter().map(|f| (f.name.to_owned(), f.max));
    newest.collect()
}
