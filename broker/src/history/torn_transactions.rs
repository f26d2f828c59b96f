//! Lists the commits whose markers a partition has, but which a rewound coordinator has lost. Rules: H-10.
//!
//! Their other partitions may have lost or aborted their records. Nothing says which those are, so no record changes.
//!
//! **Crash safety**: each leader checks until the metadata has the partition's list for the newest rewind.

mod scan;
mod search;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strandline_calls::{Refusal, unavailable};
use strandline_env::{Backoff, BackoffOptions};
use strandline_hosting::Partition;
use strandline_log::{IMPORTED_PRODUCER, ProducerEntry};
use strandline_metadata::{Image, TornRecord};
use strandline_types::{
    Offset, ProducerId, RewindReport, TRANSACTION_STATE_TOPIC, TopicId, TornCommits,
};

use crate::broker::Broker;
use crate::coordinators::{Horizon, Memory};
use crate::history::orphaned_transactions::last_stamp;
use scan::scan;
use search::{Lost, Marker, Search};

/// A new leader needs a moment after the metadata has named it.
const MIN_PAUSE: Duration = Duration::from_secs(1);
const BACKOFF: BackoffOptions = BackoffOptions::doubling(MIN_PAUSE, Duration::from_secs(30));
/// A coordinator may have to read its whole log.
const TIMEOUT: Duration = Duration::from_secs(30);
/// After this time, the coordinators have forgotten the producers of before the rewind.
const MAX_AGE_MS: i64 = 7 * 86_400_000;
const LISTS_PER_ENTRY: usize = 100;

strandline_calls::calls! {
    /// Asks a broker's transaction coordinators which commits they still know.
    pub(crate) Recall(Request) -> Memory, "recall_commits";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    /// The offset of a metadata image with the rewinds.
    offset: i64,
    /// The rewinds up to this stamp are of no interest.
    after: i64,
    producers: BTreeSet<ProducerId>,
}

pub(crate) async fn answer(broker: &Broker, request: Request) -> Result<Memory, Refusal> {
    if broker.metadata.image().offset() < request.offset {
        return Err(unavailable("its metadata lacks the rewind"));
    }
    let transactions = Arc::clone(&broker.transactions);
    let recall = move || transactions.recall(&request.producers, request.after);
    broker.io.run(recall).await.map_err(unavailable)
}

/// Checks each led partition once for each rewind of `__transaction_state`.
pub(super) async fn list_torn(broker: &Broker) {
    let mut images = broker.metadata.subscribe();
    let mut lists = Lists::default();
    let mut backoff = Backoff::new(BACKOFF);
    let is_recent = |image: &Arc<Image>| {
        let stamp = last_stamp(image);
        stamp > 0 && broker.clock.now_ms() - stamp < MAX_AGE_MS
    };
    while images.wait_for(is_recent).await.is_ok() {
        broker.clock.sleep(MIN_PAUSE).await;
        let image = Arc::clone(&images.borrow_and_update());
        lists.check_led(broker, &image).await;
        lists.store(broker, &image).await;
        match broker
            .clock
            .timeout(backoff.next_delay(), images.changed())
            .await
        {
            Ok(Err(_)) => return,
            Ok(Ok(())) => backoff.reset(),
            Err(_) => {}
        }
    }
}

/// This broker's results, until the metadata has them.
#[derive(Debug, Default)]
struct Lists {
    made: HashMap<(TopicId, i32), TornRecord>,
    /// For each partition without markers, the stamp at which it had none.
    unmarked: HashMap<(TopicId, i32), i64>,
}

/// A partition that awaits its check.
struct Due {
    partition: Arc<Partition>,
    earlier: TornRecord,
    /// The coordinators are asked later, so they know the decisions of live producers below this offset.
    end: Offset,
    producers: Vec<(ProducerId, ProducerEntry)>,
}

impl Lists {
    async fn check_led(&mut self, broker: &Broker, image: &Image) {
        let stamp = last_stamp(image);
        let all = self.due(broker, image);
        let Some(after) = all.iter().map(|due| due.earlier.stamp).min() else {
            return;
        };
        let producers = all.iter().flat_map(|due| &due.producers);
        let request = Request {
            offset: image.offset(),
            after,
            producers: producers.map(|producer| producer.0).collect(),
        };
        let answers = Answers::ask(broker, image, request).await;
        for due in all {
            let Some(mut search) = answers.search(&due) else {
                continue;
            };
            let partition = &due.partition;
            if let Err(error) = scan(&broker.io, partition, due.end, &mut search).await {
                tracing::warn!(partition = %partition.id, %error, "cannot search for torn transactions, will try again");
                continue;
            }
            let key = (due.earlier.topic_id, due.earlier.partition);
            let ends = broker.metadata.image().rewind_history().ends(key.0, key.1);
            let mut found = search.finish(&partition.id, &ends, stamp);
            found.retain(|new| !due.earlier.commits.iter().any(|old| is_same(old, new)));
            report(broker, partition, &found);
            self.made.insert(key, extended(due.earlier, found, stamp));
        }
    }

