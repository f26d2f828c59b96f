//! Caches the few segments of a sealed list around each reader. A replay of many partitions would
//! otherwise need all their lists in memory, or download one for each read.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_types::Offset;
use uuid::Uuid;

use super::SegmentEntry;

pub(super) const WINDOW_SEGMENTS: usize = 16;

/// Consecutive segments of a list.
#[derive(Debug)]
pub(crate) struct Window {
    pub(crate) segments: Vec<SegmentEntry>,
    /// The first later segment of the list that has aborted transactions.
    pub(crate) next_aborted: Option<SegmentEntry>,
}

/// By list and last offset.
type Generation = BTreeMap<(Uuid, Offset), Arc<Window>>;

/// When the current generation is full, it replaces the previous one. A used window is always current.
#[derive(Debug)]
pub(super) struct Windows {
    current: Generation,
    previous: Generation,
    per_generation: usize,
}

impl Windows {
    pub(super) fn new(max_segments: usize) -> Self {
        Self {
            current: Generation::new(),
            previous: Generation::new(),
            per_generation: max_segments / WINDOW_SEGMENTS / 2,
        }
    }

    pub(super) fn get(&mut self, list: Uuid, offset: Offset) -> Option<Arc<Window>> {
        let find = |all: &Generation| {
            let (_, window) = all.range((list, offset)..=(list, Offset::MAX)).next()?;
            (window.segments.first()?.base_offset <= offset).then(|| Arc::clone(window))
        };
        find(&self.current).or_else(|| Some(self.insert(list, find(&self.previous)?)))
    }

    /// Adds the window of `all` that has `offset`.
    pub(super) fn add(&mut self, list: Uuid, all: &[SegmentEntry], offset: Offset) -> Arc<Window> {
        let at = all.partition_point(|entry| entry.last_offset < offset);
        let mut rest = all.iter().skip(at - at % WINDOW_SEGMENTS);
        let segments = rest.by_ref().take(WINDOW_SEGMENTS).cloned().collect();
        let next_aborted = rest.find(|entry| entry.has_aborted).cloned();
        self.insert(
            list,
            Arc::new(Window {
                segments,
                next_aborted,
            }),
        )
    }

    fn insert(&mut self, list: Uuid, window: Arc<Window>) -> Arc<Window> {
        if self.current.len() >= self.per_generation {
            self.previous = std::mem::take(&mut self.current);
        }
        if let Some(last) = window.segments.last() {
            self.current
                .insert((list, last.last_offset), Arc::clone(&window));
        }
        window
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::tests_support::entry;

    #[test]
    fn used_windows_stay_and_others_leave() {
        let all: Vec<_> = (0..100).map(|at| entry(at * 5, at * 5 + 4)).collect();
        let mut windows = Windows::new(4 * WINDOW_SEGMENTS);
        let [used, other] = [1, 2].map(Uuid::from_u128);
        let window = windows.add(used, &all, 100);
        assert_eq!(
            (&window.segments[..], window.next_aborted.as_ref()),
            (&all[16..32], Some(&all[32]))
        );
        for offset in (0..500).step_by(80) {
            windows.add(other, &all, offset);
            assert_eq!(
                [79, 80, 159, 160].map(|offset| windows.get(used, offset).is_some()),
                [false, true, true, false]
            );
        }
        assert!(windows.get(other, 0).is_none());
    }
}
