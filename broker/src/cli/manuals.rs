//! Generates the man pages and shell completions in `deploy/manuals`, and checks that they are current.
//!
//! The files are in the repository, because a build for another architecture cannot run its binary.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::path::Path;

use clap::{Command, CommandFactory};
use clap_complete::Shell;
use clap_mangen::Man;

use super::Cli;

/// Writes the man pages of a command and its subcommands. Every footer names the program's version.
fn write_man_pages(command: &Command, folder: &Path) {
    let source = format!("strandline {}", env!("CARGO_PKG_VERSION"));
    let page = Man::new(command.clone()).source(source);
    page.generate_to(folder).unwrap();
    for subcommand in command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set())
    {
        write_man_pages(subcommand, folder);
    }
}

fn generate(folder: &Path) {
    let mut command = Cli::command().disable_help_subcommand(true);
    command.build();
    write_man_pages(&command, folder);
    for shell in [Shell::Bash, Shell::Fish, Shell::Zsh] {
        clap_complete::generate_to(shell, &mut Cli::command(), "strandline", folder).unwrap();
    }
}

fn contents(folder: &Path) -> BTreeMap<OsString, Vec<u8>> {
    let files = fs::read_dir(folder).unwrap().map(Result::unwrap);
    files
        .map(|file| (file.file_name(), fs::read(file.path()).unwrap()))
        .collect()
}

#[test]
fn manuals_match_the_command_line() {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/manuals");
    if std::env::var_os("STRANDLINE_WRITE_DOCS").is_some() {
        fs::remove_dir_all(&stored).unwrap();
        fs::create_dir(&stored).unwrap();
        generate(&stored);
    }
    let expected = tempfile::tempdir().unwrap();
    generate(expected.path());
    assert!(
        contents(&stored) == contents(expected.path()),
        "deploy/manuals is out of date: run this test with STRANDLINE_WRITE_DOCS=1"
    );
}
