//! Runs a node as a process: its runtime and its stop signal.

mod bucket_check;
mod controller;
mod controller_listener;
mod damaged_logs;
mod disk_cache;
pub(crate) mod error;
mod first_start;
mod floor;
mod formation;
mod hanging_disks;
pub(crate) mod housekeeping;
mod joining_access;
mod listeners;
mod logs;
mod metadata;
mod node;
mod older_cluster;
mod older_metadata;
mod open;
mod password_files;
mod registration;
mod replay;
mod running;
mod sasl;
mod security;
mod shared_location;
mod split_brain;
mod stale_bucket;
mod start;
mod stop;
mod tier;
mod tls;

use std::time::Duration;

use strandline_config::BrokerConfig;
use strandline_env::{Clock, stop_signal};
use strandline_replay::{ReplayOptions, is_replay_directory};
use strandline_telemetry::summarise_log;

use crate::server::error::ServerError;
use crate::server::node::Node;
use crate::server::running::STOP_TIMEOUT;
use crate::server::start::Start;

pub(crate) use older_cluster::is_in_older_cluster;
#[cfg(test)]
pub(crate) use {
    open::{Sockets, open},
    running::{close, failed},
};

const SUMMARY_INTERVAL: Duration = Duration::from_secs(10);

/// Runs a broker until it receives a stop signal or fails.
pub(crate) fn run(config: BrokerConfig) -> Result<(), ServerError> {
    strandline_hosting::check_directories(&config)?;
    if is_replay_directory(&config.metadata_log_dir) {
        return Err(ServerError::ReplayDirectory(config.metadata_log_dir));
    }
    match run_once(config.clone(), Start::Plain) {
        // The new runtime ensures that nothing of the first attempt holds the directories.
        Err(ServerError::MustRebuild(cluster)) => run_once(config, Start::Rebuild(cluster)),
        result => result,
    }
}

/// Like [`run`], for a broker that serves another cluster's bucket.
pub(crate) fn run_replay(config: BrokerConfig, options: ReplayOptions) -> Result<(), ServerError> {
    strandline_hosting::check_directories(&config)?;
    run_once(config, Start::Replay(options))
}

fn run_once(config: BrokerConfig, start: Start) -> Result<(), ServerError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .thread_name("strandline")
        .build()
        .map_err(ServerError::Runtime)?;
    let result = runtime.block_on(async {
        tokio::select! {
            result = Box::pin(serve(config, start, stop_signal())) => result,
            never = summarise_omitted_lines() => match never {},
        }
    });
    runtime.shutdown_timeout(STOP_TIMEOUT);
    result
}

/// Runs on every kind of node, and also while its start waits.
async fn summarise_omitted_lines() -> std::convert::Infallible {
    let clock = Clock::system();
    loop {
        clock.tick(SUMMARY_INTERVAL).await;
        summarise_log();
    }
}

/// Runs a node on the caller's runtime, until `stop` completes or the node fails.
pub async fn run_node(
    config: BrokerConfig,
    stop: impl Future<Output = ()>,
) -> Result<(), impl std::error::Error> {
    serve(config, Start::Plain, stop).await
}

async fn serve(
    config: BrokerConfig,
    start: Start,
    stop: impl Future<Output = ()>,
) -> Result<(), ServerError> {
    let mut stop = std::pin::pin!(stop);
    let Some(node) = Node::start(Clock::system(), config, start, &mut stop).await? else {
        tracing::info!("stopped during startup");
        return Ok(());
    };
    node.run(stop).await
}
