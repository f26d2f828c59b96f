//! Raises the ends of `consume` in compacted topics, until it has caught up. Rules: SE-39.

use std::collections::BTreeMap;
use std::time::Instant;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_calls::skips::Skips;
use strandline_client::catch_up::{self, CatchUp, Step};
use strandline_client::cursor::Cursor;
use strandline_client::partitions::{LATEST, Lookup, Offsets};
use strandline_client::{Client, Result};

use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::topic_settings::Settings;
use crate::admin::user_text::note;

/// How many topics look up their offsets at once.
pub(super) const CONCURRENT_TOPICS: usize = 16;

/// The passes after the first.
#[derive(Default)]
pub(super) struct Passes<'a> {
    /// The topics of the running pass.
    topics: BTreeMap<&'a str, CatchUp>,
    /// `None` during the first pass.
    began_at: Option<Instant>,
    /// Whether it has said that keys may be missing.
    pub(super) has_given_up: bool,
}

impl<'a> Passes<'a> {
    /// Gives the finished cursors the offsets that have arrived since. Returns `false` if no further pass is needed.
    pub(super) async fn begin_next(&mut self, fetcher: &mut Fetcher<'a>) -> Result<bool> {
        let router = fetcher.router;
        let unfinished = self.end_pass(fetcher);
        let lookups = stream::iter(unfinished).map(|topic| new_ends(fetcher, topic));
        let found: Vec<_> = lookups.buffered(CONCURRENT_TOPICS).try_collect().await?;
        let mut earlier = std::mem::take(&mut self.topics);
        for (topic, ends) in found.into_iter().filter(|(_, ends)| !ends.is_empty()) {
            let catch_up = match earlier.remove(topic) {
                Some(catch_up) => catch_up,
                None => match Settings::read(router, topic).await.unwrap_or_default() {
                    own if own.may_be_compacted() => CatchUp::new(own.compaction_lag()),
                    _ => continue,
                },
            };
            self.topics.insert(topic, catch_up);
            for (index, end) in ends {
                fetcher.cursors.entry((topic, index)).and_modify(|cursor| {
                    // The cursor may have passed records after its end without taking them.
                    let times = cursor.times.clone();
                    *cursor = Cursor::within(cursor.end..end, times, Skips::default());
                });
            }
        }
        Ok(!self.topics.is_empty())
    }

    /// Returns the topics in which the pass may have missed a key.
    fn end_pass(&mut self, fetcher: &Fetcher<'a>) -> Vec<&'a str> {
        let clock = fetcher.router.clock();
        let Some(began_at) = self.began_at.replace(clock.instant()) else {
            return Vec::from_iter(fetcher.thinned_topics.iter().copied());
        };
        let mut unfinished = Vec::new();
        for (topic, catch_up) in &mut self.topics {
            match catch_up.after(clock.since(began_at)) {
                Step::Finish => {}
                Step::Repeat => unfinished.push(*topic),
                Step::GiveUp => {
                    note(&catch_up::failure(topic));
                    self.has_given_up = true;
                }
            }
        }
        unfinished
    }
}

/// Returns the topic with the ends of its partitions that have grown beyond their cursors.
async fn new_ends<'a>(fetcher: &Fetcher<'a>, topic: &'a str) -> Result<(&'a str, Offsets)> {
    let cursors = fetcher.cursors.range((topic, 0)..=(topic, i32::MAX));
    let old_ends = Offsets::from_iter(cursors.map(|((_, index), cursor)| (*index, cursor.end)));
    let indexes = Vec::from_iter(old_ends.keys().copied());
    let mut lookup = Lookup::new(fetcher.router, topic, &indexes);
    lookup.is_committed = fetcher.is_committed;
    let mut ends = lookup.list(LATEST).await?;
    ends.retain(|index, end| old_ends.get(index).is_some_and(|old| *end > *old));
    Ok((topic, ends))
}
