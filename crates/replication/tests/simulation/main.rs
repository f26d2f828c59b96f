//! Controller, leader and followers of one partition together, with everything that can go wrong between them: messages are
//! lost, late and repeated, processes pause and are killed, machines lose their power, disks are replaced.
//!
//! Each seed is one history and always the same. CI runs a thousand; `STRANDLINE_SEEDS=100000` runs more, and
//! `STRANDLINE_SEED=7` one alone.
#![allow(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a test may panic, and says why"
)]

mod broker;
mod bucket;
mod checker;
mod controller;
mod random;
mod world;

use world::World;

fn from_environment(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Names the seed of a history that fails.
struct Seed(u64);

impl Drop for Seed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("STRANDLINE_SEED={} repeats this history", self.0);
        }
    }
}

#[test]
fn no_committed_record_is_lost() {
    let seeds = match from_environment("STRANDLINE_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..from_environment("STRANDLINE_SEEDS").unwrap_or(1000),
    };
    let mut committed = 0;
    for seed in seeds.clone() {
        let _seed = Seed(seed);
        let mut world = World::new(seed);
        for _ in 0..1500 {
            world.step();
        }
        world.heal();
        committed += world.committed();
    }
    // Faults must not keep the partition from its work.
    let histories = usize::try_from(seeds.end - seeds.start).unwrap();
    assert!(
        committed > 20 * histories,
        "{committed} records in {histories} histories"
    );
}
