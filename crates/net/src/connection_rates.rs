//! Limits the rate of new connections: in total, per listener and per IP address (KIP-612).

use std::hash::{BuildHasher as _, Hash, RandomState};

use parking_lot::Mutex;
use strandline_security::{Ledger, Rate};

/// The longest delay of one connection, in ms.
const MAX_DELAY_MS: i64 = 1000;

/// The recent connections of each source.
#[derive(Debug, Default)]
pub(crate) struct ConnectionRates {
    ledger: Mutex<Ledger>,
    hasher: RandomState,
}

impl ConnectionRates {
    /// Counts a connection if its source is within its rate. Otherwise returns a delay in ms.
    pub(crate) fn admit(&self, source: impl Hash, rate: Rate, now_ms: i64) -> Result<(), i64> {
        let account = self.hasher.hash_one(source);
        let taken = self.ledger.lock().of(account).take_one(rate, now_ms);
        taken.map_err(|wait_ms| wait_ms.min(MAX_DELAY_MS))
    }
}
