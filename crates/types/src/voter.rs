//! Voter addresses in the `id@host:port` format of `controller.quorum.voters`.

use std::fmt;
use std::str::FromStr;

use crate::id::BrokerId;

/// One entry of `controller.quorum.voters`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct VoterAddress {
    /// `node.id` of the voter.
    pub node_id: BrokerId,
    /// `host:port` of its controller listener.
    pub address: String,
}

/// The error returned when a string does not have the format `id@host:port`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a voter: expected id@host:port, such as 1@10.0.0.1:9093")]
pub struct ParseVoterError(String);

impl VoterAddress {
    /// The id of another node in `controller.quorum.bootstrap.servers`, which lists only addresses.
    pub const UNKNOWN_ID: BrokerId = BrokerId(-1);
}

impl fmt::Display for VoterAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.node_id, self.address)
    }
}

impl FromStr for VoterAddress {
    type Err = ParseVoterError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parsed = || {
            let (id, address) = text.split_once('@')?;
            let (host, port) = address.rsplit_once(':')?;
            let port: u16 = port.parse().ok()?;
            let node_id: i32 = id.parse().ok()?;
            (node_id >= 0 && !host.is_empty() && port != 0).then(|| Self {
                node_id: BrokerId(node_id),
                address: address.to_owned(),
            })
        };
        parsed().ok_or_else(|| ParseVoterError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_addresses_round_trip_and_invalid_ones_are_rejected() {
        for text in ["1@localhost:9093", "3000@[::1]:19093"] {
            let voter: VoterAddress = text.parse().unwrap();
            assert_eq!(voter.to_string(), text);
        }
        for text in [
            "",
            "localhost:9093",
            "1@localhost",
            "-1@a:1",
            "1@:9093",
            "1@a:0",
        ] {
            assert!(text.parse::<VoterAddress>().is_err(), "{text}");
        }
    }
}
