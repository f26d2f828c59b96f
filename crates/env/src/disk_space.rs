//! The result of measuring a file system.

/// The space on a file system in bytes, as `df` shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSpace {
    /// It includes the part that only root may use.
    pub total: u64,
    /// What files occupy.
    pub used: u64,
    /// What an ordinary user can still write.
    pub available: u64,
}
