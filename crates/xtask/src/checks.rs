//! Static checks: formatting, `tidy` and clippy.

use std::process::Command;

use crate::run::{Failure, cargo, step};
use crate::tidy;

/// Checks formatting and runs `tidy`. Takes a few seconds.
pub(crate) fn quick() -> Result<(), Failure> {
    step("formatting", || cargo(&["fmt", "--all", "--check"]))?;
    step("tidy", tidy::run)
}

/// Runs the quick checks and clippy. Warnings are errors.
pub(crate) fn run() -> Result<(), Failure> {
    quick()?;
    step("lints", || {
        let arguments = ["clippy", "--workspace", "--all-targets", "--locked"];
        cargo(&[&arguments[..], &["--", "-D", "warnings"]].concat())
    })
}

/// Makes a cargo build also report the findings of `cargo clippy -- -D warnings`, which saves a
/// separate pass.
pub(crate) fn linted(build: &mut Command) -> &mut Command {
    build.env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");
    build.env("CLIPPY_ARGS", "-Dwarnings__CLIPPY_HACKERY__")
}
