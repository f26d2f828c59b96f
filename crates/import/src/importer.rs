//! A broker's part in the import. It does nothing until the metadata has one.

use std::fmt;
use std::sync::Arc;

use futures::future::{BoxFuture, join_all};
use serde_json::{Value, json};
use strandline_env::Shutdown;
use strandline_metadata::ImportRecord;
use strandline_node::history_messages::Refusal;
use strandline_telemetry::MetricsRegistry;

use crate::backend::{Call, Node};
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
        let (own, shutdown) = (Arc::clone(&importer), shutdown.clone());
        importer
            .node
            .host
            .tasks
            .spawn("import from another cluster", async move {
                shutdown.run_until(own.run()).await;
            });
        importer
    }

    /// Executes a call on this broker.
    ///
    /// # Errors
    /// Fails if a command is invalid, or if the controller does not respond.
    pub fn serve(&self, call: Call) -> BoxFuture<'_, Result<Value, Refusal>> {
        Box::pin(async move {
            Ok(match call {
                Call::Command(command) => json!(self.manager.execute(*command).await?),
                Call::Progress(_) if !self.node.host.controller.has_newest_metadata().await => {
                    return Err(Refusal::Unavailable(
                        "the controller does not respond".to_owned(),
                    ));
                }
                Call::Progress(share) => json!(self.copier.progress(share)),
                Call::Commit(groups) => {
                    json!(join_all(groups.into_iter().map(|it| self.node.backend.commit(it))).await)
                }
            })
        })
    }

    async fn run(&self) {
        let mut images = self.node.metadata.subscribe();
        let source =
            |it: &Arc<ImportRecord>| (it.servers.clone(), it.cluster_id.clone(), it.access.clone());
        loop {
            let import = images.borrow().import().cloned();
            let work = async {
                match &import {
                    Some(import) => drop(
                        Box::pin(futures::future::join(
                            self.copier.run(import),
                            self.manager.run(),
                        ))
                        .await,
                    ),
                    None => std::future::pending().await,
                }
            };
            let current = import.as_ref().map(source);
            tokio::select! {
                () = work => {}
                changed = images.wait_for(|it| it.import().map(source) != current) => if changed.is_err() { return },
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
