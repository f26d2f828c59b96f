//! Runs random sequences of operations (histories) on a broker and compares it with a simple model.
//!
//! Histories include all kinds of producers, transaction versions 1 and 2, fencing, timeouts,
//! restarts, kills, compaction, retention and tiering. After each step, every reader must see the
//! model's records, from any tier.
//!
//! The tests call the API handlers without sockets and control the clock. Set `PROPTEST_CASES` to
//! run more histories and `PROPTEST_RNG_SEED` to repeat a run. A failure prints its seed and
//! the shortest failing history found.
//!
//! Rules: P-50 … P-57, P-70, F-4, F-10, F-20, F-30 … F-34, O-2, O-5, O-9, T-3, T-11, T-33, T-50,
//! T-52, L-30, L-40 … L-47, S-1.

mod added_partitions;
mod backfills;
mod background_work;
mod busy_partitions;
mod check;
mod client;
mod clock_jumps;
mod complaints;
mod coverage;
mod deleted_topics;
mod ends;
mod expected;
mod expired_objects;
mod file_reads;
mod history;
mod idle_groups;
mod idle_partitions;
mod in_sync_replicas;
mod indexes;
mod invariants;
mod joined_uploads;
mod late_commits;
mod leadership;
mod long_requests;
mod maintenance;
mod missed_leaders;
mod month;
mod operators;
mod outages;
mod panics;
mod plan;
mod producer_ids;
mod producing;
mod requested_markers;
mod restored_backups;
mod share_state;
mod shutdown;
mod situations;
mod tiering_faults;
mod tiering_off;
mod tiering_situations;
mod world;

use std::fmt::Debug;

use parking_lot::Mutex;
use proptest::strategy::Strategy;
use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};

use coverage::Coverage;
use history::History;

/// Default number of histories per test.
const HISTORIES: u32 = 24;

fn block_on<T>(work: impl Future<Output = T>) -> T {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().build().unwrap().block_on(work)
}

/// Formats a failure and its history, with one line per step.
fn format_failure(failure: &TestError<(impl Debug, Vec<impl Debug>)>) -> String {
    let TestError::Fail(why, (setup, steps)) = failure else {
        return failure.to_string();
    };
    let steps = steps.iter().map(|step| format!("  {step:?}\n"));
    format!("{why}\n{setup:?}\n{}", steps.collect::<String>())
}

/// Calls `run` with the setup and the steps of each history of a seed.
fn run_histories<A: Debug, B: Debug>(
    default_seed: u64,
    histories: impl Strategy<Value = (A, Vec<B>)>,
    run: impl AsyncFn(A, Vec<B>),
) {
    let mut config = Config {
        failure_persistence: None,
        ..Config::default()
    };
    let is_given = |name: &str| std::env::var_os(name).is_some();
    if !is_given("PROPTEST_CASES") {
        config.cases = HISTORIES;
    }
    if !is_given("PROPTEST_MAX_SHRINK_ITERS") {
        config.max_shrink_iters = 400;
    }
    let seed = match config.rng_seed {
        RngSeed::Random => strandline_env::random(),
        RngSeed::Fixed(given) => given.wrapping_add(default_seed),
    };
    config.rng_seed = RngSeed::Fixed(seed);
    let ran = TestRunner::new(config).run(&histories, |(setup, steps)| {
        block_on(run(setup, steps));
        Ok(())
    });
    if let Err(failure) = ran {
        let seed = seed.wrapping_sub(default_seed);
        panic!("PROPTEST_RNG_SEED={seed} {}", format_failure(&failure));
    }
}

/// Runs the clients' histories for a seed and returns their coverage.
fn run_all(default_seed: u64) -> Coverage {
    let all = Mutex::new(Coverage::default());
    run_histories(default_seed, plan::history(), async |setup, steps| {
        let mut history = History::new(setup).await;
        for step in &steps {
            history.take(step).await;
        }
        history.finish().await;
        all.lock().add(&history.coverage);
    });
    all.into_inner()
}

#[test]
fn every_reader_agrees_with_the_model() {
    let coverage = run_all(1);
    coverage.check();
}

#[test]
fn every_reader_agrees_with_the_model_in_other_histories() {
    let coverage = run_all(1_000_000);
    coverage.check();
}
