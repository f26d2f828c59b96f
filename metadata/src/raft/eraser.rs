//! The task that erases an import's former credentials from all files in the metadata directory.
//!
//! **Crash safety**: it keeps no state, and reads all files at each start. That also covers what an
//! earlier release has left, and what happened while the node was down. **Retries**: it repeats a failed pass.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use strandline_env::{Clock, Shutdown, Task};
use tokio::sync::{Mutex, watch};

use crate::floor;
use crate::image::Image;
use crate::raft::former_credentials::{Erased, FormerCredentials, files_in};
use crate::raft::log_store::LogStore;
use crate::raft::snapshot::SnapshotStore;
use crate::raft::wal::sync_dir;

const PAUSE_WHILE_UNDECIDED: Duration = Duration::from_secs(1);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(10);

/// The files that a running node writes. Only their owners can replace them safely.
#[derive(Debug, Clone)]
pub(crate) struct LiveFiles {
    /// `None` on an observer.
    pub(super) log: Option<LogStore>,
    pub(super) snapshots: Arc<SnapshotStore>,
}

/// The running task. Dropping the handle ends it.
#[derive(Debug)]
pub(crate) struct Eraser {
    shutdown: Shutdown,
    task: Mutex<Option<Task<()>>>,
}

impl Eraser {
    /// `images` must have only committed images.
    pub(crate) fn start(
        dir: &Path,
        files: LiveFiles,
        images: watch::Receiver<Arc<Image>>,
        clock: Clock,
    ) -> Self {
        let shutdown = Shutdown::new();
        let passes = Passes {
            dir: dir.to_owned(),
            files,
            images,
            clock,
        };
        let task = strandline_env::spawn("erase former credentials", passes.run(shutdown.clone()));
        Self {
            shutdown,
            task: Mutex::new(Some(task)),
        }
    }

    /// Ends the task. It first awaits `close_log`, because a pass can wait for the log's full disk.
    pub(crate) async fn stop(&self, close_log: impl Future<Output = ()>) {
        self.shutdown.cancel();
        close_log.await;
        if let Some(task) = self.task.lock().await.take() {
            task.join().await;
        }
    }
}

impl Drop for Eraser {
    fn drop(&mut self) {
        self.shutdown.cancel();
    }
}

struct Passes {
    dir: PathBuf,
    files: LiveFiles,
    images: watch::Receiver<Arc<Image>>,
    clock: Clock,
}

impl Passes {
    async fn run(mut self, shutdown: Shutdown) {
        // U-4: a waiting node converts nothing.
        let reached = wait_for(&mut self.images, floor::is_reached);
        if shutdown.run_until(reached).await.is_none() {
            return;
        }
        loop {
            let image = Arc::clone(&self.images.borrow());
            let former = FormerCredentials::of(&image);
            let offset = image.offset();
            drop(image);
            let result = self.erase(&former).await;
            match &result {
                Ok(Erased { count: 0, .. }) => {}
                Ok(erased) => tracing::info!(
                    copies = erased.count,
                    "erased an import's former credentials from the metadata directory"
                ),
                Err(_) if shutdown.is_cancelled() => {}
                Err(error) => {
                    tracing::warn!(%error, dir = %self.dir.display(), "cannot erase an import's former credentials from the metadata directory: trying again")
                }
            }
            tokio::select! {
                biased;
                () = shutdown.cancelled() => return,
                () = self.next_reason(&former, offset, result.ok()) => {}
            }
        }
    }

    /// Waits until a file may have former credentials again. `erased` is `None` after a failure.
    async fn next_reason(
        &mut self,
        former: &FormerCredentials,
        offset: i64,
        erased: Option<Erased>,
    ) {
        let mut later = self.images.clone();
        let retry = async {
            match erased {
                None => self.clock.sleep(PAUSE_AFTER_FAILURE).await,
                Some(erased) if erased.is_undecided => {
                    self.clock.sleep(PAUSE_WHILE_UNDECIDED).await;
                    wait_for(&mut later, |image| image.offset() != offset).await;
                }
                Some(_) => std::future::pending().await,
            }
        };
        // A node that catches up can receive an import's start and its end at once.
        let appended = async {
            match &self.files.log {
                Some(log) => log.import_appended().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = wait_for(&mut self.images, |image| !former.suits(image)) => {}
            () = appended => {}
            () = self.files.snapshots.written() => {}
            () = retry => {}
        }
    }

    /// A failure in one place does not spare the others.
    async fn erase(&self, former: &FormerCredentials) -> io::Result<Erased> {
        let in_log = match &self.files.log {
            Some(log) => log.erase(former.clone()).await,
            None => Ok(Erased::default()),
        };
        let dir = self.dir.clone();
        let snapshots = Arc::clone(&self.files.snapshots);
        let has_live_log = self.files.log.is_some();
        let former = former.clone();
        let erase_others = move || {
            let mut erased = *in_log.as_ref().unwrap_or(&Erased::default());
            let mut result = in_log.and(snapshots.erase(&former, &mut erased));
            for entry in fs::read_dir(&dir)? {
                let path = entry?.path();
                let name = path.file_name().unwrap_or_default().to_string_lossy();
                if name.starts_with("replaced-") && path.is_dir() {
                    result = result.and(erase_below(&path, &former.in_unused_files(), &mut erased));
                } else if name == "log" && !has_live_log {
                    // An observer that has been a voter may vote with this log again.
                    result = result.and(erase_below(&path, &former, &mut erased));
                }
            }
            result.map(|()| erased)
        };
        let result = strandline_env::spawn_blocking(erase_others).await;
        result.map_err(io::Error::other)?
    }
}

async fn wait_for(images: &mut watch::Receiver<Arc<Image>>, is_due: impl Fn(&Image) -> bool) {
    if images.wait_for(|image| is_due(image)).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Erases from a folder that nothing else writes, and from its `log` and `snapshots`.
fn erase_below(top: &Path, former: &FormerCredentials, erased: &mut Erased) -> io::Result<()> {
    for dir in [top.to_owned(), top.join("log"), top.join("snapshots")] {
        if dir.is_dir() {
            for path in files_in(&dir)? {
                former.erase_file(&path, erased)?;
            }
            sync_dir(&dir)?;
        }
    }
    Ok(())
}
