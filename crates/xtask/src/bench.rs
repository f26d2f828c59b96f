//! Benchmarks of a release build.

use std::process::Command;

use crate::profile::Profile;
use crate::run::{Failure, program, root};

/// Measures the release build. For `--perf`, it has line tables.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let profile = if arguments.iter().any(|each| each.starts_with("--perf")) {
        Profile::Profiling
    } else {
        Profile::Release
    };
    measure(profile, arguments)
}

/// Builds the binaries and runs the harness in `tests/bench`.
pub(crate) fn measure(profile: Profile, arguments: &[String]) -> Result<(), Failure> {
    profile.build_with_tools()?;
    program(
        Command::new("bash")
            .arg(root().join("tests/bench/run.sh"))
            .args(arguments)
            .env("STRANDLINE_BIN", profile.binary("strandline")),
    )
}
