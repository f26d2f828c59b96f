//! The result of a check.

/// A rule violation.
#[derive(Debug)]
pub(crate) struct Finding {
    /// The path relative to the workspace root, with a line number if known.
    pub(super) place: String,
    /// Description of the violation.
    pub(super) what: String,
}
