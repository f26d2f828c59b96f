//! Shows the progress of a long command, and formats sizes and times.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use strandline_env::Clock;
pub(crate) use strandline_text::words::{count, time};

/// Interval between progress lines in a file or pipe.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
/// Interval between updates of the progress line on a terminal.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(500);

/// Whether the terminal's cursor is at the end of a progress line.
static IS_SHOWN: AtomicBool = AtomicBool::new(false);

/// Shows progress on standard error. Updates one line on a terminal, and otherwise prints a new
/// line every few seconds.
pub(crate) struct ProgressDisplay {
    is_terminal: bool,
}

impl ProgressDisplay {
    pub(crate) fn new() -> Self {
        Self {
            is_terminal: io::stderr().is_terminal(),
        }
    }

    /// Prints `line` at intervals and never returns. `line` gets the elapsed time.
    pub(crate) async fn show<T>(&self, line: impl Fn(Duration) -> String, clock: &Clock) -> T {
        let started = clock.instant();
        loop {
            let interval = if self.is_terminal {
                TERMINAL_INTERVAL
            } else {
                LINE_INTERVAL
            };
            clock.sleep(interval).await;
            let line = line(clock.since(started));
            // A failure to print must not stop the command.
            let _ = if self.is_terminal {
                IS_SHOWN.store(true, Ordering::Relaxed);
                write!(io::stderr(), "\r\x1b[K{line}")
            } else {
                writeln!(io::stderr(), "{line}")
            };
        }
    }

    pub(crate) fn end(&self) {
        erase_line();
    }
}

/// Makes room on the terminal for other output. The progress line returns at its next update.
pub(crate) fn erase_line() {
    if IS_SHOWN.swap(false, Ordering::Relaxed) {
        let _ = write!(io::stderr(), "\r\x1b[K");
    }
}

pub(crate) fn load(number: &AtomicU64) -> u64 {
    number.load(Ordering::Relaxed)
}

/// Formats a size in kB, MB or GB with one decimal place.
pub(crate) fn size(bytes: u64) -> String {
    let (unit, name) = match bytes {
        0..1_000_000 => (1_000, "kB"),
        1_000_000..1_000_000_000 => (1_000_000, "MB"),
        _ => (1_000_000_000, "GB"),
    };
    let tenths = bytes.saturating_mul(10) / unit;
    format!("{}.{} {name}", tenths / 10, tenths % 10)
}
