//! Finds the records that a copy lacks at its start, although the source must keep them. Rules: I-7.

use std::collections::HashMap;
use std::slice;

use strandline_calls::import::{Report, State};
use strandline_client::partitions::EARLIEST;
use strandline_metadata::{Image, TopicImage, TopicImport};
use strandline_types::{Offset, TopicId};

use crate::backend::Node;
use crate::manage::progress::Partitions;
use crate::manage::survey::Survey;
use crate::source::connections::{Result, Source};

/// A lookup by time can read the source's tiered storage, so a topic's next one waits this long.
const PAUSE_MS: i64 = 600_000;
const PAUSE_AFTER_PROBLEM_MS: i64 = 30_000;
/// A round starts lookups for this long.
const ROUND_MS: i64 = 250;

/// What one round knows about both sides.
pub(super) struct Starts<'a> {
    pub(super) node: &'a Node,
    pub(super) source: &'a Source,
    pub(super) survey: &'a Survey,
    pub(super) partitions: &'a Partitions,
}

/// Checks a few topics in each round, because the source may be gone at the promotion.
#[derive(Default)]
pub(super) struct Watch {
    /// By topic and the source's retention: when the next check is due on the monotonic clock, and the problem.
    known: HashMap<(TopicId, Option<i64>), (i64, Option<String>)>,
}

impl Starts<'_> {
    /// Adds a problem for each such topic, or a note if its settings explain the difference.
    pub(super) async fn check(&self, report: &mut Report) {
        let image = self.node.metadata.image();
        let names = self.survey.names();
        // The source's start goes back when it undoes a lowered retention.
        for (name, theirs) in self.survey.offsets(self.source, &names, EARLIEST).await {
            if let Some(topic) = image.topics().by_name(&name)
                && let Some(copy) = topic.import()
            {
                let found = self.find(topic, copy, theirs).await.unwrap_or_else(Some);
                match may_keep_less(&image, &name, copy) {
                    true => report.notes.extend(found),
                    false => report.problems.extend(found),
                }
            }
        }
    }

    /// Describes the first partition that lacks records. `theirs` has the source's starts.
    async fn find(
        &self,
        topic: &TopicImage,
        copy: &TopicImport,
        theirs: Vec<Result<Offset>>,
    ) -> Result<Option<String>> {
        let mut theirs = (0..).zip(theirs);
        if theirs.all(|(index, first)| first.is_ok_and(|first| self.own(topic, index) <= first)) {
            return Ok(None);
        }
        // The segments differ, so each side may keep other expired records.
        let name = topic.name().to_string();
        let now_ms = self.node.host.clock.now_ms();
        let since_ms = retention_ms(copy).map_or(0, |retention| (now_ms - retention).max(0));
        let firsts = self
            .survey
            .offsets(self.source, slice::from_ref(&name), since_ms);
        for (index, first) in (0..).zip(firsts.await.into_values().flatten()) {
            let first = first.map_err(|why| {
                format!(
                    "partition {name}-{index}: cannot compare its start with the source's: {why}"
                )
            })?;
            let last = self.own(topic, index) - 1;
            if (0..=last).contains(&first) {
                return Ok(Some(format!(
                    "partition {name}-{index}: offsets {first} to {last} were deleted here or never copied, and the source has them; delete the topic here to copy it again"
                )));
            }
        }
        Ok(None)
    }

    fn own(&self, topic: &TopicImage, index: i32) -> Offset {
        let ours = self.partitions.get(&(topic.id(), index));
        ours.map_or(0, |progress| progress.offsets.start)
    }
}

impl Watch {
    /// Adds the problems. A topic is due at once when the source changes its retention.
    pub(super) async fn check(&mut self, starts: &Starts<'_>, report: &mut Report) {
        let image = starts.node.metadata.image();
        let clock = &starts.node.host.clock;
        let mut old = std::mem::take(&mut self.known);
        let mut all = Vec::new();
        for row in report
            .topics
            .iter()
            .filter(|row| row.state <= State::Copying)
        {
            if let Some(topic) = image.topics().by_name(&row.topic)
                && let Some(copy) = topic.import()
                && !may_keep_less(&image, &row.topic, copy)
                && (0..row.partitions as i32).any(|index| starts.own(topic, index) > 0)
            {
                let key = (topic.id(), retention_ms(copy));
                all.push((old.remove(&key).unwrap_or_default(), key, topic, copy));
            }
        }
        all.sort_by_key(|entry| entry.0.0);
        let began_ms = clock.monotonic_ms();
        for ((mut due_ms, mut problem), key, topic, copy) in all {
            if due_ms <= began_ms && clock.monotonic_ms() - began_ms < ROUND_MS {
                let names = [topic.name().to_string()];
                let theirs = starts.survey.offsets(starts.source, &names, EARLIEST).await;
                let theirs = theirs.into_values().next().unwrap_or_default();
                // A failed lookup changes nothing.
                problem = starts.find(topic, copy, theirs).await.unwrap_or(problem);
                due_ms = began_ms
                    + problem
                        .as_ref()
                        .map_or(PAUSE_MS, |_| PAUSE_AFTER_PROBLEM_MS);
            }
            report.problems.extend(problem.clone());
            self.known.insert(key, (due_ms, problem));
        }
    }
}

/// Returns the source's limit, if it has one.
fn retention_ms(copy: &TopicImport) -> Option<i64> {
    let limit = copy.settings.get("retention.ms")?.parse().ok();
    limit.filter(|limit| *limit >= 0)
}

fn may_keep_less(image: &Image, name: &str, copy: &TopicImport) -> bool {
    let own = |key: &str| {
        image
            .configs()
            .topic(name)
            .and_then(|settings| settings.get(key))
    };
    let limit = |value: Option<&String>| value?.parse::<u64>().ok();
    let theirs = limit(copy.settings.get("retention.ms")).unwrap_or(u64::MAX);
    limit(own("retention.ms")).is_some_and(|ours| ours < theirs)
        || limit(own("retention.bytes")).is_some()
        || own("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
}
