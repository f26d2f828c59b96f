//! Reads a cluster's topics from its bucket, for `strandline replay`.
//!
//! The newest cut gives the topics, the users, the ACLs and the offsets. A partition's records come
//! from its manifest chain, and after the tiered end from the cut's pieces. Nothing here writes to the
//! bucket. `docs/adr/0011-a-replay-broker-reads-the-cut-in-place.md` has the reasons.

mod error;
mod image;
mod read;
mod replay;
mod setup;
mod source;

pub use error::{ReadError, ReplayError};
pub use read::partition::ReplayedPartition;
pub use read::view::{Prepared, View};
pub use replay::Replay;
pub use setup::directory::is_replay_directory;
pub use setup::settings::{FIXED_SETTINGS, ReplayOptions};
pub use source::follower::Status;
