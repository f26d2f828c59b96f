//! The contents of the files in the operator's folder, without I/O.

pub(super) mod clients;
pub(super) mod environment;
pub(super) mod highest_id;
pub(super) mod layout;
pub(super) mod new_settings;
pub(super) mod node_settings;
pub(super) mod policy;
pub(super) mod prometheus;
pub(super) mod secrets;
