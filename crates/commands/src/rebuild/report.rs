//! What `strandline rebuild` prints: the plan, the progress and the result.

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
