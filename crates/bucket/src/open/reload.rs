//! Follows changes of the files that hold credentials. Rules: S-46.
//!
//! **Consistency**: a file may be missing or incomplete while it is replaced. The previous
//! credentials stay in use until the files give new ones.

use std::fmt::Debug;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use object_store::{CredentialProvider, Result};
use parking_lot::Mutex;
use strandline_env::Clock;

use super::credentials::{Credential, Provider};

/// The retries of a request outlast this time.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Returns a provider that uses `first` until `load` succeeds. It calls `load` when `files` have changed.
pub(super) fn reloading<T: Credential>(
    first: Provider<T>,
    files: Vec<PathBuf>,
    clock: &Clock,
    load: impl Fn() -> Option<Provider<T>> + Send + Sync + 'static,
) -> Provider<T> {
    Arc::new(Reloading {
        checked: Mutex::new(clock.instant()),
        clock: clock.clone(),
        files: Arc::new(Files {
            paths: files,
            contents: Mutex::default(),
            provider: Mutex::new(first),
            load: Box::new(load),
        }),
    })
}

struct Reloading<T> {
    checked: Mutex<Instant>,
    clock: Clock,
    files: Arc<Files<T>>,
}

struct Files<T> {
    paths: Vec<PathBuf>,
    /// Times and sizes would miss some changes.
    contents: Mutex<Vec<Vec<u8>>>,
    provider: Mutex<Provider<T>>,
    load: Box<dyn Fn() -> Option<Provider<T>> + Send + Sync>,
}

impl<T> Files<T> {
    fn check(&self) {
        // A hanging file system must occupy only one thread.
        let Some(mut known) = self.contents.try_lock() else {
            return;
        };
        let contents: Vec<_> = self.paths.iter().flat_map(std::fs::read).collect();
        if !contents.is_empty()
            && contents != *known
            && let Some(provider) = (self.load)()
        {
            *known = contents;
            *self.provider.lock() = provider;
        }
    }
}

impl<T> Reloading<T> {
    fn begin_check(&self) -> bool {
        let mut checked = self.checked.lock();
        let is_due = self.clock.since(*checked) >= CHECK_INTERVAL;
        if is_due {
            *checked = self.clock.instant();
        }
        is_due
    }
}

impl<T> Debug for Reloading<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Reloading").field(&self.files.paths).finish()
    }
}

#[async_trait]
impl<T: Credential> CredentialProvider for Reloading<T> {
    type Credential = T;

    async fn get_credential(&self) -> Result<Arc<T>> {
        if self.begin_check() {
            let files = Arc::clone(&self.files);
            strandline_env::spawn_blocking(move || files.check()).await?;
        }
        let provider = Arc::clone(&self.files.provider.lock());
        provider.get_credential().await
    }
}
