//! Finds the offsets of a partition that a search must scan. Rules: SE-23, SE-26.
//!
//! **Cancellation**: the lookups continue in their own tasks, and the next call gets their results.

use std::collections::HashMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_config::{IndexField, TopicConfig};
use strandline_partition::work::Key;
use strandline_schemas::RegistryAddress;
use strandline_search::{Indexer, Selector};
use strandline_tiering::{Candidates, RemotePartition, RunBuilder, RunFields, TermGroups};
use strandline_types::{Offset, millis_or_zero};
use tokio::sync::Mutex as AsyncMutex;

use super::ranges::{self, Ranges};
use super::state::{Origin, TermIndex, fields_of};
use crate::led_partition::LedPartition;
use crate::partition::Partition;
use crate::tier_state::lineage;

/// How long a search waits for the runs of records that are also on the disk.
const LOCAL_WAIT_MS: i64 = 3000;

/// A selector, and what the indexes have found for it. The fetches of one search should share it.
pub struct Search {
    selector: Arc<Selector>,
    broker_registry: RegistryAddress,
    /// `None` for fields that do not serve the selector.
    terms: Mutex<HashMap<RunFields, Option<TermGroups>>>,
    tested: Mutex<HashMap<Key, Arc<AsyncMutex<Tested>>>>,
    /// The monotonic times of the lookups in runs that have no result yet.
    waiting_since_ms: Mutex<HashMap<Key, i64>>,
}

/// What a partition's recent hashes have excluded so far.
#[derive(Default)]
struct Tested {
    origin: Option<Arc<Origin>>,
    end_offset: Offset,
    excluded: Ranges,
}

impl Search {
    /// Creates a search. It hashes the selector's values only once it meets an index.
    pub fn new(selector: Arc<Selector>, broker_registry: RegistryAddress) -> Self {
        Self {
            selector,
            broker_registry,
            terms: Mutex::default(),
            tested: Mutex::default(),
            waiting_since_ms: Mutex::default(),
        }
    }

    /// Returns the selector.
    pub fn selector(&self) -> &Arc<Selector> {
        &self.selector
    }

    /// Returns the registry that the broker had when the search began.
    pub fn broker_registry(&self) -> &RegistryAddress {
        &self.broker_registry
    }

    /// Returns `true` if the client has named a registry that is not the broker's. Only the client may then decode (SE-7).
    pub fn has_other_registry(&self) -> bool {
        let wanted = &self.selector.criteria().registry;
        !wanted.is_empty() && !wanted.is_same(&self.broker_registry)
    }

    /// Returns `true` if the topic's `strandline.index` has a field that serves the selector.
    pub fn is_served(&self, config: &TopicConfig) -> bool {
        let useful = Indexer::useful_fields(&self.selector);
        let serves = |field: &IndexField| useful.iter().any(|useful| field.covers(useful));
        config.index_fields().iter().any(serves)
    }

    /// Returns the ascending parts of `offsets` that may have a selected or undecodable record. Without a
    /// usable index, that is all of them.
    pub async fn candidates(
        &self,
        partition: &Arc<Partition>,
        offsets: Range<Offset>,
    ) -> Vec<Range<Offset>> {
        let narrowed = self.narrow(partition, offsets.clone()).await;
        narrowed.unwrap_or_else(|| ranges::subtract([offsets], &[]))
    }

    async fn narrow(&self, partition: &Arc<Partition>, offsets: Range<Offset>) -> Option<Ranges> {
        let config = partition.config();
        let fields = fields_of(partition, &config)
            .filter(|_| config.remote_storage_enable && !offsets.is_empty())?;
        let terms = self.term_groups(&fields)?;
        // A follower's manifest may list the runs of records that were replaced since.
        let led = LedPartition::of(partition)?;
        // A search of the disk alone must not wait for a bucket that is down.
        let is_local = offsets.start >= partition.log.local_log_start_offset();
        let remote = match partition.chain().get() {
            None if !is_local => partition.chain().open().await.ok(),
            opened => opened,
        }?;
        if led.is_contested() || lineage::check(partition, &remote, led.epoch()).is_err() {
            return None;
        }
        // The recent hashes come first, because they lose their offsets to a new run.
        let excluded = self
            .excluded_by_recent(partition, &led, &remote, &fields, terms)
            .await;
        let excluded = excluded.unwrap_or_default();
        let runs = remote.runs();
        let lookup = runs.candidates(offsets.clone(), |fields| self.term_groups(fields));
        let found = match is_local {
            true => self.unless_slow(partition, lookup).await,
            false => Some(lookup.await),
        };
        let found = found.unwrap_or_else(|| Candidates::all(offsets));
        led.current_epoch()?;
        Some(ranges::subtract(found.ranges, &excluded))
    }

