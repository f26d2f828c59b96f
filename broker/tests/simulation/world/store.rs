//! One machine's path to the object store.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_bucket::testing::{Fault, FaultyStore};

use super::{chance, draw, one_of};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trouble {
    Outage,
    /// A third of the requests fail, some after they had their effect.
    Errors,
    /// Requests take seconds.
    Delays,
}

pub(crate) struct StorePath {
    pub(crate) store: Arc<FaultyStore>,
    pub(crate) trouble: Arc<Mutex<Option<Trouble>>>,
}

impl StorePath {
    pub(crate) fn to(store: &FaultyStore) -> Self {
        let trouble = Arc::new(Mutex::new(None));
        let current = Arc::clone(&trouble);
        let store = store.another_path(move |_| fault_of(*current.lock()));
        Self { store, trouble }
    }
}

fn fault_of(trouble: Option<Trouble>) -> Option<Fault> {
    let errors = [Fault::Before, Fault::After, Fault::SlowDown, Fault::Cut];
    let delay_ms = match trouble {
        Some(Trouble::Outage) => return Some(Fault::Before),
        Some(Trouble::Errors) if chance(33) => return Some(one_of(&errors)),
        Some(Trouble::Delays) => 500..8000,
        _ => 5..40,
    };
    Some(Fault::Slow(Duration::from_millis(draw(delay_ms))))
}
