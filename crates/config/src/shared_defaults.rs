//! The defaults that a broker shares with the others, because they remove data. Rules: H-12.

use crate::broker::BrokerConfig;
use crate::safest::{OFFSETS, REGISTERED, UNDO_WINDOW, numbers};

impl BrokerConfig {
    /// Returns the static values that the broker registers in the metadata.
    pub fn own_defaults(&self) -> Vec<(String, String)> {
        let own = |name: &str| match name == UNDO_WINDOW && !self.layers.given.contains_key(name) {
            // This default depends on the cluster, which a starting broker may not know yet.
            true => (name.to_owned(), String::new()),
            false => (name.to_owned(), self.layers.static_text(name)),
        };
        REGISTERED.map(own).into()
    }

    /// Returns the longest `strandline.undo.window.ms` of all brokers.
    pub fn undo_window_ms(&self) -> i64 {
        let values = self.layers.dynamic.broker_defaults.get(UNDO_WINDOW);
        let default = values
            .filter(|it| it.contains(""))
            .and_then(|_| self.layers.derived.get(UNDO_WINDOW)?.parse().ok());
        numbers(&self.layers, UNDO_WINDOW)
            .chain(default)
            .fold(self.strandline.undo_window_ms, i64::max)
    }

    /// Returns the longest `offsets.retention.minutes` of all brokers, in ms.
    pub fn offsets_retention_ms(&self) -> i64 {
        let own = self.settings.offsets_retention_minutes.into();
        numbers(&self.layers, OFFSETS)
            .fold(own, i64::max)
            .saturating_mul(60_000)
    }
}
