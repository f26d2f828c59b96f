//! The state that one topic's workers, its registration and an operator's requests share.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::Arc;

use strandline_lake::{IcebergSettings, Lake, TopicTable};
use strandline_tiering::{TableKeys, TableState};
use strandline_types::Offset;
use tokio::sync::Notify;

use crate::folders::Clearing;
use crate::repairs::Repairs;

#[derive(Debug, Default)]
pub(super) struct Exchange {
    /// A topic that was restored under another name can have two.
    pub(super) tables: HashMap<TableKeys, Arc<TopicTable>>,
    /// The newest published state of each partition. Empty if the topic has no Iceberg table.
    pub(super) states: BTreeMap<i32, Arc<TableState>>,
    /// The keys of the files of these states.
    pub(super) keys: Option<TableKeys>,
    /// The work that clears the folder of these keys.
    pub(super) folder: Option<(TableKeys, Clearing)>,
    pub(super) settings: Option<IcebergSettings>,
    /// The offsets of each partition that the Iceberg table is known to have.
    pub(super) registered: HashMap<i32, Vec<Range<Offset>>>,
    pub(super) released_versions: HashMap<i32, u64>,
    /// Whether a registration is running.
    pub(super) is_served: bool,
    /// Ends the registration's pause.
    pub(super) wake: Arc<Notify>,
    pub(super) repairs: Repairs,
    /// The age of each partition's oldest append without rows.
    pub(super) lag_seconds: HashMap<i32, i64>,
}

impl Exchange {
    /// Keeps a partition out of the Iceberg table's next updates.
    pub(super) fn withdraw(&mut self, partition: i32) {
        self.registered.remove(&partition);
        self.states.remove(&partition);
    }

    pub(super) fn table(&mut self, lake: &Lake, keys: TableKeys) -> Arc<TopicTable> {
        Arc::clone(
            self.tables
                .entry(keys)
                .or_insert_with_key(|keys| TopicTable::new(lake.clone(), keys.clone())),
        )
    }
}
