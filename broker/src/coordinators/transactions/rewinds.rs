//! Tells the transaction coordinators of rewinds, and reads their history for rewound partitions. Rules: H-10.

use std::collections::HashSet;
use std::sync::Arc;

use arc_swap::ArcSwap;
use strandline_coordinator::MAX_DECOMPRESSED_BYTES;
use strandline_hosting::Partition;
use strandline_hosting::coordinators::{Answer, Question};
use strandline_metadata::{Image, Metadata};
use strandline_records::records;
use strandline_transaction_coordinator::{
    History, RecordKey, Rewinds, TransactionShard, decode_value,
};
use strandline_types::{OpenTransaction, Outcome, TopicId, TopicPartition};

use crate::coordinators::batches::{self, LoadError};
use crate::coordinators::runtime::Runtime;

type Shard = Runtime<TransactionShard>;

/// The history is read from this long before the first time in question, because a decision precedes its end.
const LEAD_MS: i64 = 60_000 + History::MAX_SKEW_MS;

/// The rewinds of the newest image.
#[derive(Debug)]
pub(super) struct KnownRewinds {
    metadata: Metadata,
    known: ArcSwap<Rewinds>,
}

impl KnownRewinds {
    pub(super) fn new(metadata: Metadata) -> Self {
        let known = ArcSwap::default();
        Self { metadata, known }
    }

    pub(super) fn newest(&self) -> Arc<Rewinds> {
        let image = self.metadata.image();
        let known = self.known.load_full();
        if image.rewind_history().last_stamp() <= known.last_stamp {
            return known;
        }
        let mut next = Rewinds {
            last_stamp: image.rewind_history().last_stamp(),
            ..Rewinds::default()
        };
        for rewind in image.rewind_history().rewinds_after(0) {
            let mut names = names(&image, (rewind.topic_id, rewind.partition)).into_iter();
            next.stamps
                .extend(names.next().map(|name| (name, rewind.stamp)));
            let deleted_ms = image
                .rewind_history()
                .restored(rewind.topic_id)
                .map_or(0, |restored| restored.deleted_ms);
            next.renamed
                .extend(names.map(|name| (name, (rewind.stamp, deleted_ms))));
        }
        let next = Arc::new(next);
        self.known.store(Arc::clone(&next));
        next
    }

    /// Makes a shard apply the newest rewinds.
    pub(super) fn tell(&self, shard: &Arc<Shard>) {
        let rewinds = self.newest();
        if rewinds.last_stamp > 0 {
            shard.call(|machine, now| machine.follow(rewinds, &shard.partition.id, now));
        }
    }
}

/// Returns `true` if every replica of the partition may have lost records, and its rewind is still to come.
pub(super) fn awaits_rewind(image: &Image, partition: &TopicPartition) -> bool {
    let Some(topic) = image.topics().by_name(&partition.topic) else {
        return false;
    };
    let Some(state) = topic.partition(partition.partition) else {
        return false;
    };
    match (state.leader, state.unclean_epoch()) {
        (None, _) => state.state().awaits_log_ends(),
        // A topic that an old release has undeleted has such an epoch too, and serves.
        (Some(_), Some(epoch)) if state.isr.len() < state.replicas.len() => image
            .rewind_history()
            .last_rewind(topic.id(), partition.partition)
            .is_none_or(|rewind| rewind.leader_epoch < epoch),
        (Some(_), _) => false,
    }
}

/// Returns a partition's name, and the one that it had before an undelete, if that differs.
fn names(image: &Image, key: (TopicId, i32)) -> Vec<TopicPartition> {
    let (id, index) = key;
    let Some(name) = image.topics().by_id(id).map(|topic| topic.name()) else {
        return Vec::new();
    };
    let former = image
        .rewind_history()
        .restored(id)
        .map(|restored| &restored.former_name)
        .filter(|former| *former != name);
    let all = std::iter::once(name).chain(former);
    all.map(|name| TopicPartition::new(name.clone(), index))
        .collect()
}

