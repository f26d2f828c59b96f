//! Enforces client quotas. Rules: W-9, P-85, F-3, F-46, F-63, D-10.
//!
//! [`Quotas`] holds the limits and the use of all clients. A connection has a [`QuotaSession`], which
//! gives each request a [`Meter`] if a quota applies. The meter charges the request, chooses its
//! throttle time, and mutes the connection. Without any quota, a request costs one atomic load.

mod accounts;
mod console;
pub(crate) mod hosts;
mod members;
mod meter;
mod remote;
mod session;

pub(crate) use accounts::Quotas;
pub(crate) use console::ConsoleQuotas;
pub(crate) use meter::Meter;
pub(crate) use session::QuotaSession;
