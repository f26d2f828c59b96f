//! The leader's half of the search index that `strandline.index` asks for. Rules: SE-20 … SE-26.
//!
//! The index only excludes offsets from a search, so any part of it may be absent. *Runs* in the bucket have
//! the hashes of tiered records. The leader keeps those of the newer records in memory, as its *recent hashes*.
//!
//! - [`Indexes`] is the lane. A `job` follows the `plan`, and `hashing` reads the records for it.
//! - A [`Search`] asks both parts for its candidates, and [`reach`] says how much they cover.

mod hashing;
mod job;
mod lane;
mod plan;
mod ranges;
mod reach;
mod search;
mod state;

pub use crate::partition::index_resources::{IndexMetrics, IndexResources};
pub use lane::Indexes;
pub use reach::reach;
pub use search::Search;
