//! Starts and stops this broker's transaction coordinators and routes requests to them.

mod admission;
mod late_markers;
mod load;
mod marker_error;
mod markers;
mod memory;
mod remote_admission;
mod remote_markers;
mod retry;
mod rewinds;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_coordinator::Producer;
use strandline_hosting::{Partition, ProducerIds};
use strandline_metadata::Metadata;
use strandline_metadata::features::TRANSACTION_VERSION;
use strandline_transaction_coordinator::{
    Action, AddPartitionsRequest, EndTxnRequest, InitProducerIdRequest, ListedTransaction, Loader,
    Reply, Request, Transaction, TransactionConfig, TransactionError, TransactionFilter,
    TransactionShard, TransactionState,
};
use strandline_types::{ProducerId, TRANSACTION_STATE_TOPIC};

pub(crate) use marker_error::MarkerError;
pub(crate) use markers::MarkerWriter;
pub(crate) use memory::{Horizon, Memory};
pub(crate) use remote_admission::RemoteAdmission;
pub(crate) use remote_markers::{
    DECIDED_TAG, LEADER_EPOCH_TAG, RAISES_EPOCH_TAG, RemoteMarkers, SENT_TAG,
};
pub(crate) use retry::RetryPolicy;

use crate::coordinators::batches::LoadError;
use crate::coordinators::runtime::{Runtime, RuntimeContext};
use crate::coordinators::shards::Shards;
use retry::Waiters;
use rewinds::KnownRewinds;
use strandline_hosting::coordinators::{Answer, Question};

type Shard = Runtime<TransactionShard>;

/// The transaction coordinators of this broker: one for each partition of `__transaction_state`
/// that it leads.
#[derive(Debug)]
pub(crate) struct TransactionCoordinators {
    config: TransactionConfig,
    context: RuntimeContext,
    metadata: Metadata,
    producer_ids: Arc<ProducerIds>,
    markers: Arc<MarkerWriter>,
    pub(crate) shards: Shards<TransactionShard>,
    waiters: Arc<Waiters>,
    remote: RemoteAdmission,
    rewinds: Arc<KnownRewinds>,
}

impl TransactionCoordinators {
    pub(crate) fn new(
        config: TransactionConfig,
        context: RuntimeContext,
        metadata: Metadata,
        producer_ids: Arc<ProducerIds>,
        markers: Arc<MarkerWriter>,
        remote: RemoteAdmission,
    ) -> Self {
        Self {
            config,
            context,
            rewinds: Arc::new(KnownRewinds::new(metadata.clone())),
            metadata,
            producer_ids,
            markers,
            shards: Shards::default(),
            waiters: Arc::default(),
            remote,
        }
    }

    /// Starts loading a partition of `__transaction_state` in the background after this broker
    /// became its leader. Prepared commits and aborts then resume (T-32).
    pub(crate) fn on_elected(&self, partition: &Arc<Partition>, partition_count: i32) {
        let index = partition.id.partition;
        let writer = Arc::clone(&self.markers);
        let waiters = Arc::clone(&self.waiters);
        let on_action = move |shard: &Arc<Shard>, action: Action| match action {
            Action::WakeWaiters(id) => waiters.wake(&id),
            Action::WriteMarkers(markers) => markers::send(&writer, shard, markers),
        };
        // Read the epoch now. After the load, it may already belong to this shard's successor.
        let epoch = partition.leader_epoch();
        let rewinds = Arc::clone(&self.rewinds);
        let start = move |shard: &Arc<Shard>, loader: Loader| {
            rewinds.tell(shard);
            shard.call(|machine, now| machine.start(loader, epoch, now));
        };
        let config = TransactionConfig {
            value_version: self.value_version(),
            ..self.config.clone()
        };
        self.shards.elected(index, partition_count, || {
            Shard::start(
                Arc::clone(partition),
                TransactionShard::new(config),
                self.context.clone(),
                Box::new(on_action),
                load::load,
                start,
            )
        });
    }

