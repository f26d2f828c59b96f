//! Keeps the first or the last matches of a read, as messages of the API.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use strandline_records::Record;
use strandline_schemas::Texts;
use strandline_types::Offset;

use crate::model::messages::Message;
use crate::scan::preview::{self, PREVIEW_BYTES};
use crate::scan::turn::Sink;

/// Up to `limit` matches, in the order of their offsets.
#[derive(Default)]
pub(crate) struct Matches {
    pub(crate) kept: VecDeque<Match>,
    pub(crate) limit: usize,
    pub(crate) keeps_last: bool,
    /// The matches that made room for later ones.
    pub(crate) omitted: u64,
    pub(crate) undecodable: u64,
    pub(crate) disk_start: Offset,
}

pub(crate) struct Match {
    pub(crate) message: Message,
    /// The number of undecodable records that precede it.
    pub(crate) undecodable_before: u64,
}

impl Matches {
    /// Returns `true` if another match would replace one that must stay.
    pub(crate) fn is_full(&self) -> bool {
        !self.keeps_last && self.kept.len() == self.limit
    }
}

impl Sink for Matches {
    fn accept(&mut self, partition: i32, record: Record, texts: Texts) -> ControlFlow<()> {
        if self.kept.len() == self.limit {
            self.kept.pop_front();
            self.omitted += 1;
        }
        let is_cold = record.offset < self.disk_start;
        self.kept.push_back(Match {
            message: preview::message(partition, &record, texts, is_cold, PREVIEW_BYTES),
            undecodable_before: self.undecodable,
        });
        match self.is_full() {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    }

    fn skip_undecodable(&mut self) {
        self.undecodable += 1;
    }
}
