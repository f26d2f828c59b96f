//! One round: follows the source's changes, and compares each copy with its original.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use strandline_calls::import::{BlockedPartition, Report, State, TopicReport};
use strandline_client::partitions::LATEST;
use strandline_metadata::{Image, ImportRecord, TopicImage, TopicImport};
use strandline_types::{Offset, TIERED_COMPACTION};

use crate::backend::{GroupOffsets, Node};
use crate::manage::acls::running;
use crate::manage::last_acls::LastAcls;
use crate::manage::progress::{Partitions, Tracker};
use crate::manage::selection::Selection;
use crate::manage::survey::{self, Offsets, Survey};
use crate::manage::{follow, groups, hidden_groups, purges, trimmed};
use crate::source::acls::{self, Listed};
use crate::source::connections::{Result, Source};
use crate::source::{self};

/// A copy that follows a busy source reaches its end within this time.
const CATCH_UP: Duration = Duration::from_millis(200);

/// What one round leaves to the next.
#[derive(Default)]
pub(super) struct Memory {
    pub(super) source: Option<Arc<Source>>,
    pub(super) tracker: Tracker,
    pub(super) trimmed: trimmed::Watch,
    pub(super) hidden_groups: hidden_groups::Watch,
    pub(super) last_acls: Arc<LastAcls>,
    /// On the monotonic clock.
    next_purge_ms: i64,
}

impl Memory {
    pub(super) fn new(last_acls: &Arc<LastAcls>) -> Self {
        Self {
            last_acls: Arc::clone(last_acls),
            ..Self::default()
        }
    }
}

#[derive(Default)]
pub(super) struct Round {
    pub(super) report: Report,
    pub(super) survey: Survey,
    pub(super) ends: Offsets,
    pub(super) partitions: Partitions,
    /// Whether the source has listed its topics.
    pub(super) has_reached_source: bool,
    /// The source's ACLs, if the round has asked for them.
    pub(super) acls: Option<Listed>,
    /// The groups with offsets in the topics.
    pub(super) groups: Vec<String>,
    /// The groups with members at the source.
    pub(super) active_groups: Vec<String>,
    /// The note about the share groups at the source.
    share_note: Option<String>,
}

impl Round {
    /// `is_final` says that a promotion may follow.
    pub(super) async fn run(
        node: &Node,
        memory: &mut Memory,
        scope: &Selection,
        is_final: bool,
    ) -> Self {
        let mut round = Self::default();
        let mut offsets = Vec::new();
        if let Some(import) = node.metadata.image().import() {
            round.report.source = Some(import.servers.clone());
            match Box::pin(round.read_source(node, memory, import, scope, is_final)).await {
                Ok(found) => offsets = found,
                Err(why) => round.report.problems.push(why),
            }
        }
        round.partitions = memory.tracker.collect(node).await;
        round.compare(node, scope);
        if round.report.has(State::Copying) {
            node.host.clock.sleep(CATCH_UP).await;
            round.partitions = memory.tracker.collect(node).await;
            round.compare(node, scope);
        }
        let problems =
            groups::commit(node, &mut offsets, &round.partitions, &mut round.report).await;
        round.report.problems.extend(problems);
        let now_ms = node.host.clock.monotonic_ms();
        if let Some(source) = memory.source.as_ref().filter(|_| !is_final)
            && now_ms >= memory.next_purge_ms
            && round.report.problems.is_empty()
        {
            let purge = purges::follow(node, source, &round.survey, &round.partitions, &offsets);
            if Box::pin(purge).await {
                memory.next_purge_ms = now_ms + purges::PAUSE_MS;
            }
        }
        round.report.bytes_per_second = memory.tracker.bytes_per_second();
        round
    }

    async fn read_source(
        &mut self,
        node: &Node,
        memory: &mut Memory,
        import: &ImportRecord,
        scope: &Selection,
        is_final: bool,
    ) -> Result<Vec<GroupOffsets>> {
        let source = match memory.source.take().filter(|source| source.serves(import)) {
            Some(known) => known,
            None => Arc::new(Source::new(import, node).await?),
        };
        let source = memory.source.insert(source);
        self.survey = Survey::take(node, source, import, scope, false).await?;
        self.has_reached_source = true;
        if import.copies_acls {
            let listed = acls::read(source, None).await;
            memory.last_acls.remember(node, import, &listed);
            self.acls = Some(listed);
        }
        self.report.problems = [
            self.survey.problems.clone(),
            follow::run(node, source, import, &self.survey, self.acls.as_ref()).await,
        ]
        .concat();
        // The offsets come first, so that none is beyond the ends.
        let offsets = self.read_groups(source, import, is_final).await;
        if import.copies_groups {
            let topics = self.survey.names();
            let running = running(&node.metadata.image());
            let hidden = memory
                .hidden_groups
                .check(source, &offsets, &topics, &running);
            self.report.problems.extend(Box::pin(hidden).await);
        }
        self.ends = self
            .survey
            .offsets(source, &self.survey.names(), LATEST)
            .await;
        if self.ends.values().flatten().any(|end| end.is_err()) {
            source.router.refresh();
        }
        Ok(offsets)
    }

