//! The optimised builds: the release, its variant for a profiler, and the build of the tests.

use std::path::PathBuf;
use std::process::Command;

use crate::run::{Failure, cargo_command, install_tools, program, root, step, target_dir};

/// An optimised build of the broker and the benchmarks.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Profile {
    Release,
    Profiling,
    /// The release build with the features of the crates' tests, and the flags of
    /// `test-compiler.sh`. CI runs all its tests on this one build.
    Tests,
}

impl Profile {
    /// Installs the tools for system tests and benchmarks, and builds the binaries.
    pub(crate) fn build_with_tools(self) -> Result<(), Failure> {
        step("install the test tools", || install_tools(&[]))?;
        step("optimised build", || self.build())
    }

    /// Builds the binaries.
    pub(crate) fn build(self) -> Result<(), Failure> {
        let mut build = self.cargo("build");
        if matches!(self, Self::Tests) {
            // Examples give the crates the features of the tests.
            build.args(["--bins", "--examples"]);
        }
        program(&mut build)
    }

    /// Returns `cargo <subcommand>` for all packages of this build. Fewer packages could select
    /// other features, and rebuild their shared dependencies.
    pub(crate) fn cargo(self, subcommand: &str) -> Command {
        let mut command = cargo_command(&[subcommand, "--locked", "--profile", self.name()]);
        command.arg("--target-dir").arg(self.target_dir());
        match self {
            Self::Release | Self::Profiling => {
                command.args(["-p", "strandline-broker", "-p", "strandline-bench"]);
            }
            Self::Tests => {
                let compiler = root().join("crates/xtask/test-compiler.sh");
                command.arg("--workspace");
                command.env("RUSTC_WORKSPACE_WRAPPER", compiler);
                // Most dependencies are the same as in the release, so the builds share them.
                command.env("CARGO_BUILD_BUILD_DIR", target_dir());
            }
        }
        command
    }

    /// Returns the path of a binary.
    pub(crate) fn binary(self, name: &str) -> PathBuf {
        self.target_dir().join(self.name()).join(name)
    }

    /// Returns the profile's name in the workspace's `Cargo.toml`.
    fn name(self) -> &'static str {
        match self {
            Self::Release | Self::Tests => "release",
            Self::Profiling => "profiling",
        }
    }

    fn target_dir(self) -> PathBuf {
        match self {
            Self::Release | Self::Profiling => target_dir(),
            // Its programs must not replace those of the release.
            Self::Tests => target_dir().join("tests"),
        }
    }
}
