//! The operator's input: settings, access rules and directories.

pub(crate) mod directory;
mod rules;
pub(crate) mod settings;
