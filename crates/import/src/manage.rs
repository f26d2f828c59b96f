//! The work that one broker does for the whole import, in rounds and for commands.
//!
//! **Crash safety**: each round starts from the metadata and the source, so any broker can take over.

mod access_notes;
mod acls;
mod denials;
mod follow;
mod forecast;
mod groups;
mod hidden_groups;
mod inventory;
mod last_acls;
mod left_acls;
pub(crate) mod manager;
mod progress;
mod promote;
mod purges;
mod restart;
mod review;
mod round;
mod selection;
mod settings;
mod start;
mod survey;
mod trimmed;
mod void_denials;
