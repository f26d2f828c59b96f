//! Finds the slices of one stored run that have a term of each group. Rules: SE-16.
//!
//! Uniform hashes are close to their expected page, and the manifest says how close. A lookup therefore
//! needs one round trip, and a second one for the offsets of its hits. Only a run whose frequent values
//! displace the others needs its directory first.

use std::collections::HashMap;
use std::ops::Range;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use strandline_env::yield_processor;
use strandline_types::Offset;

use super::candidates::push_range;
use super::object::{PAGE_NUMBERS, STORED_PAGE_BYTES, Section, expected_page, numbers};
use super::reader::StoredRun;
use super::terms::TermGroups;
use crate::error::TieringError;
use crate::read::budget::ByteBudget;

/// If a hash can be in more pages than this, the directory is worth its round trip.
const MAX_WINDOW_PAGES: u32 = 32;
/// A request also takes this many unwanted pages between two wanted ones.
const MIN_GAP_PAGES: u32 = 16;
/// In a large section, that number grows, so that at most this many groups of pages remain.
const MAX_CLUSTERS: u32 = 64;
/// The pages in one request, which makes 4 MiB.
const MAX_REQUEST_PAGES: u32 = 1024;
/// A request reserves at least this much, so the memory also limits the number of requests.
const MIN_RESERVED_BYTES: u64 = 1 << 20;
const PARALLEL_REQUESTS: usize = 16;

/// The lookup of one query in one run.
#[derive(Debug)]
pub(crate) struct Lookup<'a> {
    pub(crate) stored: &'a StoredRun,
    pub(crate) groups: &'a TermGroups,
    /// Shared by the requests of all lookups.
    pub(crate) memory: &'a ByteBudget,
}

/// Takes consecutive pages, with the number of the first one.
type Visitor<'a> = dyn Fn(u32, &[Bytes]) -> Result<(), TieringError> + Sync + 'a;

/// A set of slice numbers.
#[derive(Debug, Clone)]
struct SliceSet(Vec<u64>);

