//! Reads and lookups across both tiers of a partition.

pub(crate) mod aborted;
pub(crate) mod cleaned;
pub(crate) mod first_unread;
pub(crate) mod lookup;
pub(crate) mod reader;

pub use aborted::aborted_locally;
pub use first_unread::find_first_unread;
pub use lookup::{list_offset, offsets_outside};
