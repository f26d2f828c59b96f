//! A value for each offset of a range, stored as runs of equal values.

use std::ops::Range;

use strandline_types::Offset;

/// Adjacent runs. The offsets after the last run have the default value.
#[derive(Debug, Clone)]
pub(crate) struct Spans<T> {
    start: Offset,
    /// Each run's end and value.
    runs: Vec<(Offset, T)>,
}

impl<T: Clone + Default + PartialEq> Spans<T> {
    pub(crate) fn new(start: Offset) -> Self {
        Self {
            start,
            runs: Vec::new(),
        }
    }

    pub(crate) fn start(&self) -> Offset {
        self.start
    }

    pub(crate) fn end(&self) -> Offset {
        self.start_of(self.runs.len())
    }

    pub(crate) fn all(&self) -> Range<Offset> {
        self.start..self.end()
    }

    /// Returns the parts of the runs that are in `range`.
    pub(crate) fn within(&self, range: Range<Offset>) -> impl Iterator<Item = (Range<Offset>, &T)> {
        let runs = (self.index_of(range.start)..self.runs.len()).map(move |index| {
            let (end, value) = &self.runs[index];
            (
                self.start_of(index).max(range.start)..range.end.min(*end),
                value,
            )
        });
        runs.take_while(|(part, _)| !part.is_empty())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Range<Offset>, &T)> {
        self.within(self.all())
    }

    /// Calls `change` with the value and the length of each run in `range`. Ignores the offsets
    /// before the start.
    pub(crate) fn update(&mut self, range: Range<Offset>, mut change: impl FnMut(&mut T, i64)) {
        let from = range.start.max(self.start);
        if from >= range.end {
            return;
        }
        if range.end > self.end() {
            self.runs.push((range.end, T::default()));
        }
        let first = self.split(from);
        let after = self.split(range.end);
        for index in first..after {
            let length = self.runs[index].0 - self.start_of(index);
            change(&mut self.runs[index].1, length);
        }
        self.join(first.saturating_sub(1)..self.runs.len().min(after + 1));
    }

    /// Moves the start forward to `offset`.
    pub(crate) fn advance(&mut self, offset: Offset) {
        self.runs.drain(..self.index_of(offset));
        self.start = self.start.max(offset);
    }

    fn start_of(&self, index: usize) -> Offset {
        index
            .checked_sub(1)
            .map_or(self.start, |before| self.runs[before].0)
    }

    fn index_of(&self, offset: Offset) -> usize {
        self.runs.partition_point(|(end, _)| *end <= offset)
    }

    /// Makes a run start at `offset`, and returns its index.
    fn split(&mut self, offset: Offset) -> usize {
        let index = self.index_of(offset);
        if self.start_of(index) == offset {
            return index;
        }
        self.runs
            .insert(index, (offset, self.runs[index].1.clone()));
        index + 1
    }

    fn join(&mut self, indexes: Range<usize>) {
        let mut last = indexes.start;
        for index in indexes.start + 1..indexes.end {
            last += usize::from(self.runs[last].1 != self.runs[index].1);
            self.runs.swap(last, index);
        }
        self.runs.drain(last + 1..indexes.end);
    }
}

#[cfg(test)]
mod tests {
    use strandline_simulation::{Random, for_each_seed};

    use super::*;

    #[test]
    fn runs_agree_with_an_array_and_are_joined() {
        for_each_seed(50, |seed| {
            let mut random = Random::new(seed);
            let mut spans = Spans::new(0);
            let mut array = [0; 60];
            for step in 0..100 {
                let from = random.below(50);
                let value = 1 + random.below(2);
                let to = from + random.below(10);
                spans.update(from as i64..to as i64, |stored, _| *stored = value);
                array[from..to].fill(value);
                spans.advance(step / 5);
                let each = spans.iter().flat_map(|(run, value)| run.map(|_| *value));
                assert!(each.eq(spans.all().map(|at| array[at as usize])));
                assert!(
                    array[spans.end() as usize..]
                        .iter()
                        .all(|value| *value == 0)
                );
                assert!(spans.runs.windows(2).all(|pair| pair[0].1 != pair[1].1));
            }
        });
    }
}
