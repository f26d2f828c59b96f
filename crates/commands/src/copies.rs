//! The `strandline copies` command, which lists, marks and deletes the copies that drills leave in a bucket. Rules: H-6.

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::{Args, Subcommand};
use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, BucketError, OpenBucketError, bucket_options};
use strandline_config::BrokerConfig;
use strandline_cut::{CutError, CutStore, LivenessCheck};
use strandline_env::Clock;
use strandline_tiering::{
    CopyMark, OwnObjects, RECOVERY_PREFIX, TieringError, borrowers_of, cluster_ids,
};
use strandline_types::is_cluster_id;

use crate::exit::{Output, print_error};
use crate::liveness;
use crate::progress::{count, size};
use crate::settings::ServerArgs;
use crate::table::{table, time};

/// The arguments of `strandline copies`.
#[derive(Debug, Subcommand)]
pub enum CopiesCommand {
    /// Lists the clusters in a bucket, and shows which are copies.
    List(BucketArgs),
    /// Deletes the objects that a marked copy has written. Without --confirm, it only counts them.
    ///
    /// The command deletes no borrowed object. It refuses while the copy runs, or another cluster borrows
    /// from it. The deletion cannot be undone. If it is interrupted, run it again.
    Delete(DeleteArgs),
    /// Marks a cluster as a copy, for example one that release 0.5.0 has made. Deletes nothing.
    ///
    /// The command refuses if another cluster borrows from this one, or if it is the bucket's only original.
    Mark(ClusterArgs),
    /// Makes a copy count as an original, because it now serves as production. Deletes nothing.
    Unmark(ClusterArgs),
}

/// Names a bucket.
#[derive(Debug, Args)]
pub struct BucketArgs {
    /// URL of the bucket. The default is strandline.store.url.
    #[arg(long, value_name = "URL")]
    pub(crate) bucket: Option<String>,
    #[command(flatten)]
    pub(crate) settings: ServerArgs,
}

/// Names a cluster in a bucket.
#[derive(Debug, Args)]
pub struct ClusterArgs {
    /// The cluster's id.
    #[arg(allow_hyphen_values = true)]
    id: String,
    #[command(flatten)]
    location: BucketArgs,
}

/// The arguments of `strandline copies delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// Deletes the objects. Repeat the copy's id here.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    confirm: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl CopiesCommand {
    pub(crate) fn location_mut(&mut self) -> &mut BucketArgs {
        match self {
            Self::List(location) => location,
            Self::Delete(args) => &mut args.cluster.location,
            Self::Mark(args) | Self::Unmark(args) => &mut args.location,
        }
    }

    pub(crate) fn location(&self) -> &BucketArgs {
        match self {
            Self::List(location) => location,
            Self::Delete(DeleteArgs { cluster, .. })
            | Self::Mark(cluster)
            | Self::Unmark(cluster) => &cluster.location,
        }
    }
}

