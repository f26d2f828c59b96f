//! Static checks: formatting, `tidy`, clippy, ruff, mypy, and those of the console's page.

use std::process::Command;

use crate::run::{Failure, cargo, install_tools, program, python_tool, root, step};
use crate::tidy;

/// Checks formatting and runs `tidy`. Takes a few seconds.
pub(crate) fn quick() -> Result<(), Failure> {
    step("formatting", || cargo(&["fmt", "--all", "--check"]))?;
    step("tidy", tidy::run)
}

/// Runs the quick checks and the linters. Warnings are errors.
pub(crate) fn run() -> Result<(), Failure> {
    quick()?;
    python()?;
    console()?;
    step("lints", || {
        let arguments = ["clippy", "--workspace", "--all-targets", "--locked"];
        cargo(&[&arguments[..], &["--", "-D", "warnings"]].concat())
    })
}

/// Checks the Python files, except those that `ruff.toml` exempts. Test files need no types.
pub(crate) fn python() -> Result<(), Failure> {
    install_tools(&["--python"])?;
    step("ruff", || {
        program(python_tool("ruff").arg("check"))?;
        program(python_tool("ruff").args(["format", "--check"]))
    })?;
    step("mypy", || {
        let mut list = python_tool("ruff");
        let listed = list
            .args(["check", "--show-files"])
            .current_dir(root())
            .output();
        let listed = listed.map_err(|e| Failure(format!("ruff cannot be started: {e}")))?;
        let files = String::from_utf8_lossy(&listed.stdout);
        let sources = files.lines().filter(|path| {
            let name = path.rsplit('/').next().unwrap_or(path);
            name.ends_with(".py") && !name.starts_with("test_")
        });
        program(python_tool("mypy").args(sources))
    })
}

/// Runs prettier, eslint and tsc, and checks that the committed build matches its sources.
pub(crate) fn console() -> Result<(), Failure> {
    install_tools(&["--console"])?;
    step("the console's page", || {
        program(Command::new("npm").args([
            "--prefix",
            "crates/console/web",
            "run",
            "--silent",
            "check",
        ]))
    })
}

/// Lints the program with the features of a release. The build of the tests has more, so code that
/// needs one of those fails only here.
pub(crate) fn release() -> Result<(), Failure> {
    step("clippy on the release", || {
        cargo(&["clippy", "--locked", "--release", "--", "-D", "warnings"])
    })
}