/// Adds what one shard knows to the answers. The shard must have applied the rewinds. Blocks.
pub(super) fn answer(
    shard: &Shard,
    image: &Image,
    questions: &[Question],
    answers: &mut [Answer],
) -> Result<(), LoadError> {
    let names: Vec<_> = questions
        .iter()
        .map(|question| names(image, question.partition))
        .collect();
    // This comes first: a producer that is not live has its last outcome in the log.
    let live: HashSet<_> = match questions.iter().any(|question| question.is_serving) {
        true => shard.read(|state| state.live_producers().collect()),
        false => HashSet::new(),
    };
    let known_ms = |transaction: &OpenTransaction| {
        transaction.unfinished_ms.max(
            transaction
                .previous_marker_ms
                .max(transaction.later_marker_ms)
                .unwrap_or(0),
        )
    };
    let times = questions.iter().flat_map(|question| {
        question
            .open
            .iter()
            .map(known_ms)
            .chain(question.lost_since_ms)
    });
    // A decision can wait for its markers for any length of time, and has no later record until then.
    let oldest_ms = shard.read(|state| state.oldest_open_start_ms());
    let times = times
        .chain(oldest_ms.filter(|_| questions.iter().any(|question| !question.open.is_empty())));
    let mut history = History::of(names.iter().flatten().cloned().collect());
    if let Some(since_ms) = times.min() {
        read(
            &shard.partition,
            since_ms.saturating_sub(LEAD_MS),
            &mut history,
        )?;
    }
    for ((question, names), answer) in questions.iter().zip(&names).zip(answers) {
        answer
            .outcomes
            .extend(question.open.iter().filter_map(|open| {
                let is_pending = question.is_serving && live.contains(&open.producer_id);
                let outcome = is_pending
                    .then_some(Outcome::Pending)
                    .or_else(|| history.outcome(names, open));
                Some((open.producer_id, outcome?))
            }));
        let rewind = image
            .rewind_history()
            .last_rewind(question.partition.0, question.partition.1);
        let stamp = rewind.map_or(i64::MAX, |rewind| rewind.stamp);
        let torn = question
            .lost_since_ms
            .into_iter()
            .flat_map(|since_ms| history.committed_since(names, since_ms, stamp));
        answer.torn.extend(torn.map(str::to_owned));
        for (name, rewind) in names.iter().zip(rewind.into_iter().cycle()) {
            shard.read(|state| {
                answer.fenced.extend(
                    state
                        .fenced_for(name, rewind.stamp)
                        .map(ToString::to_string),
                )
            });
        }
    }
    Ok(())
}

fn read(partition: &Partition, since_ms: i64, history: &mut History) -> Result<(), LoadError> {
    let log = &partition.log;
    let end = partition.log.high_watermark();
    let Some(first) = log.time_lookup().offset_for_timestamp(since_ms, end)? else {
        return Ok(());
    };
    // The batch before it shows whether compaction has removed records in between.
    let mut next = (first.offset - 1).max(log.log_start_offset());
    batches::for_each_from(partition, next, |batch| {
        let header = batch.header();
        if header.base_offset > next
            || i64::from(header.record_count) < header.next_offset() - header.base_offset
        {
            history.note_gap(header.max_timestamp);
        }
        next = header.next_offset();
        if header.base_offset >= end || header.attributes.is_control() {
            return Ok(());
        }
        for record in records(batch, MAX_DECOMPRESSED_BYTES)? {
            let record = record?;
            let key = record.key.as_deref().map(RecordKey::decode);
            match (key, record.value.as_deref().map(decode_value)) {
                (Some(Ok(RecordKey::TransactionalId(id))), Some(Ok(transaction))) => {
                    history.feed(&id, &transaction)
                }
                (_, None) => {}
                _ => history.note_gap(header.max_timestamp),
            }
        }
        Ok(())
    })
}