    pub(super) async fn read_groups(
        &mut self,
        source: &Source,
        import: &ImportRecord,
        is_final: bool,
    ) -> Vec<GroupOffsets> {
        let mut all = Vec::new();
        let problems = &mut self.report.problems;
        if !import.copies_groups {
            return all;
        }
        if self
            .survey
            .coordinators
            .iter()
            .any(|coordinator| coordinator.broker < 0)
        {
            problems.push("some groups have no coordinator at the source".to_owned());
        }
        let topics = BTreeSet::from_iter(self.survey.names());
        let found = source::groups::read(source, &topics, is_final).await;
        self.share_note = groups::share_note(&found.share);
        self.report.notes.extend(self.share_note.clone());
        for group in found.copied {
            match group {
                Ok(group) => {
                    self.active_groups
                        .extend(group.has_members.then(|| group.offsets.0.clone()));
                    all.push(group.offsets);
                }
                Err(why) => problems.push(why),
            }
        }
        self.report.groups = all.len();
        self.groups = all.iter().map(|(group, _)| group.clone()).collect();
        all
    }

    pub(super) fn compare(&mut self, node: &Node, scope: &Selection) {
        let image = node.metadata.image();
        let mut topics = Vec::new();
        let mut troubles = Vec::new();
        let mut notes = Vec::new();
        for (topic, copy) in image
            .topics()
            .iter()
            .filter_map(|topic| Some((topic, topic.import()?)))
            .filter(|entry| scope.has(entry.0.name()))
        {
            let name = topic.name().to_string();
            let count = topic.partitions().len();
            let (mut state, mut remaining) = if copy.is_cancelled {
                (State::Cancelled, None)
            } else {
                (State::Following, Some(0_i64))
            };
            for partition in (0..count as i32).filter(|_| !copy.is_cancelled) {
                let (own, left, reason) = self.compare_partition(topic, copy, partition);
                state = state.max(own);
                remaining = remaining.zip(left).map(|(a, b)| a.saturating_add(b));
                troubles.extend(reason.map(|reason| BlockedPartition {
                    topic: name.clone(),
                    partition,
                    state: own,
                    reason,
                }));
            }
            notes.extend(self.setting_notes(&image, topic, copy));
            topics.push(TopicReport {
                source_end: survey::sum(&self.ends, &name),
                topic: name.clone(),
                state,
                partitions: count,
                remaining,
                settings: copy.settings.clone(),
                bytes: None,
            });
        }
        notes.extend(self.share_note.clone());
        self.report.remaining = total(&topics);
        self.report.topics = topics;
        self.report.partitions = troubles;
        self.report.notes = notes;
    }

    fn setting_notes(&self, image: &Image, topic: &TopicImage, copy: &TopicImport) -> Vec<String> {
        let name = topic.name().as_str();
        let own = |key: &str| {
            image
                .configs()
                .topic(name)
                .and_then(|settings| settings.get(key))
        };
        let different = copy
            .settings
            .iter()
            .filter(|(key, value)| own(key) != Some(value));
        let mut notes = Vec::from_iter(different.map(|(key, value)| {
            let own = own(key).map_or("the default", String::as_str);
            format!("topic {name}: {key} is {own} here, and {value} at the source")
        }));
        if !copy.skipped.is_empty() {
            let offsets = copy.skipped.values().sum::<i64>();
            let partitions = copy.skipped.len();
            notes.push(format!("topic {name}: the source deleted {offsets} offsets in {partitions} of its partitions before they were copied, so the copy starts after them"));
        }
        if let count @ 1.. = copy.doubted.len() {
            notes.push(format!("topic {name}: {count} of its partitions have not passed the check for missed tombstones, and may have keys that the source has deleted"));
        }
        let mut ours = (0..topic.partitions().len() as i32)
            .filter_map(|index| self.partitions.get(&(topic.id(), index)));
        if own("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
            && own(TIERED_COMPACTION).is_none()
            && ours.any(|progress| progress.is_cold)
        {
            notes.push(format!("topic {name} is not compacted here, because some records are only in the bucket: set remote.storage.enable=true on it to compact them there"));
        }
        notes
    }

    fn compare_partition(
        &self,
        topic: &TopicImage,
        copy: &TopicImport,
        index: i32,
    ) -> (State, Option<Offset>, Option<String>) {
        let name = topic.name().as_str();
        let start = copy.start(index);
        let ours = self.partitions.get(&(topic.id(), index));
        let end = self
            .ends
            .get(name)
            .and_then(|ends| ends.get(index as usize));
        let left = ours.zip(end).and_then(|(ours, end)| {
            Some(
                end.as_ref()
                    .ok()?
                    .saturating_sub(ours.offsets.end.max(start))
                    .max(0),
            )
        });
        if let Some(reason) = copy.stops.get(&index) {
            return (State::Stopped, left, Some(reason.clone()));
        }
        let Some(ours) = ours else {
            return (
                State::Waiting,
                left,
                Some("it has no leader here that responds".to_owned()),
            );
        };
        let unknown = end.map_or(Some("its end at the source is unknown".to_owned()), |end| {
            end.clone().err()
        });
        if let Some(reason) = ours.waiting.clone().or(unknown) {
            return (State::Waiting, left, Some(reason));
        }
        let theirs = self
            .survey
            .topics
            .get(name)
            .map(|entry| &entry.0)
            .filter(|topic| copy.source_id.is_zero() || topic.id == copy.source_id);
        let is_verified = theirs
            .and_then(|topic| topic.leaders.get(index as usize))
            .is_some_and(|leader| Some(leader.epoch) == ours.verified_in);
        let is_whole = is_verified && left == Some(0) && ours.offsets.start >= start;
        (
            if is_whole {
                State::Following
            } else {
                State::Copying
            },
            left,
            None,
        )
    }
}

pub(super) fn total(topics: &[TopicReport]) -> Option<i64> {
    topics
        .iter()
        .filter(|topic| topic.state != State::Cancelled)
        .try_fold(0_i64, |sum, topic| {
            Some(sum.saturating_add(topic.remaining?))
        })
}
