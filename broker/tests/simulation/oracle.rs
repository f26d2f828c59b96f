//! Says what the cluster has promised, and panics when a client sees something else.

pub(crate) mod audit;
pub(crate) mod complaints;
pub(crate) mod ledger;
pub(crate) mod progress;
pub(crate) mod table;
pub(crate) mod topics;
pub(crate) mod transactions;