impl Lookup<'_> {
    /// Returns the ascending offsets of the slices that can have a match.
    pub(crate) async fn run(&self) -> Result<Vec<Range<Offset>>, TieringError> {
        let count = self.stored.run.slices;
        let found = Mutex::new(vec![SliceSet::new(count); self.groups.groups().len()]);
        let wanted = self.pages_of_terms().await?;
        let search = |_, pages: &[Bytes]| self.search(pages, &mut found.lock());
        self.visit(self.stored.layout.hashes, &wanted, &search)
            .await?;
        let found = found.into_inner();
        let slices = (0..count).filter(|slice| found.iter().all(|group| group.contains(*slice)));
        self.offsets_of(&Vec::from_iter(slices)).await
    }

    /// Returns the ascending pages that can have one of the hashes.
    async fn pages_of_terms(&self) -> Result<Vec<Range<u32>>, TieringError> {
        let shape = self.stored.run.shape;
        let pages = self.stored.layout.hashes.pages();
        let window = shape.pages_before.saturating_add(shape.pages_after);
        let directory = match window.min(pages) < MAX_WINDOW_PAGES {
            true => None,
            false => {
                let _memory = self.memory.acquire(MIN_RESERVED_BYTES).await;
                Some(self.stored.directory().await?)
            }
        };
        let pages_of = |hash: &u64| match &directory {
            Some(firsts) => {
                let below = firsts.partition_point(|first| first < hash) as u32;
                below.saturating_sub(1)..firsts.partition_point(|first| first <= hash) as u32
            }
            None => {
                let expected = expected_page(*hash, pages);
                let end = (expected + 1).saturating_add(shape.pages_after);
                expected.saturating_sub(shape.pages_before)..end.min(pages)
            }
        };
        let mut all = Vec::from_iter(self.groups.groups().iter().flatten().map(pages_of));
        all.sort_by_key(|range| range.start);
        let mut wanted = Vec::new();
        for range in all {
            push_range(&mut wanted, range);
        }
        Ok(wanted)
    }

    /// Adds the slices in which consecutive `pages` have a hash of a group to that group's set.
    fn search(&self, pages: &[Bytes], found: &mut [SliceSet]) -> Result<(), TieringError> {
        let mut entries = Vec::new();
        for (at, page) in pages.iter().enumerate() {
            let first = self.stored.first_hash(page)?;
            let next = pages.get(at + 1).map(|next| self.stored.first_hash(next));
            let last = next.transpose()?.unwrap_or(u64::MAX);
            entries.clear();
            for (group, slices) in self.groups.groups().iter().zip(found.iter_mut()) {
                let later = &group[group.partition_point(|hash| *hash < first)..];
                for hash in later.iter().take_while(|hash| **hash <= last) {
                    if entries.is_empty() {
                        self.stored.decode(page, &mut entries)?;
                        yield_processor();
                    }
                    let rest = &entries[entries.partition_point(|entry| entry.hash() < *hash)..];
                    if rest.is_empty() {
                        break;
                    }
                    let equal = rest.iter().take_while(|entry| entry.hash() == *hash);
                    equal.for_each(|entry| slices.insert(entry.slice()));
                }
            }
        }
        Ok(())
    }

    /// Reads the offsets of ascending slices. Each starts at the end of the previous one.
    async fn offsets_of(&self, slices: &[u32]) -> Result<Vec<Range<Offset>>, TieringError> {
        let page_of = |slice: u32| slice / PAGE_NUMBERS as u32;
        let mut wanted = Vec::new();
        for slice in slices {
            let pages = page_of(slice.saturating_sub(1))..page_of(*slice) + 1;
            push_range(&mut wanted, pages);
        }
        let ends = Mutex::new(HashMap::<u32, Vec<u64>>::new());
        let keep = |first: u32, pages: &[Bytes]| {
            let decoded = pages.iter().map(|page| numbers(page).collect());
            ends.lock().extend((first..).zip(decoded));
            Ok(())
        };
        self.visit(self.stored.layout.slices, &wanted, &keep)
            .await?;
        let ends = ends.into_inner();
        let end_of = |slice: u32| {
            let page = ends.get(&page_of(slice))?;
            Some(*page.get(slice as usize % PAGE_NUMBERS)? as Offset)
        };
        let covered = &self.stored.run.offsets;
        let mut ranges = Vec::<Range<Offset>>::new();
        for slice in slices {
            let start = slice.checked_sub(1).map_or(Some(covered.start), end_of);
            let lowest = ranges.last().map_or(covered.start, |last| last.end);
            match start.zip(end_of(*slice)) {
                Some((start, end)) if lowest <= start && start < end && end <= covered.end => {
                    push_range(&mut ranges, start..end);
                }
                _ => return Err(self.stored.wrong_slices()),
            }
        }
        Ok(ranges)
    }

    /// Passes the `wanted` pages and some others to `visit`, in any order.
    async fn visit(
        &self,
        section: Section,
        wanted: &[Range<u32>],
        visit: &Visitor<'_>,
    ) -> Result<(), TieringError> {
        stream::iter(requests(wanted, section.pages()))
            .map(|pages| async move {
                let bytes = pages.len() as u64 * STORED_PAGE_BYTES;
                let _memory = self.memory.acquire(bytes.max(MIN_RESERVED_BYTES)).await;
                visit(pages.start, &self.stored.pages(section, pages).await?)
            })
            .buffer_unordered(PARALLEL_REQUESTS)
            .try_collect()
            .await
    }
}

/// Covers the ascending `wanted` pages of a section with few requests.
fn requests(wanted: &[Range<u32>], pages: u32) -> Vec<Range<u32>> {
    let max_gap = MIN_GAP_PAGES.max(pages / MAX_CLUSTERS);
    let mut clusters = Vec::<Range<u32>>::new();
    for range in wanted {
        match clusters.last_mut() {
            Some(last) if range.start - last.end <= max_gap => last.end = range.end,
            _ => clusters.push(range.clone()),
        }
    }
    let split = |cluster: Range<u32>| {
        let end = cluster.end;
        let starts = cluster.step_by(MAX_REQUEST_PAGES as usize);
        starts.map(move |start| start..end.min(start + MAX_REQUEST_PAGES))
    };
    clusters.into_iter().flat_map(split).collect()
}

impl SliceSet {
    fn new(slices: u32) -> Self {
        Self(vec![0; slices.div_ceil(u64::BITS) as usize])
    }

    fn insert(&mut self, slice: u32) {
        self.0[(slice / u64::BITS) as usize] |= 1 << (slice % u64::BITS);
    }

    fn contains(&self, slice: u32) -> bool {
        self.0[(slice / u64::BITS) as usize] >> (slice % u64::BITS) & 1 == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // SE-16
    #[test]
    fn any_number_of_terms_takes_at_most_128_requests_in_the_largest_run() {
        let pages = 65_000;
        for distance in [2, 20, 500, 1017, 1030, 30_000] {
            let starts = (0..pages).step_by(distance);
            let wanted = Vec::from_iter(starts.map(|page| page..page + 1));
            let requests = requests(&wanted, pages);
            assert!(requests.len() <= 128, "{distance}: {}", requests.len());
            let is_read = |page| requests.iter().any(|request| request.contains(page));
            assert!(wanted.iter().all(|range| is_read(&range.start)));
        }
    }
}
