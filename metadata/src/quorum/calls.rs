//! Sends control requests to the controller listeners of other voters.

use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::peers::Peers;
use crate::quorum::messages::{Call, Status, decode_json, encode};

/// How long a call that changes the quorum may take.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Fetches a node's [`Status`]. Returns `None` if the node does not respond.
pub(crate) async fn fetch_status(
    peers: &Peers,
    address: &str,
    timeout: Duration,
) -> Option<Status> {
    let call = encode(&Call::Status).ok()?;
    match peers.client(address).call(call, timeout).await {
        Ok(response) => decode_json(&response).ok(),
        Err(error) => {
            tracing::debug!(address, %error, "a voter did not respond");
            None
        }
    }
}

/// Sends a control request with a timeout that is long enough for a membership change.
pub(super) async fn call_voter<T: DeserializeOwned>(
    peers: &Peers,
    address: &str,
    call: &Call,
) -> Result<T, String> {
    let message = encode(call).map_err(|error| error.to_string())?;
    let response = peers.client(address).call(message, JOIN_TIMEOUT).await;
    let response = response.map_err(|error| error.to_string())?;
    decode_json(&response).map_err(|error| error.to_string())
}
