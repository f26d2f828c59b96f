//! The build of the crates' tests. It shares its dependencies with the release build, so a machine compiles
//! most of them once.
//!
//! Cargo shares only within one profile. So the tests use the profile `release`, in which our own crates get
//! the settings of a debug build.

use std::process::Command;

use crate::run::{Failure, cargo_command, root, target_dir};

const DEBUG_SETTINGS: &str = "opt-level = 0, codegen-units = 16, incremental = true, \
                              debug-assertions = true, overflow-checks = true";

/// Returns `cargo <subcommand>` for the whole workspace. A part of it could get other features.
pub(crate) fn command(subcommand: &str) -> Result<Command, Failure> {
    // The programs of this build must not replace those in `target/release`.
    let programs = target_dir().join("tests");
    let profile = programs.join("profile.toml");
    let mut settings = "[profile.release.package]\n".to_owned();
    for member in members()? {
        settings += &format!("{member} = {{ {DEBUG_SETTINGS} }}\n");
    }
    std::fs::create_dir_all(&programs)
        .and_then(|()| std::fs::write(&profile, settings))
        .map_err(|e| Failure(format!("write {}: {e}", profile.display())))?;

    let mut command = cargo_command(&[subcommand, "--workspace", "--locked", "--release"]);
    command.arg("--config").arg(profile);
    command.arg("--target-dir").arg(programs);
    command.env("CARGO_BUILD_BUILD_DIR", target_dir());
    Ok(command)
}

/// Returns the names of the workspace's packages.
fn members() -> Result<Vec<String>, Failure> {
    let output = cargo_command(&["metadata", "--no-deps", "--format-version", "1"])
        .current_dir(root())
        .stderr(std::process::Stdio::inherit())
        .output()
        .map_err(|e| Failure(format!("cargo cannot be started: {e}")))?;
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout)
        .map_err(|e| Failure(format!("cargo metadata: {e}")))?;
    let packages = metadata["packages"].as_array().into_iter().flatten();
    Ok(packages
        .filter_map(|package| package["name"].as_str().map(str::to_owned))
        .collect())
}
