//! Decides whether a broker serves the console, and which Kafka user a request belongs to.

pub(crate) mod logins;
pub(crate) mod origin;
pub(crate) mod policy;
