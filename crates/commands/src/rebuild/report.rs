//! What `strandline rebuild` prints: the plan, the progress and the result.

use std::fmt::Write as _;
use std::io::Write as _;

use parking_lot::Mutex;

/// The current step, and how far it is.
#[derive(Debug, Default)]
pub(super) struct Progress(Mutex<(&'static str, usize, usize)>);

impl Progress {
    pub(super) fn begin(&self, step: &'static str, total: usize) {
        *self.0.lock() = (step, 0, total);
    }

    pub(super) fn advance(&self) {
        self.0.lock().1 += 1;
    }

    pub(super) fn line(&self) -> String {
        match *self.0.lock() {
            (step, _, 0) => step.to_owned(),
            (step, done, total) => format!("{step}: {done} of {total}"),
        }
    }
}

/// Prints a part of the report.
pub(super) fn print(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}

/// Formats rows in aligned columns.
pub(super) fn table<const N: usize>(rows: &[[String; N]]) -> String {
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max();
    let widths: [usize; N] = std::array::from_fn(|column| width(column).unwrap_or(0));
    let mut text = String::new();
    for row in rows {
        for (cell, width) in row.iter().zip(widths) {
            let _ = write!(text, "{cell:width$}  ");
        }
        text.truncate(text.trim_end().len());
        text.push('\n');
    }
    text
}
