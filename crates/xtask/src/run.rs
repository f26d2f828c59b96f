//! Runs external programs for xtask and reports progress.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

/// The error message of a failed command.
#[derive(Debug)]
pub(crate) struct Failure(pub(crate) String);

/// Returns the workspace root.
pub(crate) fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).unwrap_or(here).to_path_buf()
}

/// Prints to standard error. Ignores write errors, such as a closed pipe.
pub(crate) fn say(text: &str) {
    let _ = std::io::stderr().write_all(text.as_bytes());
}

/// Runs a step and prints its result and duration.
pub(crate) fn step(name: &str, part: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
    say(&format!("== {name}\n"));
    let started = Instant::now();
    let result = part();
    let verdict = if result.is_ok() { "ok" } else { "FAILED" };
    say(&format!(
        "== {name}: {verdict} in {:.0} s\n",
        started.elapsed().as_secs_f64()
    ));
    result
}

/// Runs a program in the workspace root, with inherited output streams.
pub(crate) fn program(command: &mut Command) -> Result<(), Failure> {
    let shown = format!("{command:?}");
    let status = command
        .current_dir(root())
        .status()
        .map_err(|e| Failure(format!("{shown} cannot be started: {e}")))?;
    if status.success() {
        Ok(())
    } else {
        Err(Failure(format!("{shown} failed: {status}")))
    }
}

/// Runs cargo in the workspace root.
pub(crate) fn cargo(arguments: &[&str]) -> Result<(), Failure> {
    program(&mut cargo_command(arguments))
}

/// Creates a cargo command to pass to [`program`].
pub(crate) fn cargo_command(arguments: &[&str]) -> Command {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(arguments);
    // `cargo run` describes this package in the environment. ring's build script watches these variables, so
    // a build with them and one without would each compile most crates again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command
}

/// Returns cargo's target directory.
pub(crate) fn target_dir() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}

/// Returns the directory into which `tests/install.sh` installs.
pub(crate) fn tools_dir() -> PathBuf {
    std::env::var_os("STRANDLINE_TOOLS").map_or_else(|| root().join(".tools"), PathBuf::from)
}

/// Creates a command for a program of the tests' Python environment.
pub(crate) fn python_tool(name: &str) -> Command {
    Command::new(tools_dir().join("venv/bin").join(name))
}

/// Installs the clients and stores of the system tests. The script first says what it will install.
pub(crate) fn install_tools(arguments: &[&str]) -> Result<(), Failure> {
    program(Command::new("bash").arg("tests/install.sh").args(arguments))
}
