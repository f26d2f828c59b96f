//! How a command ends: its output, its error messages and its exit code.

use std::io::Write;
use std::process::ExitCode;

use strandline_text::printable;

use crate::progress::erase_line;

/// Exit code for an invalid setting or argument.
pub const EXIT_USAGE: u8 = 2;
/// Exit code for a failure at startup or while running.
pub const EXIT_FAILURE: u8 = 1;
/// A longer error is cut, because it quotes the whole of a wrong file.
const MAX_ERROR_BYTES: usize = 1 << 20;

/// Prints the errors in the settings or arguments, and returns their exit code.
pub fn usage_error(lines: &[String]) -> ExitCode {
    for line in lines {
        print_error(line);
    }
    ExitCode::from(EXIT_USAGE)
}

/// Formats an error and its causes on one line.
pub fn format_error(error: &dyn std::error::Error) -> String {
    let mut line = error.to_string();
    let mut cause = error.source();
    while let Some(e) = cause {
        let text = e.to_string();
        if !line.ends_with(&text) {
            line = format!("{line}: {text}");
        }
        cause = e.source();
    }
    line
}

/// Prints a line to standard error, after the program's name.
pub fn print_error(line: &str) {
    let line = &line[..line.floor_char_boundary(MAX_ERROR_BYTES)];
    erase_line();
    // If standard error is closed, there is nowhere to report that.
    let _ = writeln!(std::io::stderr(), "strandline: {}", printable::lines(line));
}

/// The result of a command that has finished.
#[derive(Debug)]
pub(crate) struct Output {
    pub(crate) text: String,
    pub(crate) has_problems: bool,
}

/// Prints the result of a command and returns its exit code.
pub(crate) fn finish(result: Result<Output, impl std::error::Error>) -> ExitCode {
    let output = match result {
        Ok(output) => output,
        Err(error) => return fail(&error),
    };
    let printed = writeln!(std::io::stdout(), "{}", output.text);
    if printed.is_ok() && !output.has_problems {
        return ExitCode::SUCCESS;
    }
    ExitCode::from(EXIT_FAILURE)
}

/// Prints why a command has failed, and returns its exit code.
pub(crate) fn fail(error: &dyn std::error::Error) -> ExitCode {
    print_error(&format_error(error));
    ExitCode::from(EXIT_FAILURE)
}
