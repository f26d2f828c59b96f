//! The APIs that describe the cluster to clients, and that manage its nodes and features.

pub(crate) mod add_raft_voter;
pub(crate) mod api_versions;
pub(crate) mod describe_cluster;
pub(crate) mod describe_quorum;
pub(crate) mod find_coordinator;
pub(crate) mod metadata;
pub(crate) mod remove_raft_voter;
pub(crate) mod unregister_broker;
pub(crate) mod unregister_controller;
pub(crate) mod update_features;
