//! Keeps one topic's Iceberg table up to date with the partitions that this broker leads.
//!
//! It runs beside the workers, so a slow catalogue delays no conversion.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_env::{Backoff, BackoffOptions};
use strandline_hosting::Host;
use strandline_lake::{
    Catalog, CurrentCatalog, IcebergSettings, IcebergTable, Lake, LakeError, TopicTable,
};
use strandline_metadata::Metadata;
use strandline_tiering::{TableKeys, TableState, TopicLabel};
use strandline_types::TopicId;

use crate::exchange::Exchange;

/// An unchanged table is checked after this many intervals, in case an operator has dropped it.
const IDLE_INTERVALS: u32 = 10;
/// How often the broker tries to drop the table of a deleted topic.
const DROP_ATTEMPTS: u32 = 10;
/// Several brokers commit to one table, so the first failures are usually conflicts.
const QUIET_ATTEMPTS: u32 = 3;
const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_millis(200),
    max: Duration::from_secs(30),
    jitter: 0.5,
};

/// The work on one topic's table in the catalogue.
#[derive(Debug)]
pub(super) struct Registration {
    pub(super) host: Host,
    pub(super) metadata: Metadata,
    pub(super) lake: Lake,
    pub(super) catalogs: Arc<CurrentCatalog>,
    pub(super) topic: Arc<TopicTable>,
    pub(super) keys: TableKeys,
    pub(super) exchange: Arc<Mutex<Exchange>>,
}

struct Inputs {
    keys: TableKeys,
    states: BTreeMap<i32, Arc<TableState>>,
    settings: IcebergSettings,
    ticket: u64,
    must_recreate: bool,
}

impl Registration {
    /// Runs until no worker provides a state.
    pub(super) async fn run(mut self, mut catalog: Arc<Catalog>) {
        let mut table = IcebergTable::new(Arc::clone(&self.topic), Arc::clone(&catalog));
        let wake = Arc::clone(&self.exchange.lock().wake);
        let mut last_ticket = 0;
        let mut backoff = Backoff::new(BACKOFF);
        let mut idle = 0;
        // The inputs of the last update, if nothing was left to do.
        let mut settled = None;
        while let Some(Inputs {
            keys,
            states,
            settings,
            ticket,
            must_recreate,
        }) = self.inputs()
        {
            let Some(current) = self.catalogs.get() else {
                self.host.clock.sleep(self.interval()).await;
                continue;
            };
            if keys != self.keys || !Arc::ptr_eq(&current, &catalog) {
                catalog = current;
                table = self.begin_again(keys, Arc::clone(&catalog));
                settled = None;
                backoff = Backoff::new(BACKOFF);
            }
            if std::mem::replace(&mut last_ticket, ticket) != ticket {
                table.request_repair(must_recreate);
                settled = None;
                backoff = Backoff::new(BACKOFF);
            }
            let versions: Vec<_> = states.iter().map(|(at, s)| (*at, s.version)).collect();
            let name = self.name();
            name.iter().for_each(|name| table.set_name(name));
            let inputs = Some((versions, settings, name, self.topic.round()));
            let mut wait = self.interval();
            idle += 1;
            if inputs != settled || idle >= IDLE_INTERVALS {
                let is_deleted = |id| self.is_deleted(id);
                let now_ms = self.host.clock.now_ms();
                self.describe_topic(&mut table);
                let began = self.host.clock.instant();
                let updated = table.update(&states, settings, is_deleted, now_ms).await;
                wait = wait
                    .saturating_sub(self.host.clock.since(began))
                    .max(wait / 4);
                self.note_registered(&table, &states);
                match updated {
                    Ok(registered) => {
                        settled = inputs.filter(|_| !registered.has_more_work);
                        backoff = Backoff::new(BACKOFF);
                        idle = 0;
                        let mut exchange = self.exchange.lock();
                        exchange.released_versions = registered.released_versions;
                        exchange.repairs.is_misplaced = registered.is_misplaced;
                        exchange.repairs.end_update(ticket, Ok(()));
                    }
                    Err(error) => {
                        settled = None;
                        wait = backoff.next_delay();
                        self.report(&error, backoff.attempts(), ticket).await;
                    }
                }
            }
            let _ = self.host.clock.timeout(wait, wake.notified()).await;
        }
        self.host.controller.has_newest_metadata().await;
        if self.is_deleted(self.keys.topic_id) {
            self.unregister(&table).await;
        }
    }

