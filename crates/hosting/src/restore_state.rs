//! What the replica manager remembers about restores and rewinds. `restore` does their work.

pub mod coordinators;
pub(crate) mod error;
pub(crate) mod unanswered;
pub(crate) mod waiting;
