//! Reads the files in a command's arguments, and says how the command has read a value.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use strandline_config::setting_text;
use strandline_env::text;
use strandline_text::printable;

use crate::admin::error::AdminError;
use crate::exit::print_error;
use crate::settings::{MAX_SETTINGS_BYTES, TOO_LARGE};

/// Reads a text file. `-` is standard input.
pub(super) fn read_text(path: &Path) -> Result<String, AdminError> {
    read_with(path, text::read)
}

/// Like [`read_text`], for a file with comments. Its parser must refuse U+FFFD in names and values.
pub(super) fn read_lossy_text(path: &Path) -> Result<String, AdminError> {
    read_with(path, text::read_lossy)
}

fn read_with(
    path: &Path,
    decode: fn(Box<dyn Read>) -> io::Result<String>,
) -> Result<String, AdminError> {
    let read = match path.as_os_str() == "-" {
        true => decode(Box::new(io::stdin())),
        false => File::open(path).and_then(|file| decode(Box::new(file))),
    };
    read.map_err(|error| AdminError::usage(format!("cannot read {}: {error}", path.display())))
}

/// Like [`read_text`], without the final line breaks.
pub(super) fn read_value(path: &Path) -> Result<String, AdminError> {
    let text = read_text(path)?;
    if text.len() > MAX_SETTINGS_BYTES {
        let path = path.display();
        return Err(AdminError::usage(format!("cannot use {path}: {TOO_LARGE}")));
    }
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

/// Prints a line that has users' text to standard error.
pub(super) fn note(line: &str) {
    print_error(&printable::text(line.as_bytes()));
}

/// Like [`note`], for any number of lines.
pub(super) fn note_all(lines: impl IntoIterator<Item = String>) {
    lines.into_iter().for_each(|line| note(&line));
}

/// Spells out each duration and size among these settings.
pub(super) fn note_units(settings: &[(String, String)]) {
    let readings = settings
        .iter()
        .filter_map(|(name, value)| setting_text::reading(name, value));
    readings.for_each(|reading| note(&reading));
}
