//! What the handlers of all APIs use.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use strandline_metadata::BrokerImage;
use strandline_net::{ClientConnection, Outcome};
use strandline_telemetry::Throttle;
use strandline_wire::{Encodable, RequestHeader, StrBytes, encode_response};

use crate::broker::Broker;
use crate::peers::{SENDER_TAG, Sender};

/// What a handler knows about its request besides the body.
#[derive(Debug)]
pub(crate) struct RequestContext {
    pub(crate) broker: Arc<Broker>,
    pub(crate) client: ClientConnection,
    pub(crate) header: RequestHeader,
}

impl RequestContext {
    pub(super) fn version(&self) -> i16 {
        self.header.version
    }

    /// Where the client reaches a broker: through the listener that it came by.
    pub(super) fn endpoint(&self, broker: &BrokerImage) -> Option<(String, u16)> {
        let name = &self.client.listener;
        if let Some(registered) = broker.listener(name) {
            return Some((registered.host.clone(), registered.port));
        }
        // One that was opened since this broker registered.
        let is_here = broker.id == self.broker.node_id;
        is_here.then(|| self.broker.listeners.advertised(name))?
    }

    /// The broker that sent the request, if one did.
    ///
    /// # Errors
    /// It is no broker of this cluster, or has registered since this broker got its metadata: it asks again.
    pub(super) fn sender(&self, tagged: &BTreeMap<i32, Bytes>) -> Result<Option<Sender>, Stranger> {
        let Some(value) = tagged.get(&SENDER_TAG) else {
            return Ok(None);
        };
        let image = self.broker.metadata.image();
        let reason = match Sender::decode(value) {
            None => "its token cannot be read",
            Some(sender) if sender.cluster_id != self.broker.cluster_id => {
                "it belongs to another cluster"
            }
            Some(sender) => match image.cluster().broker(sender.broker_id) {
                Some(registered) if sender.is(registered) => return Ok(Some(sender)),
                Some(_) => "its broker epoch or token is not the registered one",
                None => "it is not registered",
            },
        };
        Err(self.refuse_stranger(reason))
    }

    /// Logs why a request that only brokers may send is refused.
    pub(super) fn refuse_stranger(&self, reason: &str) -> Stranger {
        static LINES: Throttle = Throttle::new(10_000);
        if let Some(more) = LINES.pass(self.broker.clock.monotonic_ms()) {
            let client_id = self.client_id();
            tracing::info!(
                client_id,
                reason,
                more,
                "refused a request that only brokers of this cluster may send"
            );
        }
        Stranger
    }

    pub(super) fn client_id(&self) -> &str {
        self.header.client_id.as_deref().unwrap_or("")
    }
}

/// A request says that it comes from a broker, and does not come from one of this cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stranger;

/// Encodes a response in the version of its request.
pub(super) fn respond<T: Encodable>(header: &RequestHeader, response: &T) -> Outcome {
    match encode_response(header, response) {
        Ok(bytes) => Outcome::frame(bytes),
        Err(e) => {
            tracing::error!(error = %e, "response lost");
            Outcome::Close("a response could not be encoded")
        }
    }
}

pub(super) fn text(value: impl Into<String>) -> StrBytes {
    StrBytes::from_string(value.into())
}

pub(super) fn some_text(value: impl Into<String>) -> Option<StrBytes> {
    Some(text(value))
}
