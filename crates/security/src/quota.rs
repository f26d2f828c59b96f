//! Rate limits for quotas. They take the time as a parameter, and their memory is bounded.

pub(crate) mod fair_shares;
pub(crate) mod fetch_turn;
pub(crate) mod ledger;
