//! The source of the UUIDs in member ids, which keeps randomness out of the shard.
//!
//! Rules: G-3.

use uuid::Uuid;

/// Generates unique ids. Any `FnMut() -> Uuid` implements this trait.
pub trait IdSource: Send {
    /// Returns a new unique id.
    fn next_id(&mut self) -> Uuid;
}

impl<F: FnMut() -> Uuid + Send> IdSource for F {
    fn next_id(&mut self) -> Uuid {
        self()
    }
}
