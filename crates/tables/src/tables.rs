//! The work on tables: each job is one step of one partition's table. Tiering waits only in `convert_ahead.rs`.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_config::TableFormat;
use strandline_env::Shutdown;
use strandline_hosting::work::{Job, Scan, Work, schedule};
use strandline_hosting::{Host, LedPartition, Partition};
use strandline_lake::{CurrentCatalog, Lake, LakeError, Query, current_state};
use strandline_metadata::Metadata;
use strandline_partition::work::{Kind, Need, Outcome, Room};
use strandline_tiering::RemotePartition;

use crate::convert_ahead;
use crate::folders::Folders;
use crate::guard::FolderGuard;
use crate::repairs::{RepairRequest, RepairStatus};
use crate::shared::Shared;
use crate::source::{LoggedTransactions, table_settings};
use crate::table::Table;

/// The steps of quiet partitions mostly wait for the store, and need little memory.
const JOBS_PER_WORKER: usize = 8;
/// How long a broker's stop waits for the files that are being published.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// The tables of a broker. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Tables(Arc<Shared>);

impl Tables {
    /// Creates the tables, without starting their work.
    pub fn new(
        host: &Host,
        metadata: &Metadata,
        lake: Lake,
        catalog: CurrentCatalog,
        shutdown: &Shutdown,
    ) -> Self {
        let folders = Folders::new(host, metadata, shutdown);
        Self(Arc::new(Shared {
            host: host.clone(),
            metadata: metadata.clone(),
            shutdown: shutdown.clone(),
            lake,
            catalog: Arc::new(catalog),
            guard: FolderGuard::new(host, metadata, &folders),
            folders,
            history: Mutex::default(),
            slow_until_ms: i64::MIN.into(),
            publishing: Default::default(),
            topics: Mutex::default(),
        }))
    }

    /// Waits briefly for the files that are being published, and publishes no others while the result exists.
    /// A merge that stops halfway makes queries fail until a leader continues it.
    pub async fn stop_publishing(&self) -> impl Send + use<'_> {
        let alone = self.0.publishing.write();
        self.0.host.clock.timeout(STOP_TIMEOUT, alone).await.ok()
    }

    /// Returns the waits of the requests that give a topic its name.
    pub fn guard(&self) -> &FolderGuard {
        &self.0.guard
    }

    /// Starts the conversions, and clears the folders of topics that take the name of an earlier one.
    pub fn start(&self) {
        let host = &self.0.host;
        host.convert_ahead_with(|table, remote, range| {
            Box::pin(convert_ahead::convert(table, remote, range))
        });
        schedule(host, self.clone(), &self.0.shutdown);
        let work = Arc::clone(&self.0.folders).follow_topics();
        host.tasks
            .spawn_until("watch the tables' folders", &self.0.shutdown, work);
    }

    /// Starts the repair of some partitions of one topic. A partition that is busy with another request ignores it.
    pub fn start_repair(&self, partitions: &[LedPartition], request: RepairRequest) {
        let tables: Vec<_> = partitions
            .iter()
            .filter_map(|partition| Table::of(partition, &self.0))
            .collect();
        let Some(first) = tables.first() else {
            return;
        };
        let mut exchange = first.exchange.lock();
        let mut is_new = false;
        for table in &tables {
            is_new |= exchange
                .repairs
                .start(table.partition.identity().1, request);
            table.partition.wake_table();
        }
        if is_new {
            exchange
                .tables
                .values()
                .for_each(|table| table.request_check());
            if let Some(registry) = self.0.lake.registry.get() {
                registry.forget();
            }
        }
    }

    /// Returns `None` unless the partition has accepted the request with this id. One without a table is done.
    pub fn repair_status(&self, partition: &LedPartition, id: u64) -> Option<RepairStatus> {
        if !partition.has_table() {
            return Some(RepairStatus {
                is_done: true,
                ..RepairStatus::default()
            });
        }
        let table = Table::of(partition, &self.0)?;
        table
            .exchange
            .lock()
            .repairs
            .status(partition.identity().1, id)
    }

    /// Returns the result of [`current_state`], or `None` if the partition has no open table.
    pub async fn current_state(
        &self,
        partition: &LedPartition,
        remote: &RemotePartition,
        query: &Query,
    ) -> Option<Result<(i64, String), LakeError>> {
        let topic = Table::of(partition, &self.0)?
            .exchange
            .lock()
            .table(&self.0.lake, remote.table().keys());
        let log = LoggedTransactions(partition, &self.0.host.io);
        let settings = table_settings(&partition.config());
        Some(current_state(&topic, remote, &log, settings.decoding.value, query).await)
    }

    fn table(&self, partition: &Arc<Partition>) -> Option<Arc<Table>> {
        Table::of(&LedPartition::of(partition)?, &self.0)
    }
}

impl Work for Tables {
    const KIND: Kind = Kind::Table;
    const FAILURE: &'static str = "the table cannot be updated, will try again";

    fn room(&mut self) -> Room {
        let workers = self.0.host.config.get().strandline.table_workers;
        Room {
            heavy_jobs: workers,
            ..Room::of(workers * JOBS_PER_WORKER)
        }
    }

    fn interval(&self) -> Option<Duration> {
        Some(self.0.host.scan_interval())
    }

    async fn scan(&mut self) -> Scan {
        let replicas = &self.0.host.replicas;
        let mut led =
            replicas.led_matching(|config| config.strandline_table_format != TableFormat::None);
        // A disabled table may still have files.
        let open = self
            .0
            .open()
            .into_iter()
            .filter_map(|(id, index)| replicas.by_id(id, index).ok());
        led.extend(
            open.filter(|partition| {
                partition.config().strandline_table_format == TableFormat::None
            }),
        );
        let checked = led.len();
        let due = led
            .into_iter()
            .filter_map(|partition| self.need(&partition).map(|need| (partition, need)));
        Scan {
            due: due.collect(),
            checked,
        }
    }

    fn need(&mut self, partition: &Arc<Partition>) -> Option<Need> {
        let table = self.table(partition)?;
        // Only a step can show that the failures are over.
        (table.is_due() || partition.failure(Self::KIND).is_some()).then(|| Need {
            rank: 0,
            is_heavy: table.has_backlog(),
        })
    }

    fn start(&mut self, Job { partition, .. }: Job) -> BoxFuture<'static, Outcome> {
        let table = self.table(&partition);
        Box::pin(async move {
            match table {
                Some(table) => table.step(&partition).await,
                None => Outcome::DONE,
            }
        })
    }
}
