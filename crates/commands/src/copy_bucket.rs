//! The `strandline copy-bucket` command: opens both buckets, locks out local brokers, and shows
//! progress.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, BucketError, OpenBucketError, bucket_options};
use strandline_config::BrokerConfig;
use strandline_env::{Clock, stop_signal};
use strandline_tiering::{CopyError, CopyProgress};

use crate::exit::print_error;
use crate::progress::{ProgressDisplay, load, size};

/// Why the command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CopyFailure {
    #[error("cannot start the runtime")]
    Runtime(#[source] io::Error),
    #[error("cannot copy {url} to itself: choose a different target")]
    SameUrl { url: String },
    #[error("the source {url} is not a directory: check its path")]
    NoDirectory { url: String },
    #[error(
        "a broker uses {}, so its bucket may change during the copy: stop the broker, then repeat the command",
        directory.display()
    )]
    BrokerRunning { directory: PathBuf },
    #[error("cannot check {} for a running broker", path.display())]
    Lock { path: PathBuf, source: io::Error },
    #[error("cannot open the object store {url}")]
    Open {
        url: String,
        source: OpenBucketError,
    },
    #[error("cannot write to the object store {url}")]
    Probe { url: String, source: BucketError },
    #[error(
        "interrupted: repeat the command to continue. Until it succeeds, brokers cannot use {to}"
    )]
    Interrupted { to: String },
    #[error("cannot copy {from} to {to}")]
    Copy {
        from: String,
        to: String,
        source: CopyError,
    },
}

/// Copies the bucket at `from` to `to` and returns a summary for the user.
pub(crate) fn run(config: &BrokerConfig, from: &str, to: &str) -> Result<String, CopyFailure> {
    if from.trim_end_matches('/') == to.trim_end_matches('/') {
        return Err(CopyFailure::SameUrl { url: from.into() });
    }
    let _locks = lock_out_brokers(config, from, to)?;
    if let Some(path) = to.strip_prefix("file://")
        && Path::new(path).try_exists().is_ok_and(|exists| !exists)
    {
        print_error(&format!(
            "the directory {path} does not exist, so this creates it"
        ));
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(CopyFailure::Runtime)?;
    runtime.block_on(copy(config, from, to))
}

async fn copy(config: &BrokerConfig, from: &str, to: &str) -> Result<String, CopyFailure> {
    let clock = Clock::system();
    let mut stop = std::pin::pin!(stop_signal());
    let source = open(config, from, &clock)?;
    let target = open(config, to, &clock)?;
    let progress = CopyProgress::default();
    let copied = async {
        let probed = target.probe().await;
        probed.map_err(|source| CopyFailure::Probe {
            url: to.into(),
            source,
        })?;
        let copied = strandline_tiering::copy_bucket(&source, &target, &progress).await;
        copied.map_err(|source| CopyFailure::Copy {
            from: from.into(),
            to: to.into(),
            source,
        })
    };
    let progress_display = ProgressDisplay::new();
    let result = tokio::select! {
        result = copied => result,
        () = &mut stop => Err(CopyFailure::Interrupted { to: to.into() }),
        never = progress_display.show(|elapsed| line(&progress, elapsed), &clock) => never,
    };
    progress_display.end();
    result?;
    let objects = load(&progress.all_objects);
    let bytes = load(&progress.all_bytes);
    let copied = load(&progress.copied_bytes);
    Ok(format!(
        "{to} has all {objects} objects ({}) of {from}; this run copied {}. Start the broker with strandline.store.url={to}\n",
        size(bytes),
        size(copied),
    ))
}

fn open(config: &BrokerConfig, url: &str, clock: &Clock) -> Result<Arc<Bucket>, CopyFailure> {
    let options = bucket_options(config, clock);
    Bucket::open(url, options, &mut Registry::default()).map_err(|source| CopyFailure::Open {
        url: url.into(),
        source,
    })
}

/// Locks the metadata directories of brokers that may use the source, so that they cannot run
/// during the copy.
fn lock_out_brokers(config: &BrokerConfig, from: &str, to: &str) -> Result<Vec<File>, CopyFailure> {
    let mut directories = Vec::new();
    if let Some(path) = from.strip_prefix("file://") {
        if !Path::new(path).is_dir() {
            return Err(CopyFailure::NoDirectory { url: from.into() });
        }
        // By default, the metadata directory is next to the bucket directory.
        directories.extend(Path::new(path).parent().map(|data| data.join("metadata")));
    }
    if [from, to].contains(&config.store_url.as_str()) {
        directories.push(config.metadata_log_dir.clone());
    }
    directories.sort();
    directories.dedup();
    let locks = directories
        .into_iter()
        .filter_map(|dir| lock(dir).transpose());
    locks.collect()
}

/// Locks a metadata directory. Returns `None` if no broker has used it.
fn lock(directory: PathBuf) -> Result<Option<File>, CopyFailure> {
    let path = directory.join(".lock");
    let file = match OpenOptions::new().write(true).open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(CopyFailure::Lock { path, source }),
    };
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(CopyFailure::BrokerRunning { directory }),
        Err(TryLockError::Error(source)) => Err(CopyFailure::Lock { path, source }),
    }
}

fn line(progress: &CopyProgress, elapsed: Duration) -> String {
    let all_bytes = load(&progress.all_bytes);
    let all_objects = load(&progress.all_objects);
    if all_objects == 0 {
        return "listing the source".to_owned();
    }
    let copied = load(&progress.copied_bytes);
    let done = (copied + load(&progress.found_bytes)).min(all_bytes);
    let mut line = format!(
        "{} of {all_objects} objects, {} of {}",
        load(&progress.objects),
        size(done),
        size(all_bytes)
    );
    let per_second = u128::from(copied) * 1000 / elapsed.as_millis().max(1);
    if let Ok(speed @ 1..) = u64::try_from(per_second) {
        let left = (all_bytes - done) / speed;
        let hours = left / 3600;
        let minutes = left / 60 % 60;
        let seconds = left % 60;
        line += &format!(
            ", {}/s, {hours}:{minutes:02}:{seconds:02} left",
            size(speed)
        );
    }
    line
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use super::*;

    #[test]
    fn line_shows_progress_speed_and_time_left() {
        let progress = CopyProgress::default();
        let after = |seconds| line(&progress, Duration::from_secs(seconds));
        assert_eq!(after(1), "listing the source");
        progress.all_objects.store(7, Ordering::Relaxed);
        progress.all_bytes.store(10_000_000_000, Ordering::Relaxed);
        assert_eq!(after(1), "0 of 7 objects, 0.0 kB of 10.0 GB");
        progress.objects.store(3, Ordering::Relaxed);
        progress.found_bytes.store(1_000_000_000, Ordering::Relaxed);
        progress
            .copied_bytes
            .store(1_500_000_000, Ordering::Relaxed);
        assert_eq!(
            after(10),
            "3 of 7 objects, 2.5 GB of 10.0 GB, 150.0 MB/s, 0:00:50 left"
        );
    }

    #[test]
    fn lock_fails_while_a_broker_holds_the_directory() {
        let dir = tempfile::tempdir().unwrap();
        assert!(lock(dir.path().to_owned()).unwrap().is_none());
        File::create(dir.path().join(".lock")).unwrap();
        let held = lock(dir.path().to_owned()).unwrap();
        assert!(held.is_some());
        let refused = lock(dir.path().to_owned());
        assert!(matches!(refused, Err(CopyFailure::BrokerRunning { .. })));
    }
}
