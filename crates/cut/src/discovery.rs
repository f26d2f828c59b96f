//! Finds the partitions and the brokers' runs of a cluster in the bucket, without a cut.

use std::collections::BTreeSet;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_tiering::{LastRun, PartitionKeys};
use strandline_types::TopicId;

use crate::error::CutError;
use crate::store::{CutStore, PARALLEL_REQUESTS};

/// A broker's last run.
#[derive(Debug, Clone)]
pub struct BrokerRun {
    /// The object that records it.
    pub key: String,
    /// `None` if the object is damaged.
    pub run: Option<LastRun>,
    /// When the broker started or stopped, by the store's clock.
    pub modified_ms: i64,
}

/// What a cluster has in the bucket outside its cuts.
#[derive(Debug, Default)]
pub struct Discovered {
    /// The partitions that have a prefix.
    pub partitions: BTreeSet<(TopicId, i32)>,
    /// The last run of each broker.
    pub runs: Vec<BrokerRun>,
}

impl CutStore {
    /// Lists the bucket down to the partitions' prefixes. The number of requests does not depend on
    /// the number of segments.
    pub async fn discover(&self) -> Result<Discovered, CutError> {
        let hashes = self.bucket.list_children("").await?.prefixes.into_iter();
        let hashes = hashes.filter(|name| name.len() == 4);
        let own = hashes.map(|hash| format!("{hash}/{}", self.cluster_id));
        let (brokers, topics): (Vec<_>, Vec<_>) =
            (self.children(own.collect()).await?.into_iter()).partition(|prefix| is_broker(prefix));
        let prefixes = self.children(topics).await?;
        let partition = |prefix: &String| {
            let mut parts = prefix.split('/').skip(2);
            let id = parts.next()?.parse().ok()?;
            let index = parts.next()?.parse().ok()?;
            let keys = PartitionKeys::new(&self.cluster_id, id, index).ok()?;
            (keys.prefix() == prefix && index >= 0).then_some((id, index))
        };
        let keys = brokers.iter().map(|prefix| format!("{prefix}/last-run"));
        Ok(Discovered {
            partitions: prefixes.iter().filter_map(partition).collect(),
            runs: self.runs(keys.collect()).await?,
        })
    }

    /// Reads the `last-run` objects with these keys.
    pub async fn runs(&self, keys: Vec<String>) -> Result<Vec<BrokerRun>, CutError> {
        let mut runs = Vec::new();
        for key in keys {
            match self.bucket.get_with_info(&key).await {
                Ok((bytes, info)) => runs.push(BrokerRun {
                    key,
                    run: LastRun::decode(&bytes),
                    modified_ms: info.last_modified_ms,
                }),
                Err(error) if error.is_not_found() => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(runs)
    }

    async fn children(&self, prefixes: Vec<String>) -> Result<Vec<String>, CutError> {
        stream::iter(prefixes)
            .map(|prefix| async move { Ok(self.bucket.list_children(&prefix).await?.prefixes) })
            .buffer_unordered(4 * PARALLEL_REQUESTS)
            .try_concat()
            .await
    }
}

fn is_broker(prefix: &str) -> bool {
    let name = prefix.rsplit('/').next().unwrap_or_default();
    let id = name.strip_prefix("broker-");
    id.is_some_and(|id| id.parse::<i32>().is_ok())
}
