//! Schedules this crate's kinds of background work.

use strandline_env::Shutdown;

use crate::compaction::log_cleaner::CleanerThreads;
use crate::host::Host;
use crate::repair::repairs::Repairs;
use crate::repair::scrub::Scrub;
use crate::tiering::copying::Copying;
use crate::tiering::listing::Listing;
use crate::tiering::turns::Turns;
use crate::work::schedule;

/// Starts the work that needs the cold tier.
pub fn start_tiering(host: &Host, cleaner: &CleanerThreads, shutdown: &Shutdown) {
    schedule(host, Turns::new(host), shutdown);
    schedule(host, Listing, shutdown);
    schedule(host, cleaner.in_bucket(), shutdown);
    schedule(host, Scrub::new(host), shutdown);
    schedule(host, Copying::new(host), shutdown);
}

/// Starts the repairs, which need no cold tier.
pub fn start_repairs(host: &Host, shutdown: &Shutdown) {
    schedule(host, Repairs(host.clone()), shutdown);
}