    /// Makes the coordinators apply the newest rewinds (H-10).
    pub(crate) fn follow_rewinds(&self) {
        self.shards
            .all()
            .iter()
            .for_each(|shard| self.rewinds.tell(shard));
    }

    /// Adds what the coordinators know to the answers. Skips the partitions of `__transaction_state` in
    /// `skipped`, and those that are not ready. Returns the others. Blocks.
    pub(crate) fn answer(
        &self,
        questions: &[Question],
        skipped: &[i32],
        answers: &mut [Answer],
    ) -> Vec<i32> {
        let image = self.metadata.image();
        let mut shards = self.shards.all();
        shards.retain(|shard| {
            !skipped.contains(&shard.partition.id.partition)
                && strandline_hosting::Leader::of(&shard.partition).is_high_watermark_current()
                && shard.read(|state| state.has_applied(image.rewind_history().last_stamp()))
                && rewinds::answer(shard, &image, questions, answers)
                    .inspect_err(|error| log_unreadable(shard, error))
                    .is_ok()
        });
        shards
            .iter()
            .map(|shard| shard.partition.id.partition)
            .collect()
    }

    /// Returns what the loaded coordinators know of these producers, despite their rewinds after the
    /// one with this stamp. Blocks.
    pub(crate) fn recall(&self, producers: &BTreeSet<ProducerId>, after: i64) -> Memory {
        let image = self.metadata.image();
        let mut all = Memory::default();
        for shard in self.shards.all() {
            match memory::recall(&shard, &image, producers, after) {
                Ok(memory) => all.add(memory),
                Err(error) => log_unreadable(&shard, &error),
            }
        }
        all
    }

    /// Returns the format version of the values in `__transaction_state`. The flexible format
    /// requires a `transaction.version` of at least 1.
    fn value_version(&self) -> i16 {
        let image = self.metadata.image();
        i16::from(image.features().level(TRANSACTION_VERSION) >= 1)
    }

    /// Returns the coordinator of a transactional id if it is on this broker.
    fn shard(&self, transactional_id: &str) -> Result<Arc<Shard>, TransactionError> {
        let Some(index) = self.shards.partition_of(transactional_id) else {
            return Err(self.missing_shard_error(transactional_id));
        };
        let shard = self.shards.at(index);
        shard.ok_or(TransactionError::NotCoordinator)
    }

    /// Returns the error to report if this broker runs no transaction coordinator. This happens if
    /// `__transaction_state` does not exist, is led by other brokers, or was only just created.
    fn missing_shard_error(&self, transactional_id: &str) -> TransactionError {
        let image = self.metadata.image();
        match image.topics().by_name(TRANSACTION_STATE_TOPIC) {
            Some(_) if self.remote.coordinator(transactional_id).is_none() => {
                TransactionError::CoordinatorNotAvailable
            }
            _ => TransactionError::NotCoordinator,
        }
    }

    async fn submit(&self, request: Request) -> Result<Reply, TransactionError> {
        // T-1, T-2: these checks apply even if another broker is the coordinator.
        self.config.validate_request(&request)?;
        let shard = self.shard(request.transactional_id())?;
        self.rewinds.tell(&shard);
        let fresh = if shard.read(|machine| machine.wants_producer_id(&request)) {
            let id = self.producer_ids.next(&self.metadata).await;
            Some(id.map_err(|_| TransactionError::CoordinatorNotAvailable)?)
        } else {
            None
        };
        let reply = shard.submit(None, |machine, id, now| {
            machine.handle(id, request, fresh, now)
        });
        reply.await.ok_or(TransactionError::NotCoordinator)
    }

    async fn init_producer_id(
        &self,
        request: InitProducerIdRequest,
    ) -> Result<Producer, TransactionError> {
        match self.submit(Request::InitProducerId(request)).await? {
            Reply::InitProducerId(result) => result,
            Reply::AddPartitions(_) | Reply::EndTxn(_) => Err(TransactionError::UnknownServerError),
        }
    }

