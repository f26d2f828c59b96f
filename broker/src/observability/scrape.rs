//! Builds the response to `/metrics`. Everything that is not a counter is computed here, so that it
//! costs a request and an idle broker nothing.
//!
//! **Cancellation**: a scrape changes only the caches of the next scrape.

mod cluster;
pub(super) mod detail;
mod groups;
mod health;
mod history;
mod partitions;
mod process;
mod replay;
mod requests;
mod zones;

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_telemetry::{MetricsRegistry, Page};
use tokio::runtime::{Handle, RuntimeMetrics};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};

use crate::observability::gauges;
use crate::observability::health::{Health, Node, Phase};
use crate::observability::scrape::detail::Detail;
use crate::observability::scrape::groups::Groups;
use crate::observability::scrape::requests::Window;

/// Limits the memory of responses that their clients do not read.
const MAX_PAGES: usize = 4;

/// A page that keeps its permit until it has been sent.
struct Response {
    text: String,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Response {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

/// The parts of the page that a scrape leaves out.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Skip {
    /// The names that start with `kafka_`.
    pub(crate) kafka: bool,
    /// The metrics of consumer groups, which need requests to other brokers.
    pub(crate) groups: bool,
    /// Everything finer than this level.
    pub(crate) below: Detail,
}

/// Serves the scrapes of one process.
#[derive(Debug)]
pub(crate) struct Scraper {
    registry: MetricsRegistry,
    health: Health,
    directories: Vec<PathBuf>,
    started_ms: i64,
    runtime: RuntimeMetrics,
    pages: Arc<Semaphore>,
    /// The lock also lets only one scrape use the processor at a time.
    window: Arc<Mutex<Window>>,
}

impl Scraper {
    pub(crate) fn new(
        registry: &MetricsRegistry,
        health: &Health,
        config: &BrokerConfig,
        clock: &Clock,
    ) -> Self {
        let mut directories = vec![config.metadata_log_dir.clone()];
        if config.settings.is_broker() {
            directories.extend(config.log_dirs.iter().cloned());
        }
        directories.sort();
        directories.dedup();
        Self {
            registry: registry.clone(),
            health: health.clone(),
            directories,
            started_ms: clock.now_ms(),
            runtime: Handle::current().metrics(),
            pages: Arc::new(Semaphore::new(MAX_PAGES)),
            window: Arc::new(Mutex::new(Window::new(clock.instant()))),
        }
    }

    /// Returns the text of the page. `node` is `None` during startup.
    pub(crate) async fn scrape(
        self: Arc<Self>,
        node: Option<Arc<Node>>,
        skip: Skip,
    ) -> Result<Bytes, fmt::Error> {
        let permit = Arc::clone(&self.pages).acquire_owned().await;
        let _permit = permit.map_err(|_| fmt::Error)?;
        let mut groups = None;
        if let Some(broker) = node.as_ref().and_then(|node| node.broker.as_ref())
            && !skip.groups
        {
            groups = Some(groups::read(broker, skip.below).await);
        }
        let mut window = Arc::clone(&self.window).lock_owned().await;
        // A page with many partitions takes too long for an async worker, and a disk may hang.
        let text = strandline_env::spawn_blocking(move || {
            self.page(node.as_deref(), groups, skip, &mut window)
        });
        let text = text.await.map_err(|_| fmt::Error)??.finish();
        Ok(Bytes::from_owner(Response { text, _permit }))
    }

    fn page(
        &self,
        node: Option<&Node>,
        groups: Option<Groups>,
        skip: Skip,
        window: &mut Window,
    ) -> Result<Page, fmt::Error> {
        let broker = node.and_then(|node| node.broker.as_deref());
        if let Some(broker) = broker {
            gauges::refresh(broker);
        }
        let mut page = self.registry.page()?;
        if skip.kafka {
            page.skip_kafka_names();
        }
        let is_ready = matches!(self.health.phase(), Phase::Ready);
        let help = "1 if /readyz succeeds";
        page.gauge(&["strandline_ready"], help, u8::from(is_ready));
        process::write(&mut page, self.started_ms);
        process::write_disks(&mut page, &self.directories);
        if let Some(node) = node {
            cluster::write(&mut page, node, skip.below);
            health::write(&mut page, node);
        }
        if let Some(broker) = broker {
            requests::write(&mut page, broker, &self.runtime, window);
            broker.metrics.topics.write(&mut page);
            broker.metrics.cold_clients.write(&mut page);
            partitions::write(&mut page, broker, skip.below);
            history::write(&mut page, broker);
            zones::write(&mut page, broker);
            replay::write(&mut page, broker);
        }
        if let Some(groups) = groups {
            groups::write(&mut page, &groups, skip.below);
        }
        Ok(page)
    }
}
