//! Opens a store from its URL: `file://`, `s3://`, `gs://`, `az://` or `memory:`.

mod azure;
pub(crate) mod cloud_signer;
mod credentials;
mod gcs;
mod reload;
mod s3;
mod upload_headers;

use std::sync::Arc;

use object_store::ObjectStore;
use object_store::list::PaginatedListStore;
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use parking_lot::Mutex;
use prometheus_client::registry::Registry;
use strandline_env::BufferPool;

use crate::activity::Counters;
use crate::bucket::Bucket;
use crate::checksum::Checksum;
use crate::evidence::Evidence;
use crate::in_flight::InFlight;
use crate::metrics::BucketMetrics;
use crate::options::{BucketOptions, StoreKind};
use crate::rest::Rest;
use crate::slow_gets::SlowGets;

/// An error from opening a bucket. No request was sent.
#[derive(Debug, thiserror::Error)]
pub enum OpenBucketError {
    /// The URL is invalid.
    #[error(
        "'{url}' is not the URL of a store: {why}; use file:///path, s3://bucket/prefix, \
         gs://bucket/prefix or az://container/prefix"
    )]
    Url {
        /// The URL as given.
        url: String,
        /// Why the URL is invalid.
        why: &'static str,
    },
    /// The directory cannot be read or created.
    #[error("cannot use the directory of the store '{url}'")]
    Directory {
        /// The URL as given.
        url: String,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The store's client rejected the settings.
    #[error("the settings of the store '{url}' are wrong: {source}")]
    Settings {
        /// The URL as given.
        url: String,
        /// The cause.
        #[source]
        source: object_store::Error,
    },
}

impl Bucket {
    /// Opens a bucket without sending a request (see [`Bucket::probe`]). Registers the metrics in
    /// `registry` under their full names.
    pub fn open(
        url: &str,
        options: BucketOptions,
        registry: &mut Registry,
    ) -> Result<Arc<Self>, OpenBucketError> {
        let opened = open_store(url, &options)?;
        Ok(Arc::new(Self::from_opened(opened, url, options, registry)))
    }

    /// Like [`Bucket::open`], but fails instead of creating a missing directory.
    pub fn open_existing(
        url: &str,
        options: BucketOptions,
        registry: &mut Registry,
    ) -> Result<Arc<Self>, OpenBucketError> {
        if let Some(path) = url.strip_prefix("file://") {
            std::fs::read_dir(path).map_err(|source| OpenBucketError::Directory {
                url: url.to_owned(),
                source,
            })?;
        }
        Self::open(url, options, registry)
    }

    /// Opens the same store with connections and limits of its own. Its requests count in this
    /// client's metrics. May block on the disk.
    pub fn another_client(&self, options: BucketOptions) -> Result<Arc<Self>, OpenBucketError> {
        let opened = match self.kind {
            StoreKind::Memory | StoreKind::LocalDirectory => Opened {
                store: Arc::clone(&self.store),
                parts: self.parts.clone(),
                rest: None,
                pages: None,
                prefix: self.prefix.clone(),
                kind: self.kind,
            },
            _ => open_store(&self.url, &options)?,
        };
        let other = Self::with_metrics(opened, &self.url, options, self.metrics.clone());
        *other.checksum.lock() = self.checksum();
        Ok(Arc::new(other))
    }

    /// Creates a bucket backed by a fault-injecting store.
    #[cfg(any(test, feature = "testing"))]
    pub fn over_store(
        store: Arc<crate::testing::FaultyStore>,
        options: BucketOptions,
        registry: &mut Registry,
    ) -> Arc<Self> {
        let opened = Opened::with_multipart(store, Path::ROOT, StoreKind::Memory);
        Arc::new(Self::from_opened(opened, "memory:", options, registry))
    }

    /// Creates a bucket backed by a test's own store.
    #[cfg(feature = "testing")]
    pub fn over_plain_store(store: Arc<dyn ObjectStore>, options: BucketOptions) -> Arc<Self> {
        let opened = Opened {
            store,
            parts: None,
            rest: None,
            pages: None,
            prefix: Path::ROOT,
            kind: StoreKind::Memory,
        };
        let registry = &mut Registry::default();
        Arc::new(Self::from_opened(opened, "memory:", options, registry))
    }

    fn from_opened(
        opened: Opened,
        url: &str,
        options: BucketOptions,
        registry: &mut Registry,
    ) -> Self {
        Self::with_metrics(opened, url, options, BucketMetrics::register(registry))
    }

    fn with_metrics(
        opened: Opened,
        url: &str,
        options: BucketOptions,
        metrics: BucketMetrics,
    ) -> Self {
        let s3 = opened
            .rest
            .as_ref()
            .filter(|_| opened.kind == StoreKind::S3);
        let has_flag = |name| s3.is_some() && options.environment.flag(name) == Some(true);
        let is_plain = s3.is_some_and(|rest| rest.bucket_url.starts_with("http://"));
        let must_sign = is_plain && !has_flag("AWS_UNSIGNED_PAYLOAD");
        Self {
            checksum: Mutex::new(Checksum::standard(opened.kind, must_sign)),
            has_bulk_delete: (!has_flag("AWS_DISABLE_BULK_DELETE")).into(),
            gets: SlowGets::new(
                opened.rest.is_some(),
                options.clock.clone(),
                metrics.clone(),
            ),
            pages: opened.pages,
            store: opened.store,
            parts: opened.parts,
            rest: opened.rest,
            logged_protections: Mutex::default(),
            surcharges: Mutex::default(),
            prefix: opened.prefix,
            kind: opened.kind,
            url: url.to_owned(),
            retry: options.retry,
            metrics,
            reads: InFlight::new(options.max_concurrent_reads, options.clock.clone()),
            activity: Counters::default(),
            evidence: Evidence::new(options.clock.instant()),
            probes: InFlight::new(2, options.clock.clone()),
            writes: InFlight::new(options.max_concurrent_writes, options.clock.clone()),
            multipart_concurrency: options.multipart_concurrency.max(1),
            buffers: BufferPool::new(options.idle_buffer_bytes, options.clock.clone()),
            clock: options.clock,
            background: match opened.kind {
                StoreKind::LocalDirectory => strandline_env::Background::default(),
                _ => options.background,
            },
        }
    }
}

