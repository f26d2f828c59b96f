//! Audits the dependencies with `cargo-deny`. The rules are in `deny.toml`.

use std::path::PathBuf;
use std::process::Command;

use crate::run::{Failure, program, tools_dir};

/// Runs all checks. The check for known vulnerabilities downloads its database.
pub(crate) fn run() -> Result<(), Failure> {
    check(&["all"])
}

/// Runs the checks that need no download: licenses, banned crates and sources.
pub(crate) fn offline() -> Result<(), Failure> {
    check(&["licenses", "bans", "sources"])
}

fn check(names: &[&str]) -> Result<(), Failure> {
    program(
        Command::new(cargo_deny())
            .args(["--locked", "check"])
            .args(names),
    )
}

/// Returns the program that `tests/install.sh` has installed, or else the one on the `PATH`.
fn cargo_deny() -> PathBuf {
    let installed = tools_dir().join("deny/bin/cargo-deny");
    if installed.exists() {
        installed
    } else {
        "cargo-deny".into()
    }
}
