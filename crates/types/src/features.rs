//! The name of the feature that the nodes and the commands both read.

/// The feature that says which record types the controller may write. A node that is too old for
/// the finalized level cannot read the metadata.
pub const METADATA_VERSION: &str = "strandline.metadata.version";
