//! Runs three real nodes on one thread, with clients, faults and an oracle. A seed decides everything.
//!
//! `tests/simulation.md` says how to use it. Each history has its own process, because libraries count in
//! statics.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "a failure must fail the test"
)]

mod clients;
mod cluster;
mod faults;
mod history;
mod mix;
mod oracle;
mod trace;
mod world;

use std::fs::{self, File};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use strandline_simulation::from_environment;
use tracing::Level;

/// The process of a history gets its seed, its trace and the directory of its machines in these variables.
const SEED: &str = "SIMULATED_SEED";
const TRACE: &str = "SIMULATED_TRACE";
const FILES: &str = "SIMULATED_FILES";
const LEVEL: &str = "STRANDLINE_TRACE";
const STACK_BYTES: usize = 64 << 20;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[test]
fn histories_keep_all_promises() {
    if let Ok(seed) = std::env::var(SEED) {
        return run_history(seed.parse().unwrap());
    }
    // The other test runs seed 0.
    for_each_seed(1..3, |seed| {
        let trace = trace_file(&format!("seed-{seed}"));
        let level = std::env::var(LEVEL).unwrap_or_else(|_| "info".to_owned());
        run_process(seed, &trace, &level)?;
        if std::env::var_os(LEVEL).is_none() {
            fs::remove_file(trace).unwrap();
        }
        Ok(())
    });
}

#[test]
fn a_seed_gives_the_same_trace_twice() {
    for_each_seed(0..1, |seed| {
        let traces = ["first", "second"].map(|run| trace_file(&format!("seed-{seed}-{run}")));
        for trace in &traces {
            run_process(seed, trace, "debug")?;
        }
        if fs::read(&traces[0]).unwrap() != fs::read(&traces[1]).unwrap() {
            return Err(format!("the traces differ: {traces:?}"));
        }
        traces.iter().try_for_each(fs::remove_file).unwrap();
        Ok(())
    });
}

/// Runs in the process that [`run_process`] has started.
fn run_history(seed: u64) {
    let variable = |name| std::env::var(name).unwrap();
    let run = move || {
        let files = PathBuf::from(variable(FILES));
        world::system::simulate(seed, &files);
        let level: Level = variable(LEVEL).parse().unwrap();
        trace::begin(File::create(variable(TRACE)).unwrap(), level);
        history::run(seed, &files);
        // The destructors of this thread would need a simulation.
        std::process::exit(0);
    };
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    thread.spawn(run).unwrap().join().unwrap();
}

/// Tries all seeds, one on each processor. `STRANDLINE_SEED` sets the first, and `STRANDLINE_SEEDS` their number.
fn for_each_seed(default: Range<u64>, check: impl Fn(u64) -> Result<(), String> + Sync) {
    let first = from_environment("STRANDLINE_SEED", default.start);
    let end = first + from_environment("STRANDLINE_SEEDS", default.end - default.start);
    let next = AtomicU64::new(first);
    let failed = Mutex::new(Vec::new());
    let processors = std::thread::available_parallelism().unwrap();
    strandline_env::in_parallel(processors.get(), || {
        while let seed = next.fetch_add(1, Ordering::Relaxed)
            && seed < end
        {
            if let Err(report) = check(seed) {
                eprintln!("FAILED: cargo xtask simulate --seed {seed}\n{report}\n");
                failed.lock().push(seed);
            }
        }
    });
    assert_eq!(failed.into_inner(), [0; 0], "these seeds have failed");
}

fn trace_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.log"))
}

fn run_process(seed: u64, trace: &Path, level: &str) -> Result<(), String> {
    // Logs and heartbeats have the path, so two runs need the same one.
    let name = format!("strandline-simulation-{seed}-{level}");
    let path = Path::new("/dev/shm").join(&name);
    // A killed run leaves its directory, but not its lock.
    if File::open(&path).is_ok_and(|left| left.try_lock().is_ok()) {
        fs::remove_dir_all(&path).unwrap();
    }
    let files = tempfile::Builder::new()
        .prefix(&name)
        .rand_bytes(0)
        .tempdir_in("/dev/shm")
        .map_err(|error| error.to_string())?;
    let lock = File::open(&path).unwrap();
    lock.lock().unwrap();
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "histories_keep_all_promises", "--no-capture"])
        .env(SEED, seed.to_string())
        .env(TRACE, trace)
        .env(FILES, files.path())
        .env(LEVEL, level)
        .output()
        .unwrap();
    let history = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(()),
        false => Err(format!("{history}the trace is in {}", trace.display())),
    }
}