    async fn add_partitions(&self, request: AddPartitionsRequest) -> Result<(), TransactionError> {
        match self.submit(Request::AddPartitions(request)).await? {
            Reply::AddPartitions(result) => result,
            Reply::InitProducerId(_) | Reply::EndTxn(_) => {
                Err(TransactionError::UnknownServerError)
            }
        }
    }

    /// Commits or aborts a transaction (T-30…T-33).
    pub(crate) async fn end(
        &self,
        request: EndTxnRequest,
    ) -> Result<Option<Producer>, TransactionError> {
        if request.committed && self.awaits_rewind(&request.transactional_id) {
            return Err(TransactionError::ConcurrentTransactions);
        }
        match self.submit(Request::EndTxn(request)).await? {
            Reply::EndTxn(result) => result,
            Reply::InitProducerId(_) | Reply::AddPartitions(_) => {
                Err(TransactionError::UnknownServerError)
            }
        }
    }

    /// Returns `true` if a coming rewind will abort the id's transaction. A commit must not overtake it (H-10).
    fn awaits_rewind(&self, transactional_id: &str) -> bool {
        let image = self.metadata.image();
        let is_doomed = |transaction: &Transaction| {
            let mut partitions = transaction.partitions.iter();
            transaction.state == TransactionState::Ongoing
                && partitions.any(|partition| rewinds::awaits_rewind(&image, partition))
        };
        self.shard(transactional_id).is_ok_and(|shard| {
            shard.read(|machine| machine.describe(transactional_id).is_ok_and(is_doomed))
        })
    }

    /// Returns the state of one transactional id for DescribeTransactions.
    pub(crate) fn describe(&self, transactional_id: &str) -> Result<Transaction, TransactionError> {
        self.shard(transactional_id)?
            .read(|machine| machine.describe(transactional_id).cloned())
    }

    /// Lists the transactions that this broker coordinates, sorted by id.
    pub(crate) fn list(
        &self,
        filter: &TransactionFilter,
    ) -> Result<Vec<ListedTransaction>, TransactionError> {
        let now_ms = self.context.clock.now_ms();
        let mut out = Vec::new();
        for shard in self.shards.all() {
            match shard.read(|machine| machine.list(filter, now_ms)) {
                Ok(transactions) => out.extend(transactions),
                // Skip shards that this broker no longer coordinates.
                Err(TransactionError::NotCoordinator) => {}
                Err(e) => return Err(e),
            }
        }
        out.sort_unstable_by(|a, b| a.transactional_id.cmp(&b.transactional_id));
        Ok(out)
    }

    /// Returns the number of transactional ids in each state on this broker.
    pub(crate) fn state_counts(&self) -> BTreeMap<TransactionState, usize> {
        let mut sum = BTreeMap::new();
        for shard in self.shards.all() {
            for (state, count) in shard.read(TransactionShard::state_counts) {
                *sum.entry(state).or_insert(0) += count;
            }
        }
        sum
    }

    /// Returns the age of the oldest open transaction in ms, or 0 if there is none.
    pub(crate) fn longest_open_ms(&self) -> i64 {
        let shards = self.shards.all();
        let starts = shards.iter();
        let starts = starts.filter_map(|s| s.read(TransactionShard::oldest_open_start_ms));
        let now_ms = self.context.clock.now_ms();
        starts
            .min()
            .map_or(0, |oldest| now_ms.saturating_sub(oldest).max(0))
    }
}

fn log_unreadable(shard: &Shard, error: &LoadError) {
    tracing::warn!(partition = %shard.partition.id, %error, "cannot read the outcomes of past transactions");
}

#[cfg(test)]
mod tests {
    impl super::TransactionCoordinators {
        /// Runs expired timers, for tests that advance the clock manually.
        pub(crate) fn tick(&self) {
            for shard in self.shards.all() {
                shard.call(strandline_coordinator::Machine::on_tick);
            }
        }

        /// Returns `true` if no coordinator has pending writes or requests.
        pub(crate) fn is_settled(&self) -> bool {
            let shards = self.shards.all();
            let mut shards = shards.iter();
            shards.all(|shard| shard.read(super::TransactionShard::is_settled))
        }
    }
}
