//! Which cluster a command uses, and with which login: flags, clients' files and profiles.

pub(super) mod choice;
pub(super) mod profile;
pub(crate) mod source;
pub(crate) mod store;
