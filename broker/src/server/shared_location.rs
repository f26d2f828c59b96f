//! Keeps a node with another URL from using a copy of the bucket while other brokers write to the original. Rules: H-6.
//!
//! Two URLs can name one location. A new object that appears under both proves that. So does a new heartbeat
//! of the other brokers, unless a replication has carried it there.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, bucket_options};
use strandline_cut::CutStore;
use strandline_metadata::Image;
use strandline_types::{BrokerId, millis_or_zero};

use crate::server::error::ServerError;
use crate::server::split_brain::SplitBrainCheck;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A heartbeat follows the commit of its number within this time, and a fencing the end of a session.
const MARGIN: Duration = Duration::from_secs(10);
/// Two heartbeats fit into this time by default.
const USUAL_WAIT: Duration = Duration::from_secs(75);

/// Where the bucket was before the node's settings changed.
#[derive(Debug, Clone, Copy)]
pub(super) enum Former<'a> {
    Url(&'a str),
    /// The same URL in another account or at another endpoint, which the node can no longer open.
    Endpoint,
}

impl fmt::Display for Former<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Url(url) => url,
            Self::Endpoint => "this URL in the former account or at the former endpoint",
        })
    }
}

/// What the other brokers show about the node's location.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Others {
    UseIt,
    /// None is running, or none is known to write.
    AreIdle,
}

/// How a running broker counts that shows no writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Silence {
    /// It may write at any time.
    Refuse,
    /// It may wait in this check too, or its bucket is lost.
    Accept,
}

/// Fails if running brokers use the `former` location, and that is another location than this node's.
pub(super) async fn check(
    node: &SplitBrainCheck<'_>,
    cut_store: &CutStore,
    former: Former<'_>,
    silence: Silence,
) -> Result<Others, ServerError> {
    let url = &node.config.store_url;
    if !has_others(node, &node.metadata.image()) {
        return Ok(Others::AreIdle);
    }
    tracing::info!(%url, known = %former, "strandline.store.url or the store's endpoint may have changed: checking that the other brokers use no other location");
    let clock = node.tier.bucket().clock();
    let is_same = match former {
        Former::Url(known) => clock
            .timeout(MARGIN, is_same_location(node, known))
            .await
            .ok()
            .flatten(),
        Former::Endpoint => None,
    };
    let first = node.metadata.image().cuts().heartbeat;
    // The brokers of a stopped cluster stay registered for a session.
    let fencing = millis_or_zero(node.config.settings.broker_session_timeout_ms) + MARGIN;
    let max_wait = match (is_same, silence) {
        (Some(true), _) => return Ok(Others::UseIt),
        (None, _) if first == 0 => return Ok(Others::AreIdle),
        (Some(false), Silence::Refuse) => fencing,
        _ => USUAL_WAIT.max(millis_or_zero(node.config.heartbeat_timeout_ms()) + MARGIN),
    };
    let started = clock.instant();
    let mut numbered_at = None;
    loop {
        let image = node.metadata.image();
        let heartbeat = cut_store.heartbeat().await?;
        let writer = heartbeat.and_then(|(beat, _)| beat?.writer);
        let has_cluster_moved = matches!(former, Former::Url(_))
            && image.bucket().is_some_and(|bucket| bucket.url == *url);
        if has_cluster_moved
            || is_same.is_none() && writer.is_some_and(|writer| writer.number > first)
        {
            return Ok(Others::UseIt);
        }
        let is_over = clock.since(started) > max_wait;
        if !has_others(node, &image) || is_over && silence == Silence::Accept {
            return Ok(Others::AreIdle);
        }
        if image.cuts().heartbeat > first {
            numbered_at.get_or_insert(clock.instant());
        }
        if is_over || numbered_at.is_some_and(|at| clock.since(at) > MARGIN) {
            return Err(ServerError::BucketInUse {
                url: url.clone(),
                known: former.to_string(),
            });
        }
        clock.sleep(POLL_INTERVAL).await;
    }
}

fn has_others(node: &SplitBrainCheck<'_>, image: &Image) -> bool {
    let own = BrokerId(node.config.settings.node_id);
    let mut brokers = image.cluster().unfenced_brokers();
    brokers.any(|broker| broker.id != own)
}

/// Returns `None` if this node cannot read the cluster's bucket at `known`. Writes only to its own location.
async fn is_same_location(node: &SplitBrainCheck<'_>, known: &str) -> Option<bool> {
    let own = node.tier.bucket();
    // The node has no settings for another kind of store.
    if known.split(':').next() != node.config.store_url.split(':').next() {
        return None;
    }
    let options = bucket_options(node.config, own.clock());
    let other = Bucket::open_existing(known, options, &mut Registry::default()).ok()?;
    other.head(&node.tier.identity_key()).await.ok()?;
    let key = format!("probe/url-{}", strandline_env::random_uuid());
    own.put(&key, Bytes::new()).await.ok()?;
    let found = other.head(&key).await;
    // A later start deletes an old probe.
    let _ = own.delete_many(&[key]).await;
    match found {
        Ok(_) => Some(true),
        Err(error) => error.is_not_found().then_some(false),
    }
}
