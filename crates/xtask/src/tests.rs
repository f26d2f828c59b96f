//! Runs the crates' tests, then the system tests with real clients.

use std::process::Command;

use crate::checks;
use crate::run::{Failure, Profile, cargo_command, program, root, step};

/// Whether the tests of the crates are also linted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lints {
    Yes,
    No,
}

/// Runs everything. `arguments` go to the runner of the whole-system tests.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    run_crate_tests(Lints::No)?;
    run_system_tests(Profile::Release, arguments)
}

/// Runs the tests of the crates.
pub(crate) fn run_crate_tests(lints: Lints) -> Result<(), Failure> {
    step("tests of the crates", || {
        // The fuzz targets have no tests. Excluding them avoids building libFuzzer.
        let arguments = [
            "test",
            "--workspace",
            "--exclude",
            "strandline-fuzz",
            "--locked",
        ];
        let mut tests = cargo_command(&arguments);
        if lints == Lints::Yes {
            checks::linted(&mut tests);
        }
        program(tests.env("PROPTEST_RNG_SEED", proptest_seed()))
    })
}

/// Runs the suites with real clients against an optimised build.
pub(crate) fn run_system_tests(profile: Profile, arguments: &[String]) -> Result<(), Failure> {
    profile.build_with_tools()?;
    let mut suites = Command::new("python3");
    suites
        .arg(root().join("tests/run.py"))
        .args(arguments)
        .env("STRANDLINE_BIN", profile.binary("strandline"));
    if arguments.is_empty() {
        suites.arg("--also-cluster");
    }
    step("whole-system tests", || program(&mut suites))
}

/// Returns the seed for property tests. It is fixed by default, so runs are reproducible and a
/// failure points to the change under test. Plain `cargo test` picks a new seed each time.
fn proptest_seed() -> String {
    std::env::var("PROPTEST_RNG_SEED").unwrap_or_else(|_| "0".to_owned())
}
