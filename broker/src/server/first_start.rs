//! Keeps a new broker from starting with a store that can never work. Rules: S-47.
//!
//! The check runs before the node writes any metadata, so the next attempt is a first start too. A
//! node that has metadata treats the same failures as an outage, and serves its local records.

use std::time::Duration;

use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, Diagnosis, bucket_options};
use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_metadata::has_no_metadata;

use crate::server::error::ServerError;

/// A silent store counts as down after this time.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// The time in which a new pod's name resolution and identity must begin to work.
const GRACE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(500);

/// Returns `true` if this is the node's first start, and its remote store responds.
pub(super) async fn check_store(config: &BrokerConfig, clock: &Clock) -> Result<bool, ServerError> {
    let url = config.store_url.clone();
    let is_remote = config.settings.remote_log_storage_system_enable && !url.starts_with("file:");
    if !is_remote || !has_no_metadata(&config.metadata_log_dir) {
        return Ok(false);
    }
    let mut options = bucket_options(config, clock);
    options.retry.list.attempts = 1;
    options.retry.list.request_timeout = REQUEST_TIMEOUT;
    let bucket = Bucket::open(&url, options, &mut Registry::default()).map_err(|source| {
        ServerError::OpenBucket {
            url: url.clone(),
            source,
        }
    })?;
    if let Some(why) = bucket.objection().map(str::to_owned) {
        return Err(ServerError::HopelessStore { url, why });
    }
    let began = clock.instant();
    while let Err(error) = bucket.listing("probe").next_page().await {
        match error.misconfiguration() {
            Some(cause) if cause.may_pass() && clock.since(began) < GRACE => {
                clock.sleep(PAUSE).await
            }
            None if error.is_retriable() => return Ok(false),
            _ => {
                let why = Diagnosis::of(&error, bucket.kind()).to_string();
                return Err(ServerError::HopelessStore { url, why });
            }
        }
    }
    Ok(true)
}
