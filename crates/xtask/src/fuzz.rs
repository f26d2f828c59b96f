//! Builds and runs the fuzz targets, which cover the parsers of untrusted input.
//!
//! Each target is a libFuzzer program with coverage instrumentation. `cargo fuzz` can run the same
//! targets and also instruments their dependencies, but that tool must be installed separately.

use std::path::Path;
use std::process::{Child, Command};

use crate::run::{Failure, cargo_command, program, root, say, target_dir};

/// The binaries of the `fuzz` crate.
const TARGETS: [&str; 18] = [
    "batch",
    "controller_message",
    "fetched",
    "frame",
    "group",
    "index_run",
    "manifest",
    "parcel",
    "peer_server",
    "producer_object",
    "recovery_cut",
    "sasl",
    "schema",
    "sealed_list",
    "segment_object",
    "selector",
    "table",
    "user_text",
];

/// Runs all targets in parallel for `seconds`. Fails if a target finds a bug. The failing input is
/// saved in `fuzz/artifacts/<target>`.
pub(crate) fn run(seconds: u32) -> Result<(), Failure> {
    let compiler = root().join("fuzz/instrumented.sh");
    let mut build = cargo_command(&["build", "--locked", "--workspace"]);
    for target in TARGETS {
        build.args(["--bin", target]);
    }
    program(build.env("RUSTC_WORKSPACE_WRAPPER", compiler))?;
    let programs = target_dir().join("debug");
    let mut running = Vec::new();
    for target in TARGETS {
        say(&format!("-- fuzz {target} for {seconds} s\n"));
        running.push((target, start(target, &programs, seconds)?));
    }
    let mut failed = Vec::new();
    for (target, mut child) in running {
        let status = child.wait();
        if !status.is_ok_and(|status| status.success()) {
            failed.push(target);
        }
    }
    if failed.is_empty() {
        return Ok(());
    }
    Err(Failure(format!("fuzz targets failed: {failed:?}")))
}

fn start(target: &str, programs: &Path, seconds: u32) -> Result<Child, Failure> {
    let directory = root().join("fuzz");
    // The fuzzer saves interesting inputs here. It does not modify the seeds.
    let corpus = directory.join("corpus").join(target);
    let artifacts = directory.join("artifacts").join(target);
    for each in [&corpus, &artifacts] {
        std::fs::create_dir_all(each)
            .map_err(|e| Failure(format!("create {}: {e}", each.display())))?;
    }
    Command::new(programs.join(target))
        .arg(format!("-artifact_prefix={}/", artifacts.display()))
        .arg(format!("-max_total_time={seconds}"))
        .args(["-rss_limit_mb=4096", "-timeout=60", "-print_final_stats=1"])
        .arg(&corpus)
        .arg(directory.join("seeds").join(target))
        .spawn()
        .map_err(|e| Failure(format!("fuzz target {target} cannot be started: {e}")))
}
