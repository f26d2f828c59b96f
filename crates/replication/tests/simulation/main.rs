//! Simulates the controller, leader and followers of one partition under random faults.
//!
//! Messages are lost, delayed and duplicated. Processes are paused and killed, machines lose power,
//! and disks are replaced.
//!
//! Each seed produces a deterministic run. CI runs 1,000 seeds. Set `STRANDLINE_SEEDS=100000` to
//! run more, or `STRANDLINE_SEED=7` to run a single seed.
#![allow(
    clippy::indexing_slicing,
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "tests may panic and print diagnostics"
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

/// Prints the seed if the run panics.
struct Seed(u64);

impl Drop for Seed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("set STRANDLINE_SEED={} to reproduce this failure", self.0);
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
    // The partition must make progress despite the faults.
    let histories = usize::try_from(seeds.end - seeds.start).unwrap();
    assert!(
        committed > 20 * histories,
        "only {committed} records were committed in {histories} runs"
    );
}
