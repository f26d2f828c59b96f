//! The settings that keep deleted objects.

/// How a bucket protects objects from deletion.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Protection {
    /// The name of a setting that locks every new object.
    pub(crate) lock: Option<&'static str>,
    /// `None` without versioning.
    pub(crate) old_versions: Option<OldVersions>,
    /// 0 without soft delete.
    pub(crate) soft_delete_days: u64,
}

/// The effect of the lifecycle rules on noncurrent versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldVersions {
    Expire,
    Remain,
    Unknown,
}
