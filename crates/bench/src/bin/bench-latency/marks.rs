//! Marks slow responses in the kernel trace, to help find their cause.

use std::fs::File;
use std::io::Write;

use strandline_bench::Outcome;

use crate::schedule::Nanos;

const TRACE_MARKER: &str = "/sys/kernel/tracing/trace_marker";

/// Writes markers to the kernel trace.
#[derive(Debug)]
pub(crate) struct Marks {
    file: File,
    over: Nanos,
}

impl Marks {
    /// Opens the trace marker file, or returns `None` if `over_ms` is 0. Fails if tracing is
    /// unavailable.
    pub(crate) fn open(over_ms: u64) -> Outcome<Option<Self>> {
        if over_ms == 0 {
            return Ok(None);
        }
        let file = File::options().write(true).open(TRACE_MARKER)?;
        let over = over_ms * 1_000_000;
        Ok(Some(Self { file, over }))
    }

    /// Writes a marker if the latency exceeds the threshold.
    pub(crate) fn on_response(&mut self, latency: Nanos) -> Outcome<()> {
        if latency > self.over {
            let mark = format!("late us={}\n", latency / 1000);
            self.file.write_all(mark.as_bytes())?;
        }
        Ok(())
    }
}
