//! The `strandline verify` and `strandline tier` commands, which only read a bucket.

mod text;

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, OpenBucketError, bucket_options};
use strandline_config::BrokerConfig;
use strandline_cut::{CutStore, verify_chains, verify_cuts};
use strandline_env::Clock;
use strandline_tiering::{
    CutTopic, CutTopics, InspectError, RemoteTier, RemoteTierOptions, VerifyProgress, VerifyReport,
    describe_topic, verify_bucket,
};
use strandline_types::BrokerId;

use crate::exit::Output;
use crate::progress::ProgressDisplay;
use crate::settings::ServerArgs;

/// The arguments of `strandline verify`.
#[derive(Debug, Args)]
pub struct VerifyOptions {
    /// URL of the bucket, such as s3://bucket/prefix or file:///srv/data/bucket
    pub(crate) bucket: String,
    /// Prints the report as JSON.
    #[arg(long)]
    json: bool,
    /// Age at which an unreferenced object is an orphan. Use 0 only if all brokers are stopped.
    #[arg(long, value_name = "MINUTES", default_value_t = 60)]
    orphan_age_minutes: u32,
    #[command(flatten)]
    pub(crate) settings: ServerArgs,
}

/// The arguments of `strandline tier`.
#[derive(Debug, Args)]
pub struct TierOptions {
    /// URL of the bucket. The default is strandline.store.url.
    #[arg(long, value_name = "URL")]
    pub(crate) bucket: Option<String>,
    /// Name of the topic.
    topic: String,
    /// Shows each segment object.
    #[arg(long)]
    segments: bool,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    pub(crate) settings: ServerArgs,
}

/// Why a command has not finished.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InspectFailure {
    #[error("cannot start the runtime")]
    Runtime(#[from] std::io::Error),
    #[error(transparent)]
    Open(#[from] OpenBucketError),
    #[error("cannot inspect {url}")]
    Inspect { url: String, source: InspectError },
    #[error("cannot format the result")]
    Json(#[from] serde_json::Error),
}

/// Verifies the configured bucket, and shows the progress on standard error.
pub(crate) fn verify(
    config: &BrokerConfig,
    options: &VerifyOptions,
) -> Result<Output, InspectFailure> {
    let (report, elapsed) = with_bucket(config, async |bucket| {
        let clock = bucket.clock();
        let started = clock.instant();
        let orphan_before_ms = clock.now_ms() - i64::from(options.orphan_age_minutes) * 60_000;
        let progress = VerifyProgress::default();
        let display = ProgressDisplay::new();
        let report = tokio::select! {
            report = verify_all(bucket, orphan_before_ms, &progress) => report,
            never = display.show(|elapsed| text::progress(&progress, elapsed), clock) => never,
        };
        display.end();
        Ok((report?, clock.since(started)))
    })?;
    let text = if options.json {
        serde_json::to_string_pretty(&report)?
    } else {
        text::report(&report, elapsed)
    };
    let has_problems = report.findings.problems > 0;
    Ok(Output { text, has_problems })
}

async fn verify_all(
    bucket: &Arc<Bucket>,
    orphan_before_ms: i64,
    progress: &VerifyProgress,
) -> Result<VerifyReport, InspectError> {
    let mut report = verify_bucket(bucket, orphan_before_ms, progress).await?;
    verify_cuts(bucket, &mut report.findings).await;
    for cluster_id in CutStore::clusters(bucket).await.unwrap_or_default() {
        let mut options =
            RemoteTierOptions::new(Arc::clone(bucket), &cluster_id, BrokerId(0), PathBuf::new());
        options.cache_disk_bytes = Some(0);
        if let Ok(tier) = RemoteTier::open(options, &mut Registry::default()) {
            verify_chains(&tier, &mut report.findings).await;
        }
    }
    Ok(report)
}

/// Describes a topic in the configured bucket.
pub(crate) fn tier(config: &BrokerConfig, options: &TierOptions) -> Result<Output, InspectFailure> {
    let topic = with_bucket(config, async |bucket| {
        let cuts = topics_in_cuts(bucket).await;
        describe_topic(bucket, &options.topic, options.segments, &cuts).await
    })?;
    let text = if options.json {
        serde_json::to_string_pretty(&topic)?
    } else {
        text::topic(&options.topic, &config.store_url, &topic)
    };
    let has_problems = topic.findings.problems > 0;
    Ok(Output { text, has_problems })
}

/// Reads each cluster's newest cut. Without a readable one, the manifests give the names.
async fn topics_in_cuts(bucket: &Arc<Bucket>) -> CutTopics {
    let mut cuts = CutTopics::new();
    for cluster_id in CutStore::clusters(bucket).await.unwrap_or_default() {
        let cut_store = CutStore::new(Arc::clone(bucket), &cluster_id);
        let cut = cut_store.newest_readable().await.ok().flatten();
        let topics = cut.iter().flat_map(|cut| &cut.topics).map(|(id, topic)| {
            let name = topic.name.to_string();
            let partitions = topic.partitions.len();
            (*id, CutTopic { name, partitions })
        });
        cuts.insert(cluster_id, topics.collect());
    }
    cuts
}

fn with_bucket<T>(
    config: &BrokerConfig,
    command: impl AsyncFnOnce(&Arc<Bucket>) -> Result<T, InspectError>,
) -> Result<T, InspectFailure> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let url = config.store_url.clone();
        let mut options = bucket_options(config, &Clock::system());
        // Verification reads ranges that are four times as large as those of a fetch.
        options.retry.read.request_timeout *= 4;
        let bucket = Bucket::open_existing(&url, options, &mut Registry::default())?;
        let result = command(&bucket).await;
        result.map_err(|source| InspectFailure::Inspect { url, source })
    })
}
