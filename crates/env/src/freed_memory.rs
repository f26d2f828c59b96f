//! Returns freed memory to the operating system when the process becomes idle, or nears its limit.
//!
//! An allocator keeps freed memory for reuse and releases it only while it is being called. The
//! broker's allocator checks once every ten thousand slow-path allocations. An idle broker stops
//! allocating, so without this module it would keep 100 MiB even after its topics were deleted.

use std::sync::OnceLock;

use parking_lot::Mutex;

use crate::{huge_pages, simulation};

/// The process counts as idle if it transfers fewer than this many bytes between two checks.
/// At such a low rate, getting the memory back from the operating system is cheap.
const IDLE_THRESHOLD_BYTES: u64 = 1 << 20;

static GIVE_BACK: OnceLock<fn()> = OnceLock::new();
static IDLE_CHECK: Mutex<IdleCheck> = Mutex::new(IdleCheck::new());

/// Sets the function that makes the allocator release memory. Without it, [`give_back`] does
/// nothing.
pub fn give_back_with(how: fn()) {
    // Ignore a second call, because the process has only one allocator.
    let _ = GIVE_BACK.set(how);
}

/// Returns `true` if it is time to call [`give_back`]. Call this every few seconds.
pub fn is_due() -> bool {
    IDLE_CHECK.lock().is_due(huge_pages::moved_bytes())
}

/// Records that much memory was freed without any traffic, so that [`is_due`] reports it.
pub(crate) fn note_freed() {
    IDLE_CHECK.lock().had_traffic = true;
}

/// Releases freed memory if more than `bytes` are resident. Returns the resident bytes before that, or 0
/// if they are unknown, as in a simulation.
pub fn give_back_above(bytes: u64) -> u64 {
    if simulation::is_active() {
        return 0;
    }
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    let resident = kib.unwrap_or(0) << 10;
    if resident > bytes {
        give_back();
    }
    resident
}

/// Releases freed memory. This can take milliseconds.
pub fn give_back() {
    if let Some(give_back) = GIVE_BACK.get() {
        give_back();
    }
}

#[derive(Debug)]
struct IdleCheck {
    moved: u64,
    /// Whether the previous check saw any traffic.
    had_traffic: bool,
}

impl IdleCheck {
    const fn new() -> Self {
        Self {
            moved: 0,
            had_traffic: false,
        }
    }

    /// Returns `true` if there was light traffic since the last check, or if this is the first
    /// check without traffic. The second case is needed because a request, such as a topic
    /// deletion, may free memory after its response was sent.
    fn is_due(&mut self, moved: u64) -> bool {
        let since = moved.wrapping_sub(self.moved);
        self.moved = moved;
        let had_traffic = std::mem::replace(&mut self.had_traffic, since > 0);
        since < IDLE_THRESHOLD_BYTES && (since > 0 || had_traffic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_released_only_when_idle() {
        let mut check = IdleCheck::new();
        let mut moved = 0;
        let mut after = |more| {
            moved += more;
            check.is_due(moved)
        };
        assert_eq!([0, 0].map(&mut after), [false; 2], "nothing was done yet");
        assert_eq!([IDLE_THRESHOLD_BYTES, 3 << 30].map(&mut after), [false; 2]);
        assert_eq!([IDLE_THRESHOLD_BYTES - 1, 1, 0].map(&mut after), [true; 3]);
        assert_eq!(
            [0, 0].map(&mut after),
            [false; 2],
            "no traffic since the last release"
        );
        assert_eq!(
            [IDLE_THRESHOLD_BYTES, 0, 0].map(&mut after),
            [false, true, false]
        );
    }
}
