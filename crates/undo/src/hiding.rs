//! Hides the tiered records that a lowered retention removes, for as long as that can be undone.
//!
//! **Consistency**: the bucket and the logs keep their start. Only the metadata has the hidden offsets,
//! so all replicas agree on them, and one record undoes them.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_hosting::tier_state::{lag, lowered_retention};
use strandline_hosting::work::{Job, Scan, Work};
use strandline_hosting::{Host, Partition};
use strandline_metadata::{HideRecordsRecord, Image, Metadata, Undo};
use strandline_partition::work::{Kind, Need, Outcome, Room};
use strandline_telemetry::data_log::{self, Event};
use strandline_tiering::{ExpireRequest, RemotePartition, TieringError};
use strandline_types::{Offset, Retention};

const INTERVAL: Duration = Duration::from_secs(1);
/// The jobs of one scan get this much time before their commit. Slower ones share the next.
const COMMIT_DELAY: Duration = Duration::from_millis(250);
const PARALLEL: usize = 16;

/// A partition's new start, and the retention that it follows from.
type Found = (Arc<Partition>, Retention, HideRecordsRecord);

/// A job finds a partition's new start. Every other scan commits all of those with one request.
pub(crate) struct Hiding {
    host: Host,
    metadata: Metadata,
    found: Arc<Mutex<Vec<Found>>>,
    must_commit: bool,
}

impl Hiding {
    pub(crate) fn new(host: &Host, metadata: &Metadata) -> Self {
        Self {
            host: host.clone(),
            metadata: metadata.clone(),
            found: Arc::default(),
            must_commit: false,
        }
    }

    async fn commit(&self) {
        let mut found = std::mem::take(&mut *self.found.lock());
        found.retain(|(partition, retention, _)| {
            lowered_retention::of(partition) == Some(*retention)
        });
        let records: Vec<_> = found.into_iter().map(|entry| entry.2).collect();
        if records.is_empty() {
            return;
        }
        match self.metadata.undo(Undo::Hide(records.clone())).await {
            Ok(()) => records
                .iter()
                .for_each(|record| log(&self.metadata.image(), record)),
            Err(error) => tracing::debug!(%error, "cannot hide the records of a lowered retention"),
        }
    }
}

impl Work for Hiding {
    const KIND: Kind = Kind::Hiding;
    const FAILURE: &'static str = "tiering failed, will try again";

    fn room(&mut self) -> Room {
        Room::of(PARALLEL)
    }

    fn interval(&self) -> Option<Duration> {
        Some(if self.must_commit {
            COMMIT_DELAY
        } else {
            INTERVAL
        })
    }

    async fn scan(&mut self) -> Scan {
        if std::mem::take(&mut self.must_commit) {
            self.commit().await;
            return Scan::default();
        }
        let image = self.metadata.image();
        let mut due = Vec::new();
        let mut checked = 0;
        let holds = image
            .undo()
            .holds()
            .filter(|hold| !hold.record.window.is_purging);
        for topic in holds.filter_map(|hold| image.topics().by_id(hold.record.topic_id)) {
            let indexes = (0..).take(topic.partitions().len());
            let led = indexes.filter_map(|index| self.host.replicas.by_id(topic.id(), index).ok());
            for partition in led {
                checked += 1;
                if Search::of(&self.host, &partition).is_some_and(|search| search.may_hide_more()) {
                    due.push((partition, Need::default()));
                }
            }
        }
        self.must_commit = !due.is_empty() || !self.found.lock().is_empty();
        Scan { checked, due }
    }

    fn start(&mut self, Job { partition, .. }: Job) -> BoxFuture<'static, Outcome> {
        let found = Arc::clone(&self.found);
        let host = self.host.clone();
        Box::pin(async move {
            match expired(&host, partition).await {
                Some(Ok(start)) => found.lock().push(start),
                Some(Err(error)) => return Outcome::failed(&error, !error.is_retriable()),
                None => {}
            }
            Outcome::DONE
        })
    }
}

/// The search for the offset at which a partition would start by now under its new retention.
struct Search {
    remote: Arc<RemotePartition>,
    retention: Retention,
    request: ExpireRequest,
    /// The start that readers see, and the highest one that can be hidden.
    range: Range<Offset>,
    now_ms: i64,
}

impl Search {
    fn of(host: &Host, partition: &Partition) -> Option<Self> {
        let retention = lowered_retention::of(partition)?;
        let remote = partition.chain().get()?;
        let range = partition.log.log_start_offset()..lag::highest_tiered_offset(partition)? + 1;
        // The metadata may not have the last result yet.
        let last = partition
            .memory(Kind::Hiding)
            .and_then(|memory| memory.downcast::<(Retention, Offset)>().ok());
        let last = last
            .filter(|last| last.0 == retention)
            .map_or(0, |last| last.1);
        let request = lowered_retention::expiry(partition, retention, range.start.max(last));
        let now_ms = host.confirmed_ms(host.now())?;
        Some(Self {
            remote,
            retention,
            request,
            range,
            now_ms,
        })
    }

    fn may_hide_more(&self) -> bool {
        let known = self
            .remote
            .retention()
            .known_start_after_expiry(&self.request, self.now_ms);
        known.is_none_or(|start| start.min(self.range.end) > self.range.start)
    }
}

/// Returns the partition's new start, if that is higher.
async fn expired(host: &Host, partition: Arc<Partition>) -> Option<Result<Found, TieringError>> {
    let Search {
        remote,
        retention,
        request,
        range,
        now_ms,
    } = Search::of(host, &partition)?;
    let offset = match remote
        .retention()
        .start_after_expiry(&request, now_ms)
        .await
    {
        Ok(offset) => offset.min(range.end),
        Err(error) => return Some(Err(error)),
    };
    partition.remember(Kind::Hiding, Some(Arc::new((retention, offset))));
    let (topic_id, index) = partition.identity();
    let record = HideRecordsRecord {
        topic_id,
        partition: index,
        offset,
    };
    (offset > range.start).then_some(Ok((partition, retention, record)))
}

fn log(image: &Image, record: &HideRecordsRecord) {
    let Some(topic) = image.topics().by_id(record.topic_id) else {
        return;
    };
    let Some(hold) = image.undo().hold(record.topic_id) else {
        return;
    };
    let reason = "lowered retention";
    if data_log::admit(Event::RecordsRemoved, topic.name(), reason) {
        let partition = format_args!("{}-{}", topic.name(), record.partition);
        tracing::info!(
            %partition, below_offset = record.offset, reason, until_ms = hold.record.window.until_ms,
            "expired records: 'strandline undelete' restores them until the undo window ends"
        );
    }
}
