//! Runs a command in the background.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Command};

use crate::run::{Failure, root, say, step, target_dir};

/// A background command. Its output is collected in a file and printed by `finish`.
#[derive(Debug)]
pub(crate) struct Background {
    name: &'static str,
    child: Child,
    output: PathBuf,
}

impl Background {
    /// Starts a command in the workspace root.
    pub(crate) fn start(name: &'static str, command: &mut Command) -> Result<Self, Failure> {
        let fault = |e: std::io::Error| Failure(format!("{name} cannot be started: {e}"));
        let directory = target_dir();
        std::fs::create_dir_all(&directory).map_err(fault)?;
        let output = directory.join(format!("{}.log", name.replace(' ', "-")));
        let file = File::create(&output).map_err(fault)?;
        command
            .stdout(file.try_clone().map_err(fault)?)
            .stderr(file);
        say(&format!("== {name}: started in the background\n"));
        let child = command.current_dir(root()).spawn().map_err(fault)?;
        Ok(Self {
            name,
            child,
            output,
        })
    }

    /// Waits for the command to exit and prints its output.
    pub(crate) fn finish(mut self) -> Result<(), Failure> {
        step(self.name, || {
            let status = self.child.wait();
            say(&String::from_utf8_lossy(
                &std::fs::read(&self.output).unwrap_or_default(),
            ));
            match status {
                Ok(status) if status.success() => Ok(()),
                Ok(status) => Err(Failure(format!("{} failed: {status}", self.name))),
                Err(e) => Err(Failure(format!("{}: {e}", self.name))),
            }
        })
    }
}

impl Drop for Background {
    /// Stops the command if another step fails first.
    fn drop(&mut self) {
        let _ = self.child.kill();
    }
}
