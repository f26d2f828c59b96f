//! A broker's part in the import. It does nothing until the metadata has one.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;

use futures::future::BoxFuture;
use strandline_calls::import::{Command, Report};
use strandline_calls::{Refusal, unavailable};
use strandline_env::Shutdown;
use strandline_metadata::ImportRecord;
use strandline_telemetry::MetricsRegistry;
use strandline_types::TopicId;

use crate::backend::{Node, Progress};
use crate::copy::copier::Copier;
use crate::manage::manager::Manager;

/// Copies this broker's partitions, and manages the import when it is this broker's turn.
pub struct Importer {
    node: Node,
    copier: Copier,
    manager: Manager,
}

impl Importer {
    /// Starts the task, which holds the importer until shutdown.
    pub fn start(node: Node, registry: &MetricsRegistry, shutdown: &Shutdown) -> Arc<Self> {
        let importer = Arc::new(Self {
            copier: Copier::new(&node, registry),
            manager: Manager::new(&node),
            node,
        });
        let own = Arc::clone(&importer);
        let shutdown = shutdown.clone();
        importer
            .node
            .host
            .tasks
            .spawn("import from another cluster", async move {
                shutdown.run_until(own.run()).await;
            });
        importer
    }

    /// Executes an operator's command.
    ///
    /// # Errors
    /// Fails if the command is invalid, or if the controller does not respond.
    pub fn execute(&self, command: Command) -> BoxFuture<'_, Result<Report, Refusal>> {
        Box::pin(self.manager.execute(command))
    }

    /// Applies the newest metadata and this share of the rate limit, and reports the copies.
    /// Without a share, it also reports the last list of the source's ACLs.
    ///
    /// # Errors
    /// Fails if the controller does not respond.
    pub async fn progress(&self, share: Option<u64>) -> Result<Progress, Refusal> {
        if !self.node.host.controller.has_newest_metadata().await {
            return Err(unavailable("the controller does not respond"));
        }
        let last_acls = self.manager.last_acls.get().filter(|_| share.is_none());
        Ok(Progress {
            source_acls: last_acls.map(Arc::unwrap_or_clone),
            ..self.copier.progress(share)
        })
    }

    /// Compares this broker's copies of these topics with the source. Returns why a promotion must wait.
    pub async fn check(&self, topics: &[TopicId]) -> Vec<String> {
        self.copier.check(topics).await
    }

    /// Returns the longest time since one of this broker's copies last had all records of the source.
    pub fn lag_seconds(&self) -> i64 {
        self.copier.lag_seconds.get()
    }

    async fn run(&self) {
        let mut images = self.node.metadata.subscribe();
        let source = |import: &Arc<ImportRecord>| {
            (
                import.servers.clone(),
                import.cluster_id.clone(),
                import.access.clone(),
            )
        };
        loop {
            let import = images.borrow().import().cloned();
            let incomplete_since_ms = AtomicI64::new(i64::MAX);
            let work = async {
                match &import {
                    Some(import) => drop(
                        Box::pin(futures::future::join(
                            self.copier.run(import, &incomplete_since_ms),
                            self.manager.run(&incomplete_since_ms),
                        ))
                        .await,
                    ),
                    None => std::future::pending().await,
                }
            };
            let current = import.as_ref().map(source);
            tokio::select! {
                () = work => {}
                changed = images.wait_for(|image| image.import().map(source) != current) => if changed.is_err() { return },
            }
            self.copier.clear();
        }
    }
}

impl fmt::Debug for Importer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Importer").finish_non_exhaustive()
    }
}
