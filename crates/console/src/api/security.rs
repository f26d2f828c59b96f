//! Users, ACLs and quotas. Kafka's handlers check the permissions, and audit the changes.

pub(super) mod acls;
pub(super) mod quotas;
pub(super) mod users;
