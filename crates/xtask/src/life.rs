//! The life test: random histories of a release build. See `tests/life.md`.

use crate::profile::Profile;
use crate::run::{Failure, install_tools, program, python_tool, step};

/// Builds the broker unless `STRANDLINE_BIN` names one, and runs `tests/stories/life`.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    install_tools(&["--life"])?;
    let mut life = python_tool("python");
    life.env("PYTHONPATH", "tests/lib:tests/stories");
    let wants_help = arguments
        .iter()
        .any(|argument| argument == "--help" || argument == "-h");
    if std::env::var_os("STRANDLINE_BIN").is_none() && !wants_help {
        step("optimised build", || Profile::Release.build())?;
        life.env("STRANDLINE_BIN", Profile::Release.binary("strandline"));
    }
    program(life.args(["-m", "life"]).args(arguments))
}