    /// Forgets what the former table has had, after a change of the folder or of the catalogue.
    fn begin_again(&mut self, keys: TableKeys, catalog: Arc<Catalog>) -> IcebergTable {
        let mut exchange = self.exchange.lock();
        exchange.registered.clear();
        exchange.released_versions.clear();
        self.topic = exchange.table(&self.lake, keys.clone());
        self.keys = keys;
        IcebergTable::new(Arc::clone(&self.topic), catalog)
    }

    /// Returns `strandline.table.iceberg.name`, unless the topic is deleted.
    fn name(&self) -> Option<String> {
        let image = self.metadata.image();
        let own = image
            .configs()
            .topic(image.topics().by_id(self.keys.topic_id)?.name().as_str())?;
        Some(
            own.get("strandline.table.iceberg.name")
                .map_or("", |name| name.trim())
                .to_owned(),
        )
    }

    fn describe_topic(&self, table: &mut IcebergTable) {
        let image = self.metadata.image();
        if let Some(tier) = self.host.replicas.tier()
            && let Some(topic) = image.topics().by_id(self.keys.topic_id)
        {
            table.set_chains(Arc::clone(tier), topic.partitions().len());
            table.set_topic_name(topic.name().as_str());
        }
    }

    fn note_registered(&self, table: &IcebergTable, states: &BTreeMap<i32, Arc<TableState>>) {
        let registered = states
            .iter()
            .filter(|(index, state)| table.has_registered(**index, state.version));
        self.exchange
            .lock()
            .registered
            .extend(registered.map(|(index, state)| (*index, state.done.clone())));
    }

    fn inputs(&self) -> Option<Inputs> {
        let mut exchange = self.exchange.lock();
        exchange.is_served = !exchange.states.is_empty();
        let (ticket, must_recreate) = exchange.repairs.begin_update();
        if !exchange.is_served {
            exchange.repairs.end_update(ticket, Ok(()));
        }
        let settings = exchange.settings.filter(|_| exchange.is_served)?;
        Some(Inputs {
            keys: exchange.keys.clone()?,
            states: exchange.states.clone(),
            settings,
            ticket,
            must_recreate,
        })
    }

    async fn unregister(&self, table: &IcebergTable) {
        let mut backoff = Backoff::new(BACKOFF);
        // The topic can return between two attempts.
        while self.is_deleted(self.keys.topic_id)
            && let Err(error) = table.unregister().await
        {
            if backoff.attempts() >= DROP_ATTEMPTS {
                let topic = &self.keys.topic;
                return tracing::warn!(topic, %error, once = tracing::field::Empty, "the deleted topic's Iceberg table is still in the catalogue: drop it there");
            }
            self.host.clock.sleep(backoff.next_delay()).await;
        }
        // An update may have written manifests after the leaders deleted the table. The survey also finds them.
        if self.is_purged()
            && let Err(error) = self.keys.delete_all(&self.lake.bucket).await
        {
            tracing::debug!(topic = self.keys.topic, %error, "cannot delete the rest of a table");
        }
    }

    async fn report(&self, error: &LakeError, attempts: u32, ticket: u64) {
        let topic = &self.keys.topic;
        if attempts <= QUIET_ATTEMPTS {
            return tracing::debug!(topic, %error, "an update of the Iceberg table failed");
        }
        self.exchange
            .lock()
            .repairs
            .end_update(ticket, Err(error.to_string()));
        if attempts.is_power_of_two() && matches!(error, LakeError::Tiering(_)) {
            // A small file may be lost.
            self.topic.request_check();
        }
        self.host.controller.has_newest_metadata().await;
        // The series exists only while the topic has workers.
        let errors = &self.lake.metrics.catalog_errors;
        let count = errors
            .get(&TopicLabel::of(topic))
            .map(|errors| errors.inc());
        if count.is_some() && attempts.is_power_of_two() && !self.is_deleted(self.keys.topic_id) {
            tracing::warn!(topic, %error, attempts, "the Iceberg table cannot be updated, will try again");
        }
    }

    fn is_deleted(&self, id: TopicId) -> bool {
        let image = self.metadata.image();
        image.topics().by_id(id).is_none() && image.topics().was_removed(id)
    }

    /// Returns `true` if the topic cannot return. One image must answer all parts of that question.
    fn is_purged(&self) -> bool {
        let image = self.metadata.image();
        let id = self.keys.topic_id;
        let kept = image.undo().topic(id);
        image.topics().by_id(id).is_none()
            && image.topics().was_removed(id)
            && kept.is_none_or(|kept| kept.window.is_purging)
    }

    fn interval(&self) -> Duration {
        let config = self.host.config.get();
        Duration::from_millis(config.strandline.table_catalog_commit_interval_ms)
    }
}
