//! The commands that talk to a running cluster.
//!
//! A command stores a request in the cluster and then only watches, so interrupting it is safe.

mod client;
mod cut;
mod options;
mod replicas;
mod restore;
mod session;
mod status;
mod text;
mod undelete;

pub(crate) use client::AdminError;
pub(crate) use cut::cut;
pub(crate) use options::{
    BalanceOptions, CutOptions, DrainOptions, RestoreOptions, UndeleteOptions, UndrainOptions,
};
pub(crate) use replicas::{balance, drain, undrain};
pub(crate) use restore::restore;
pub(crate) use undelete::undelete;
