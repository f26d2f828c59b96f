//! Runs a local cluster of three brokers and an S3 server for experiments.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

use crate::run::{Failure, cargo, program, root, step, target_dir};

/// Builds the broker, installs the S3 server, and replaces this process with the cluster script so
/// that the script receives signals. Set `STRANDLINE_BIN` to use an existing binary.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let binary = match std::env::var_os("STRANDLINE_BIN") {
        Some(path) => path.into(),
        None => {
            let package = "strandline-broker";
            cargo(&["build", "--release", "--locked", "--package", package])?;
            target_dir().join("release/strandline")
        }
    };
    let tests = root().join("tests");
    step("install the S3 server", || {
        program(
            Command::new("bash")
                .arg(tests.join("install.sh"))
                .arg("--python"),
        )
    })?;
    let tools =
        std::env::var_os("STRANDLINE_TOOLS").map_or_else(|| root().join(".tools"), Into::into);
    let error = Command::new(tools.join("venv/bin/python"))
        .arg(tests.join("cluster.py"))
        .args(arguments)
        .env("STRANDLINE_BIN", binary)
        .env("STRANDLINE_TOOLS", tools)
        .exec();
    Err(Failure(format!("start tests/cluster.py: {error}")))
}
