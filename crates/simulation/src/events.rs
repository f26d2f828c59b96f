//! Simulated log operations and startup faults, which tests replay against the real code.

/// A record. Its offset is its index in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// The epoch of the leader that appended the record.
    pub epoch: i32,
    /// A value that is unique within a run.
    pub value: u64,
}

/// An operation on the log of one replica.
#[derive(Debug, Clone)]
pub enum DiskEvent {
    /// The replica appends a record.
    Append(Entry),
    /// The replica flushes its log and checkpoints this high watermark.
    Flush(usize),
    /// The replica drops the records from this offset on.
    Truncate(usize),
    /// The replica deletes its log and starts a new log after these tiered records.
    Recreate(Vec<Entry>),
    /// The broker stops without closing the log.
    Crash,
}

/// A temporary failure of a request that a broker sends during startup.
#[derive(Debug, Clone, Copy)]
pub enum StartFault {
    /// The controller does not respond to the registration.
    ControllerSilent,
    /// The controller loses its leadership during the registration.
    ControllerReplaced,
    /// The object store rejects a request because the broker's clock has jumped.
    ClockSkew,
}

impl StartFault {
    pub(crate) const ALL: [Self; 3] = [
        Self::ControllerSilent,
        Self::ControllerReplaced,
        Self::ClockSkew,
    ];
}
