//! The commands that show and change topics, groups, settings, ACLs and users.

pub(super) mod acls;
mod advice;
pub(super) mod cluster;
pub(super) mod configs;
pub(super) mod groups;
pub(super) mod listing;
mod repair_table;
pub(super) mod topics;
mod upload;
pub(super) mod users;
