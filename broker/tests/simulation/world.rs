//! What surrounds the nodes: time, processes, machines, the network and the store.

pub(crate) mod disk;
pub(crate) mod machine;
pub(crate) mod network;
pub(crate) mod scheduler;
pub(crate) mod store;
pub(crate) mod system;

use std::ops::Range;
use std::time::Duration;

use strandline_env::{Clock, random};

pub(crate) const HOUR: Duration = Duration::from_hours(1);
pub(crate) const DAY: Duration = Duration::from_hours(24);

/// Returns a number from the seed's sequence.
pub(crate) fn draw(range: Range<u64>) -> u64 {
    range.start + random::<u64>() % (range.end - range.start)
}

pub(crate) fn chance(percent: u64) -> bool {
    draw(0..100) < percent
}

pub(crate) fn one_of<T: Copy>(choices: &[T]) -> T {
    choices[draw(0..choices.len() as u64) as usize]
}

/// Lets a random number of milliseconds pass.
pub(crate) async fn pause(ms: Range<u64>) {
    Clock::system().sleep(Duration::from_millis(draw(ms))).await;
}
