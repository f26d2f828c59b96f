//! Rebuilds the state of a shard from the records of its partition.
//!
//! Rules: T-32.

use std::collections::BTreeMap;

use strandline_coordinator::RecordError;

use crate::records::{RecordKey, decode_value};
use crate::transaction::Transaction;

/// Replays the records of a partition in log order. The last record of each key wins.
#[derive(Debug, Default)]
pub struct Loader {
    transactions: BTreeMap<String, Transaction>,
    ignored_count: u64,
}

impl Loader {
    /// Creates an empty loader.
    pub fn new() -> Self {
        Self::default()
    }

    /// Replays one record. A record without a value is a tombstone. A record that causes an error
    /// is skipped, and the caller may continue.
    ///
    /// # Errors
    /// Fails if the record has a known key version but is malformed.
    pub fn feed(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<(), RecordError> {
        match (RecordKey::decode(key)?, value) {
            (RecordKey::TransactionalId(id), Some(value)) => {
                self.transactions.insert(id, decode_value(value)?);
            }
            (RecordKey::TransactionalId(id), None) => {
                self.transactions.remove(&id);
            }
            (RecordKey::Other { version }, _) => {
                tracing::debug!(
                    version,
                    "ignored a transaction record of an unknown version"
                );
                self.ignored_count += 1;
            }
        }
        Ok(())
    }

    /// Returns the number of records that were ignored for an unknown key version.
    pub fn ignored_count(&self) -> u64 {
        self.ignored_count
    }

    pub(crate) fn finish(self) -> BTreeMap<String, Transaction> {
        self.transactions
    }
}