    /// The wait adds up over the calls, because each fetch may cancel its own.
    async fn unless_slow(
        &self,
        partition: &Partition,
        lookup: impl Future<Output = Candidates>,
    ) -> Option<Candidates> {
        let key = partition.identity();
        let now_ms = partition.clock.monotonic_ms();
        let since_ms = *self.waiting_since_ms.lock().entry(key).or_insert(now_ms);
        let left = millis_or_zero(since_ms + LOCAL_WAIT_MS - now_ms);
        let found = tokio::select! {
            biased;
            found = lookup => found,
            () = partition.clock.sleep(left) => return None,
        };
        self.waiting_since_ms.lock().remove(&key);
        Some(found)
    }

    async fn excluded_by_recent(
        &self,
        partition: &Partition,
        led: &LedPartition,
        remote: &Arc<RemotePartition>,
        fields: &RunFields,
        terms: TermGroups,
    ) -> Option<Ranges> {
        let threads = &partition.broker_context.index_resources.get()?.lookups;
        let term = TermIndex::of(led)?;
        let tested = Arc::clone(self.tested.lock().entry(led.identity()).or_default());
        let mut tested = tested.lock_owned().await;
        let hashes = {
            let state = term.lock();
            let recent = state.valid(remote, fields)?;
            tested.follow(recent.origin());
            Arc::clone(recent.hashes())
        };
        if tested.end_offset >= hashes.offsets().end {
            return Some(tested.excluded.clone());
        }
        let lookup = threads.spawn("search the recent hashes", async move {
            tested.extend(&hashes, &terms);
            tested.excluded.clone()
        });
        lookup.join().await?.ok()
    }

    /// Returns the terms to look up in an index of these fields, or `None` if they do not serve the selector.
    pub fn term_groups(&self, fields: &RunFields) -> Option<TermGroups> {
        let mut known = self.terms.lock();
        if let Some(terms) = known.get(fields) {
            return terms.clone();
        }
        let indexer = Indexer::of_run(fields.terms_version, &fields.text);
        let registry = match &self.selector.criteria().registry {
            wanted if wanted.is_empty() => &self.broker_registry,
            wanted => wanted,
        };
        let query = indexer.and_then(|indexer| indexer.query(&self.selector, registry));
        let terms = query.map(|query| TermGroups::new(&query.groups));
        known.insert(fields.clone(), terms.clone());
        terms
    }
}

impl Tested {
    /// Forgets what other hashes have excluded.
    fn follow(&mut self, origin: &Arc<Origin>) {
        if !self
            .origin
            .as_ref()
            .is_some_and(|own| Arc::ptr_eq(own, origin))
        {
            *self = Self {
                origin: Some(Arc::clone(origin)),
                ..Self::default()
            };
        }
    }

    fn extend(&mut self, hashes: &RunBuilder, terms: &TermGroups) {
        let Range { start, end } = hashes.offsets();
        self.excluded.retain(|range| range.end > start);
        let new = self.end_offset.max(start)..end;
        self.end_offset = end;
        if new.is_empty() {
            return;
        }
        let mut found = Candidates::all(new.clone());
        hashes.narrow(&mut found, terms);
        for range in ranges::subtract([new], &found.ranges) {
            ranges::push(&mut self.excluded, range);
        }
    }
}

impl fmt::Debug for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Search").finish_non_exhaustive()
    }
}
