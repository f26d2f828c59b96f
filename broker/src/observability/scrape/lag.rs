//! Computes consumer lag on the group's coordinator, which has the committed offsets.
//!
//! The coordinator asks each partition's leader for the high watermark. If a group lags, a second
//! request asks for the timestamp at its offset. The coordinator remembers the timestamp, so a
//! group that has stopped causes no more disk reads.
//!
//! **Retries**: if a leader does not respond, the scrape omits the lag. The next scrape asks again.

mod leader;
mod limits;
mod positions;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_hosting::FirstUnread;
use strandline_metadata::Image;
use strandline_types::{BrokerId, Offset, TopicId};

use crate::broker::Broker;
use crate::cluster::peers::Peers;
use crate::observability::scrape::detail::Detail;
use crate::observability::scrape::lag::leader::{Bound, Leader, Question};
pub(crate) use crate::observability::scrape::lag::leader::{high_watermarks, log_start_offsets};
pub(crate) use crate::observability::scrape::lag::positions::{Group, Position};

/// How long a timestamp is reused. Retention or compaction may remove its record in the meantime.
const MAX_AGE: Duration = Duration::from_secs(600);

/// A topic, a partition index and an offset.
type GroupPosition = (TopicId, i32, Offset);

/// What a leader reported about a place.
#[derive(Debug, Clone, Copy)]
struct Report {
    high_watermark: Offset,
    first_unread: FirstUnread,
    /// The monotonic time of the lookup of `first_unread`.
    looked_up: Duration,
}

impl Report {
    fn still_holds(&self, high_watermark: Offset, now: Duration) -> bool {
        now < self.looked_up + MAX_AGE
            && match self.first_unread {
                FirstUnread::At(_) => true,
                FirstUnread::Nothing => self.high_watermark == high_watermark,
                FirstUnread::Unknown => false,
            }
    }
}

/// The connections and the results that one scrape leaves to the next.
#[derive(Debug)]
pub(crate) struct LagReader {
    peers: Peers,
    reports: HashMap<GroupPosition, Report>,
}

impl LagReader {
    pub(crate) fn new(broker: &Broker) -> Self {
        Self {
            peers: broker.peers(),
            reports: HashMap::new(),
        }
    }

    pub(super) async fn read(&mut self, broker: &Broker, detail: Detail) -> Vec<Group> {
        // Read the offsets before the high watermarks, so that no offset is ahead.
        let mut groups = positions::collect(broker).await;
        let max_bytes = match detail {
            Detail::Partition => limits::max_bytes(broker.config.get().strandline.memory_bytes),
            // The offsets get no series of their own.
            Detail::Topic => limits::MAX_BYTES,
        };
        limits::apply(&mut groups, max_bytes);
        self.add_lag(broker, groups).await
    }

    /// Returns all groups with their whole ids and all their offsets.
    pub(crate) async fn read_all(&mut self, broker: &Broker) -> Vec<Group> {
        self.add_lag(broker, positions::collect(broker).await).await
    }

    async fn add_lag(&mut self, broker: &Broker, mut groups: Vec<Group>) -> Vec<Group> {
        let image = broker.image();
        let calls = questions(&image, &groups).into_iter().map(|(id, wanted)| {
            let peers = &self.peers;
            self.ask(Leader { broker, peers, id }, wanted)
        });
        self.reports = join_all(calls).await.into_iter().flatten().collect();
        for at in groups.iter_mut().flat_map(|group| &mut group.positions) {
            if let Some(offset) = at.offset
                && let Some(report) = self.reports.get(&(at.topic_id, at.partition, offset))
            {
                at.high_watermark = Some(report.high_watermark);
                at.first_unread = report.first_unread;
            }
        }
        groups
    }

    async fn ask(
        &self,
        leader: Leader<'_>,
        wanted: Vec<Question>,
    ) -> HashMap<GroupPosition, Report> {
        let now = leader.broker.clock.monotonic();
        let ends = leader.offsets(&wanted, Bound::HighWatermark).await;
        let mut reports = HashMap::new();
        let mut lagging = Vec::new();
        for (mut question, end) in wanted.into_iter().zip(ends) {
            let Some(high_watermark) = end else { continue };
            question.offsets.retain(|offset| {
                let place = (question.topic.id(), question.partition, *offset);
                let earlier = self.reports.get(&place);
                let earlier = earlier.filter(|report| report.still_holds(high_watermark, now));
                let first_unread = match earlier {
                    _ if *offset >= high_watermark => FirstUnread::Nothing,
                    Some(report) => report.first_unread,
                    None => FirstUnread::Unknown,
                };
                let looked_up = earlier.map_or(now, |report| report.looked_up);
                reports.insert(
                    place,
                    Report {
                        high_watermark,
                        first_unread,
                        looked_up,
                    },
                );
                first_unread == FirstUnread::Unknown
            });
            if !question.offsets.is_empty() {
                lagging.push(question);
            }
        }
        if lagging.is_empty() {
            return reports;
        }
        // The leader limits its time, so start at a random partition to serve all of them in turn.
        let first = strandline_env::random::<u32>() as usize % lagging.len();
        lagging.rotate_left(first);
        for (question, results) in lagging.iter().zip(leader.first_unread(&lagging).await) {
            for (offset, result) in question.offsets.iter().zip(results) {
                let place = (question.topic.id(), question.partition, *offset);
                if let Some(report) = reports.get_mut(&place) {
                    report.first_unread = result;
                }
            }
        }
        reports
    }
}

/// Returns the distinct offsets of each partition, by running leader.
fn questions(image: &Image, groups: &[Group]) -> BTreeMap<BrokerId, Vec<Question>> {
    let mut offsets: BTreeMap<(&str, i32), BTreeSet<Offset>> = BTreeMap::new();
    for at in groups.iter().flat_map(|group| &group.positions) {
        offsets
            .entry((&at.topic, at.partition))
            .or_default()
            .extend(at.offset);
    }
    let mut by_leader: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ((name, partition), offsets) in offsets {
        if let Some(topic) = image.topics().by_name(name)
            && let Some(leader) = topic.partition(partition).and_then(|p| p.leader)
            && image.cluster().is_alive(leader)
        {
            by_leader.entry(leader).or_default().push(Question {
                topic: Arc::clone(topic),
                partition,
                offsets: offsets.into_iter().collect(),
            });
        }
    }
    by_leader
}
