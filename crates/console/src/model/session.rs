//! The types for signing in.

use serde::{Deserialize, Serialize};

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Session {
    /// Such as `User:alice`. Null until the client has signed in.
    pub(crate) principal: Option<String>,
    /// The ways to sign in. Empty if the cluster has no logins.
    pub(crate) methods: Vec<LoginMethod>,
    /// Whether this broker refuses all changes.
    pub(crate) is_read_only: bool,
    /// Null until the client has signed in.
    pub(crate) cluster: Option<Identity>,
}

#[derive(Serialize, Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum LoginMethod {
    Password,
    Token,
    Certificate,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Identity {
    pub(crate) id: String,
    /// The broker that responded.
    pub(crate) broker: i32,
    pub(crate) version: &'static str,
    /// Whether the principal may read `/health`, `/users` and `/acls`.
    pub(crate) may_describe: bool,
    pub(crate) may_describe_quotas: bool,
    pub(crate) may_create_topics: bool,
    pub(crate) default_partitions: i32,
    pub(crate) default_replication_factor: i16,
}

/// A Kafka user with a password, or an OAuth token.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Credentials {
    pub(crate) username: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) token: Option<String>,
}
