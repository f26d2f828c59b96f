//! Combines the broker's own metadata with that of the source. This module does no I/O.

use std::sync::Arc;

use parking_lot::Mutex;
use strandline_metadata::{Image, Record};

/// The newest combined image. Each has a higher offset than its predecessor.
#[derive(Debug, Default)]
pub(crate) struct CombinedImage(Mutex<Option<Combined>>);

#[derive(Debug)]
struct Combined {
    own: Arc<Image>,
    source: Arc<Vec<Record>>,
    /// An image without content that counts the offsets.
    base: Image,
    image: Arc<Image>,
}

impl CombinedImage {
    /// Reads the `parts` under the lock, so that a slow caller cannot bring back older ones.
    pub(crate) fn get(&self, parts: impl FnOnce() -> (Arc<Image>, Arc<Vec<Record>>)) -> Arc<Image> {
        let mut newest = self.0.lock();
        let (own, source) = parts();
        let base = match &*newest {
            Some(combined)
                if Arc::ptr_eq(&combined.own, &own) && Arc::ptr_eq(&combined.source, &source) =>
            {
                return Arc::clone(&combined.image);
            }
            // An empty list fits any image.
            Some(combined) => combined
                .base
                .after(&[])
                .unwrap_or_else(|_| combined.base.clone()),
            None => Image::empty(own.cluster_id()),
        };
        let image = match base
            .after(&own.records())
            .and_then(|image| image.after(&source))
        {
            Ok(image) => Arc::new(image),
            Err(error) => {
                tracing::error!(%error, "the source's metadata conflicts with this broker's own: clients see the earlier topics and ACLs");
                Arc::clone(newest.as_ref().map_or(&own, |combined| &combined.image))
            }
        };
        Arc::clone(
            &newest
                .insert(Combined {
                    own,
                    source,
                    base,
                    image,
                })
                .image,
        )
    }
}