    fn due(&mut self, broker: &Broker, image: &Image) -> Vec<Due> {
        let stamp = last_stamp(image);
        let mut all = Vec::new();
        for partition in broker.replicas.led() {
            let key = (partition.log.topic_id(), partition.id.partition);
            let known = image.rewind_history().torn(key.0, key.1);
            let known = known.into_iter().chain(self.made.get(&key));
            let earlier = known.max_by_key(|list| list.stamp);
            if earlier.is_some_and(|list| list.stamp >= stamp)
                || self.unmarked.get(&key) == Some(&stamp)
            {
                continue;
            }
            let end = partition.log.log_end_offset();
            let producers = partition.log.producers().entries().into_iter();
            let producers: Vec<_> = producers
                .filter(|(id, entry)| *id < IMPORTED_PRODUCER && entry.coordinator_epoch >= 0)
                .collect();
            if producers.is_empty() {
                self.unmarked.insert(key, stamp);
                continue;
            }
            let earlier = earlier.cloned().unwrap_or_else(|| TornRecord {
                topic_id: key.0,
                partition: key.1,
                ..TornRecord::default()
            });
            all.push(Due {
                partition,
                earlier,
                end,
                producers,
            });
        }
        all
    }

    /// Moves the results to the metadata. After a failure, they stay for the next round.
    async fn store(&mut self, broker: &Broker, image: &Image) {
        self.made.retain(|key, list| {
            let stored = image.rewind_history().torn(key.0, key.1);
            image.topics().by_id(key.0).is_some()
                && stored.is_none_or(|stored| stored.stamp < list.stamp)
        });
        let lists: Vec<_> = self.made.values().cloned().collect();
        for some in lists.chunks(LISTS_PER_ENTRY) {
            if let Err(error) = broker.metadata.list_torn(some.to_vec()).await {
                tracing::debug!(%error, "cannot store the lists of torn transactions yet");
                return;
            }
        }
    }
}

/// What the coordinators of all brokers know.
struct Answers {
    is_complete: bool,
    whole: BTreeSet<ProducerId>,
    horizons: HashMap<ProducerId, Horizon>,
    gaps: Vec<(i64, i64)>,
}

impl Answers {
    async fn ask(broker: &Broker, image: &Image, request: Request) -> Self {
        let peers = broker.peers();
        let ids = image.cluster().alive_ids().into_iter();
        let calls = ids.map(|id| broker.ask(&peers, id, Recall(request.clone()), TIMEOUT));
        let mut all = Memory::default();
        for memory in futures::future::join_all(calls).await.into_iter().flatten() {
            all.add(memory);
        }
        let topic = image.topics().by_name(TRANSACTION_STATE_TOPIC);
        Self {
            is_complete: topic.is_some_and(|topic| topic.partitions().len() == all.answered.len()),
            whole: all.whole,
            horizons: all.horizons.into_iter().collect(),
            gaps: all.gaps,
        }
    }

    /// Returns the search for a partition, or `None` if it must wait for a coordinator.
    fn search(&self, due: &Due) -> Option<Search> {
        let after = due.earlier.stamp;
        let mut search = Search::default();
        for (id, entry) in &due.producers {
            let lost = match self.horizons.get(id) {
                _ if self.whole.contains(id) => continue,
                Some(horizon) if horizon.stamp <= after => continue,
                Some(horizon) => Lost::After(horizon.clone()),
                None if self.is_complete => Lost::During(
                    self.gaps
                        .iter()
                        .copied()
                        .filter(|gap| gap.1 > after)
                        .collect(),
                ),
                None => return None,
            };
            let is_open = entry.current_txn_first_offset >= 0;
            // The repeated marker of that commit can end a later transaction.
            if is_open && lost.is_committing(&due.partition.id) {
                return None;
            }
            let last = Marker {
                producer_epoch: entry.epoch,
                coordinator_epoch: entry.coordinator_epoch,
                written_ms: entry.last_timestamp,
            };
            if is_open || !lost.follows(last) {
                search.look_for(*id, lost);
            }
        }
        Some(search)
    }
}

fn is_same(old: &TornCommits, new: &TornCommits) -> bool {
    old.producer_id == new.producer_id && old.last_offset == new.last_offset
}

fn report(broker: &Broker, partition: &Partition, found: &[TornCommits]) {
    if found.is_empty() {
        return;
    }
    let count = found.iter().map(|commits| u64::from(commits.count)).sum();
    broker.metrics.transactions.possibly_torn.inc_by(count);
    let texts: Vec<_> = found.iter().map(ToString::to_string).collect();
    tracing::warn!(
        partition = %partition.id, commits = %texts.join("; "),
        "transactions are possibly torn: their coordinator has lost their commits, so their other partitions may lack their records"
    );
}

fn extended(earlier: TornRecord, mut found: Vec<TornCommits>, stamp: i64) -> TornRecord {
    let unlisted = found.len().saturating_sub(RewindReport::MAX_LISTED);
    found.extend(earlier.commits);
    found.truncate(RewindReport::MAX_LISTED);
    TornRecord {
        stamp,
        commits: found,
        unlisted: unlisted.try_into().unwrap_or(u32::MAX),
        ..earlier
    }
}
