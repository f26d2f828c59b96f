//! The options of `strandline rebuild`.

use clap::Args;

#[derive(Debug, Default, Args)]
pub(crate) struct RebuildOptions {
    /// URL of the bucket, such as s3://bucket/prefix or file:///srv/bucket
    #[arg(long, value_name = "URL")]
    pub(crate) from: String,
    /// Creates a cluster with a new id, which reads the original's objects and writes its own.
    /// The original may keep running.
    #[arg(long)]
    pub(super) as_copy: bool,
    /// The cluster to rebuild, if the bucket holds several.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub(crate) cluster: Option<String>,
    /// The ids of the brokers that will hold the replicas. The default is the old brokers, or this
    /// node if it runs alone.
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    pub(super) brokers: Vec<i32>,
    /// Starts from this cut instead of the newest one. 'strandline cut --list' shows the kept cuts.
    #[arg(long, value_name = "NUMBER")]
    pub(super) cut: Option<u64>,
    /// Continues although objects or chains are damaged or missing.
    #[arg(long)]
    pub(super) accept_loss: bool,
    /// Continues although the cluster has ACLs and this node has no authorizer.
    #[arg(long)]
    pub(super) ignore_acls: bool,
}
