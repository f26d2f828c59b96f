//! Runs a local cluster of three brokers and an S3 server for experiments.

use std::os::unix::process::CommandExt as _;

use crate::run::{Failure, cargo, install_tools, python_tool, root, step, target_dir};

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
    step("install the S3 server", || install_tools(&["--python"]))?;
    let error = python_tool("python")
        .arg(root().join("tests/cluster.py"))
        .args(arguments)
        .env("STRANDLINE_BIN", binary)
        .exec();
    Err(Failure(format!("start tests/cluster.py: {error}")))
}