struct Opened {
    store: Arc<dyn ObjectStore>,
    parts: Option<Arc<dyn MultipartStore>>,
    rest: Option<Rest>,
    pages: Option<Arc<dyn PaginatedListStore>>,
    prefix: Path,
    kind: StoreKind,
}

impl Opened {
    /// Wraps a store that supports retrying single parts of a multipart upload.
    fn with_multipart<S: ObjectStore + MultipartStore>(
        store: Arc<S>,
        prefix: Path,
        kind: StoreKind,
    ) -> Self {
        Self {
            parts: Some(Arc::clone(&store) as _),
            rest: None,
            pages: None,
            store,
            prefix,
            kind,
        }
    }
}

fn open_store(url: &str, options: &BucketOptions) -> Result<Opened, OpenBucketError> {
    let wrong = |why| OpenBucketError::Url {
        url: url.to_owned(),
        why,
    };
    if url == "memory:" {
        #[cfg(feature = "testing")]
        if let Some(store) = crate::testing::store_of_thread() {
            return Ok(Opened::with_multipart(store, Path::ROOT, StoreKind::Memory));
        }
        let store = Arc::new(InMemory::new());
        return Ok(Opened::with_multipart(store, Path::ROOT, StoreKind::Memory));
    }
    let (scheme, rest) = url
        .split_once("://")
        .ok_or_else(|| wrong("it has no scheme"))?;
    match scheme {
        "file" => Ok(Opened {
            store: Arc::new(open_directory(url, rest)?),
            parts: None,
            rest: None,
            pages: None,
            prefix: Path::ROOT,
            kind: StoreKind::LocalDirectory,
        }),
        "s3" => open_remote(url, rest, StoreKind::S3, |name| s3::open(name, options)),
        "gs" => open_remote(url, rest, StoreKind::Gcs, |name| gcs::open(name, options)),
        "az" => open_remote(url, rest, StoreKind::Azure, |name| {
            azure::open(name, options)
        }),
        _ => Err(wrong("its scheme is unknown")),
    }
}

/// Opens a remote store. `location` is the URL without its scheme. `open` gets the bucket's name.
fn open_remote<S: ObjectStore + MultipartStore + PaginatedListStore>(
    url: &str,
    location: &str,
    kind: StoreKind,
    open: impl FnOnce(&str) -> object_store::Result<(S, Rest)>,
) -> Result<Opened, OpenBucketError> {
    let wrong = |why| OpenBucketError::Url {
        url: url.to_owned(),
        why,
    };
    let (name, prefix) = location.split_once('/').unwrap_or((location, ""));
    if name.is_empty() {
        return Err(wrong("it has no bucket name"));
    }
    if name.contains(['@', '?', '#']) {
        return Err(wrong("its bucket name is invalid"));
    }
    let prefix =
        Path::parse(prefix.trim_end_matches('/')).map_err(|_| wrong("its prefix is not a path"))?;
    let (store, rest) = open(name).map_err(|source| OpenBucketError::Settings {
        url: url.to_owned(),
        source,
    })?;
    let store = Arc::new(store);
    Ok(Opened {
        rest: Some(rest),
        pages: Some(Arc::clone(&store) as _),
        ..Opened::with_multipart(store, prefix, kind)
    })
}

fn open_directory(url: &str, path: &str) -> Result<LocalFileSystem, OpenBucketError> {
    if !path.starts_with('/') {
        let why = "its path is not absolute";
        return Err(OpenBucketError::Url {
            url: url.to_owned(),
            why,
        });
    }
    strandline_env::files::create_folders(path.as_ref()).map_err(|source| {
        OpenBucketError::Directory {
            url: url.to_owned(),
            source,
        }
    })?;
    let store =
        LocalFileSystem::new_with_prefix(path).map_err(|source| OpenBucketError::Settings {
            url: url.to_owned(),
            source,
        })?;
    Ok(store.with_fsync(true).with_automatic_cleanup(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(url: &str) -> Result<Arc<Bucket>, OpenBucketError> {
        Bucket::open(url, BucketOptions::default(), &mut Registry::default())
    }

    #[test]
    fn url_selects_the_kind_of_store() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a/b c");
        let bucket = open(&format!("file://{}", path.display())).unwrap();
        assert_eq!(bucket.kind(), StoreKind::LocalDirectory);
        assert!(path.is_dir());
        assert_eq!(open("memory:").unwrap().kind(), StoreKind::Memory);
        for wrong in [
            "/path",
            "file://relative",
            "s3:///x",
            "gs://",
            "az://a@b/c",
            "ftp://x",
        ] {
            assert!(
                matches!(open(wrong), Err(OpenBucketError::Url { .. })),
                "{wrong}"
            );
        }
    }
}
