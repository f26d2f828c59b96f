//! A tagged field that identifies the sending broker and orders its requests. Other broker
//! implementations ignore it.
//!
//! - **Authentication**: the field contains a token that the sender chose when it registered. Only
//!   the cluster's nodes can read the token from the metadata, so a client cannot impersonate a
//!   broker.
//! - **Other clusters**: a broker of another cluster may reuse the address of a stopped broker. The
//!   field contains the cluster id, so that broker rejects the request.
//! - **Delays**: a request that times out is resent on another connection. The original may still
//!   arrive, and [`RequestOrder`] rejects it if the retry has already run. Otherwise a late marker
//!   could end the next transaction, which has the same producer epoch before transaction version
//!   2.

use std::collections::HashMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use parking_lot::Mutex;
use strandline_metadata::BrokerImage;
use strandline_types::BrokerId;
use uuid::Uuid;

/// The field's tag, far above the tags that Kafka assigns.
pub(crate) const SENDER_TAG: i32 = 21_332;

/// Sender of a request between brokers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Sender {
    pub(crate) broker_id: BrokerId,
    /// Identifies the sender's current run. Increases with each start.
    pub(crate) broker_epoch: i64,
    /// Sequence number of the request within that run.
    pub(crate) number: i64,
    /// The token from the sender's registration.
    pub(crate) token: Uuid,
    pub(crate) cluster_id: String,
}

impl Sender {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(36 + self.cluster_id.len());
        out.put_i64(self.broker_epoch);
        out.put_i64(self.number);
        out.put_i32(self.broker_id.0);
        out.put_u128(self.token.as_u128());
        out.put_slice(self.cluster_id.as_bytes());
        out.freeze()
    }

    /// Decodes the tagged field. Returns `None` if it is malformed.
    pub(crate) fn decode(mut value: &[u8]) -> Option<Self> {
        if value.len() < 36 {
            return None;
        }
        Some(Self {
            broker_epoch: value.get_i64(),
            number: value.get_i64(),
            broker_id: BrokerId(value.get_i32()),
            token: Uuid::from_u128(value.get_u128()),
            cluster_id: std::str::from_utf8(value).ok()?.to_owned(),
        })
    }

    /// Returns whether the sender matches the registration of `broker`. Compares the token in
    /// constant time.
    pub(crate) fn is(&self, broker: &BrokerImage) -> bool {
        let tokens = broker
            .incarnation_id
            .as_bytes()
            .iter()
            .zip(self.token.as_bytes());
        let difference = tokens.fold(0, |difference, (a, b)| difference | (a ^ b));
        difference == 0 && broker.id == self.broker_id && broker.epoch == self.broker_epoch
    }
}

/// Tracks the newest executed request of each sender.
#[derive(Debug, Default)]
pub(crate) struct RequestOrder(Mutex<HashMap<BrokerId, (i64, i64)>>);

impl RequestOrder {
    /// Runs one step of a request. Skips it and returns `None` if a later request from the same
    /// sender has already run a step.
    pub(crate) fn run<T>(&self, sender: &Sender, step: impl FnOnce() -> T) -> Option<T> {
        let mut newest = self.0.lock();
        let newest = newest.entry(sender.broker_id).or_default();
        let number = (sender.broker_epoch, sender.number);
        if number < *newest {
            return None;
        }
        *newest = number;
        // Keep the lock, so that a later request waits until this step is done.
        Some(step())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sender(broker_epoch: i64, number: i64) -> Sender {
        Sender {
            broker_id: BrokerId(7),
            broker_epoch,
            number,
            token: Uuid::from_u128(9),
            cluster_id: "mine".to_owned(),
        }
    }

    #[test]
    fn sender_round_trips() {
        let value = sender(3, 4).encode();
        assert_eq!(Sender::decode(&value), Some(sender(3, 4)));
        assert_eq!(Sender::decode(&value[..35]), None);
    }

    // T-41: after a marker was resent, the delayed original must not end the next transaction.
    #[test]
    fn overtaken_request_is_rejected() {
        let order = RequestOrder::default();
        assert_eq!(order.run(&sender(1, 5), || 'a'), Some('a'));
        // More steps of the same request are allowed.
        assert_eq!(order.run(&sender(1, 5), || 'b'), Some('b'));
        assert_eq!(order.run(&sender(1, 6), || 'c'), Some('c'));
        assert_eq!(order.run(&sender(1, 5), || 'd'), None);
        // The numbering restarts when the sender restarts.
        assert_eq!(order.run(&sender(2, 1), || 'e'), Some('e'));
        assert_eq!(order.run(&sender(1, 7), || 'f'), None);
        let other = Sender {
            broker_id: BrokerId(8),
            ..sender(0, 0)
        };
        assert_eq!(order.run(&other, || 'g'), Some('g'));
    }
}