/// Why the command has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CopiesError {
    #[error("cannot start the runtime")]
    Runtime(#[from] std::io::Error),
    #[error(transparent)]
    Open(#[from] OpenBucketError),
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error(transparent)]
    CutStore(#[from] CutError),
    #[error("cannot tell which clusters borrow from this one, so nothing was changed")]
    Borrowers(#[source] TieringError),
    #[error("{0}: nothing was changed")]
    Refused(String),
}

/// Runs the command on the configured bucket.
pub(crate) fn run(config: &BrokerConfig, command: &CopiesCommand) -> Result<Output, CopiesError> {
    let text = tokio::runtime::Runtime::new()?.block_on(async {
        let options = bucket_options(config, &Clock::system());
        let bucket = Bucket::open_existing(&config.store_url, options, &mut Registry::default())?;
        let clusters = Clusters::read(bucket).await?;
        match command {
            CopiesCommand::List(_) => clusters.list().await,
            CopiesCommand::Delete(args) => {
                clusters
                    .delete(&args.cluster.id, args.confirm.as_deref())
                    .await
            }
            CopiesCommand::Mark(args) => clusters.mark(&args.id).await,
            CopiesCommand::Unmark(args) => clusters.unmark(&args.id).await,
        }
    })?;
    Ok(Output {
        text,
        has_problems: false,
    })
}

fn refuse<T>(why: String) -> Result<T, CopiesError> {
    Err(CopiesError::Refused(why))
}

/// The clusters in a bucket, each with its mark.
struct Clusters {
    bucket: Arc<Bucket>,
    marks: BTreeMap<String, CopyMark>,
}

impl Clusters {
    async fn read(bucket: Arc<Bucket>) -> Result<Self, CopiesError> {
        let mut marks = BTreeMap::new();
        let mut ids = cluster_ids(&bucket).await?;
        // The mark of an unfinished copy or deletion can be its only object.
        let cut_stores = bucket.list_children(RECOVERY_PREFIX).await?.prefixes;
        let names = cut_stores
            .iter()
            .filter_map(|prefix| prefix.rsplit('/').next());
        ids.extend(names.filter(|name| is_cluster_id(name)).map(str::to_owned));
        for id in ids {
            let mark = CopyMark::read(&bucket, &id).await?;
            // Some stores keep the empty directories of a deleted cluster.
            if mark.is_some()
                || !CutStore::new(Arc::clone(&bucket), &id)
                    .numbers()
                    .await?
                    .is_empty()
                || OwnObjects::list(&bucket, &id).await?.count() > 0
            {
                marks.insert(id, mark.unwrap_or(CopyMark::Unmarked));
            }
        }
        Ok(Self { bucket, marks })
    }

    fn cut_store(&self, id: &str) -> CutStore {
        CutStore::new(Arc::clone(&self.bucket), id)
    }

    fn mark_of(&self, id: &str) -> Result<&CopyMark, CopiesError> {
        let url = self.bucket.url();
        let unknown = || format!("{url} holds no cluster {id:?}; see 'strandline copies list'");
        self.marks
            .get(id)
            .ok_or_else(|| CopiesError::Refused(unknown()))
    }

    async fn list(&self) -> Result<String, CopiesError> {
        if self.marks.is_empty() {
            return Ok(format!("{} holds no cluster.", self.bucket.url()));
        }
        let mut rows = Vec::new();
        for (id, mark) in &self.marks {
            let role = match mark {
                CopyMark::Copy { source: Some(id) } => format!("copy of {id}"),
                CopyMark::Copy { source: None } => "copy".to_owned(),
                CopyMark::Deleting => "copy, partly deleted".to_owned(),
                CopyMark::Unmarked => "original".to_owned(),
            };
            let heartbeat = self.cut_store(id).heartbeat().await?;
            let heartbeat_ms = heartbeat.map(|(_, modified_ms)| modified_ms);
            rows.push([id.clone(), role, time(heartbeat_ms)]);
        }
        Ok(table(
            ["CLUSTER", "ROLE", "LAST HEARTBEAT"],
            rows.into_iter(),
        ))
    }

    async fn mark(&self, id: &str) -> Result<String, CopiesError> {
        if self.mark_of(id)?.is_copy() {
            return Ok(format!("Cluster {id} is already marked as a copy."));
        }
        self.refuse_if_borrowed(id).await?;
        let mut others = self.marks.iter().filter(|(other, _)| *other != id);
        if others.all(|(_, mark)| mark.is_copy()) {
            return refuse(format!("cluster {id} is the only original in the bucket"));
        }
        CopyMark::Copy { source: None }
            .write(&self.bucket, id)
            .await?;
        Ok(format!(
            "Cluster {id} is marked as a copy, and no longer rebuilds itself without strandline.cluster.id. 'strandline copies unmark' undoes this."
        ))
    }

    async fn unmark(&self, id: &str) -> Result<String, CopiesError> {
        match self.mark_of(id)? {
            CopyMark::Unmarked => Ok(format!("Cluster {id} is not marked as a copy.")),
            CopyMark::Deleting => refuse(format!(
                "cluster {id} is partly deleted, and only 'strandline copies delete' can continue"
            )),
            CopyMark::Copy { .. } => {
                CopyMark::Unmarked.write(&self.bucket, id).await?;
                Ok(format!(
                    "Cluster {id} counts as an original. While the bucket holds another one, set strandline.cluster.id={id} on its nodes, so that they know which to rebuild."
                ))
            }
        }
    }

    async fn delete(&self, id: &str, confirmation: Option<&str>) -> Result<String, CopiesError> {
        if confirmation.is_some_and(|repeated| repeated != id) {
            return refuse("--confirm must repeat the copy's id".to_owned());
        }
        let unmarked = || {
            format!(
                "cluster {id} is not marked as a copy. If an earlier release has made it as one, run 'strandline copies mark' first"
            )
        };
        if !self.mark_of(id)?.is_copy() {
            return refuse(unmarked());
        }
        let cut_store = self.cut_store(id);
        let check = LivenessCheck::take(&cut_store, &cut_store.discover().await?.runs).await?;
        if !liveness::has_stopped(&check).await? {
            return refuse(format!("copy {id} is still alive: stop all its brokers"));
        }
        // The wait can take a minute, in which an operator may unmark the copy, or copy it.
        let current = Self::read(Arc::clone(&self.bucket)).await?;
        current.refuse_if_borrowed(id).await?;
        let objects = OwnObjects::list(&self.bucket, id).await?;
        let amount = format!(
            "{} ({})",
            count(objects.count(), "object"),
            size(objects.bytes())
        );
        let tables = match objects.has_tables() {
            true => {
                " They include the files of its tables. Drop its Iceberg tables from their catalogue yourself."
            }
            false => "",
        };
        if confirmation.is_none() {
            return Ok(format!(
                "Copy {id} has {amount} of its own.{tables} Nothing was deleted. To delete them, add --confirm={id}. That cannot be undone."
            ));
        }
        if !CopyMark::is_on(&self.bucket, id).await? {
            return refuse(unmarked());
        }
        if !liveness::has_stopped(&check).await? {
            return refuse(format!("copy {id} has started again: stop all its brokers"));
        }
        objects.delete().await?;
        print_error("the deletion of a copy cannot be undone");
        Ok(format!("Deleted {amount} of copy {id}.{tables}"))
    }

    async fn refuse_if_borrowed(&self, id: &str) -> Result<(), CopiesError> {
        let all = self.marks.keys().cloned().collect();
        let borrowers = borrowers_of(&self.bucket, id, &all).await;
        let mut borrowers = borrowers.map_err(CopiesError::Borrowers)?;
        // A copy that has not run yet may still be writing its chains.
        for (other, mark) in &self.marks {
            if matches!(mark, CopyMark::Copy { source: Some(source) } if source == id)
                && self.cut_store(other).numbers().await?.is_empty()
            {
                borrowers.insert(other.clone());
            }
        }
        if borrowers.is_empty() {
            return Ok(());
        }
        let names = Vec::from_iter(borrowers).join(", ");
        refuse(format!("cluster {names} borrows objects from cluster {id}"))
    }
}
