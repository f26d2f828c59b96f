//! Explores the bucket protocol with the real code. See `docs/formats/bucket-protocol.md`.
//!
//! Several writers and readers share one partition. Each store request waits until the schedule
//! runs it or fails it. The checker inspects the bucket after every request.

mod actor;
mod checker;
mod schedule;
mod store;
mod world;

use actor::{Operation, Script};
use schedule::{Exhaustive, Random};
use strandline_simulation::{for_each_seed, from_environment};

/// Runs pairs of operations of a deposed leader and its successor.
#[test]
fn short_histories_keep_the_invariants_under_all_schedules() {
    let budget = from_environment("STRANDLINE_BUDGET", 2);
    let mut runs = 0;
    // The time grows with the square of the operations, so CI leaves two variants to the random test.
    let is_variant = |op: &Operation| matches!(op, Operation::ExpireByTime | Operation::Gap);
    let operations = Operation::ALL
        .into_iter()
        .filter(|op| budget > 2 || !is_variant(op));
    let runs_all_pairs = std::env::var_os("STRANDLINE_BUDGET").is_some();
    for (index, old) in operations.clone().enumerate() {
        // In CI, a stale upload meets every operation, and the others meet every fourth.
        let meets_all = runs_all_pairs || matches!(old, Operation::Upload);
        let step = if meets_all { 1 } else { 4 };
        for new in operations.clone().skip((index + 3) % step).step_by(step) {
            let scripts = [
                Script::new(1, vec![old]),
                Script::new(2, vec![new, Operation::Upload]),
            ];
            let mut schedule = Exhaustive::new(budget);
            loop {
                world::run(&scripts, 2, &mut schedule, "exhaustive search");
                runs += 1;
                if !schedule.advance() {
                    break;
                }
            }
        }
    }
    println!("{runs} schedules");
    assert!(runs > 1000, "only {runs} schedules ran");
}

#[test]
fn random_histories_keep_the_invariants() {
    let mut manifests = 0;
    let count = for_each_seed(1000, |seed| {
        let mut random = Random::new(seed);
        let mut epoch = 1;
        let scripts = [(); 3].map(|()| {
            // Actors with the same epoch are concurrent tasks of one broker.
            epoch += i32::from(random.below(3) > 0);
            let operations = (0..=random.below(6)).map(|_| random.operation());
            let mut script = Script::new(epoch, operations.collect());
            script.now_ms = [0, 1000, 1 << 40][random.below(3)];
            script
        });
        let name = format!("seed {seed}");
        manifests += world::run(&scripts, random.below(5), &mut random, &name);
    });
    assert!(
        manifests >= 4 * (count - 1),
        "only {manifests} commits succeeded"
    );
}
