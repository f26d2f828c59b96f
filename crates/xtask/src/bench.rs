//! Benchmarks of a release build.

use std::process::Command;

use crate::run::{Failure, Profile, program, root};

/// Builds the binaries and runs the harness in `tests/bench`.
pub(crate) fn run(profile: Profile, arguments: &[String]) -> Result<(), Failure> {
    profile.build_with_tools()?;
    program(
        Command::new("bash")
            .arg(root().join("tests/bench/run.sh"))
            .args(arguments)
            .env("STRANDLINE_BIN", profile.binary("strandline")),
    )
}
