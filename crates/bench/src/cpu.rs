//! Reads the CPU time of a benchmark process.

use crate::Outcome;

/// Returns the CPU time of this single-threaded process. Fails if `/proc/self/schedstat` is
/// unreadable.
pub fn cpu_seconds() -> Outcome<f64> {
    let text = std::fs::read_to_string("/proc/self/schedstat")?;
    let nanos: u64 = text
        .split_whitespace()
        .next()
        .ok_or("/proc/self/schedstat is empty")?
        .parse()?;
    Ok(nanos as f64 / 1e9)
}
