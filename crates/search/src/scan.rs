//! A broker's scan of one partition for one fetch. Rules: SE-1, SE-2, SE-3.
//!
//! A [`ScanPlan`] says which offsets to read. A [`BatchFilter`] turns each read into its [`Matches`], and the
//! plan joins these into the response.

mod filter;
mod matches;
mod plan;
mod read;

pub use filter::{BatchFilter, FilterStep};
pub use matches::Matches;
pub use plan::ScanPlan;
pub use read::{BatchRead, ReadPart};
