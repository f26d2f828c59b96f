//! The leader's part of `strandline topics repair-table`.

use std::collections::BTreeSet;

use strandline_hosting::{LedPartition, RepairRequest, TableScheduler};
use strandline_lake::RepairOptions;
use strandline_node::call::{Refusal, unavailable};
use strandline_node::table_messages::{LostFile, RepairTable, Repairing};

use crate::broker::Broker;

/// Maximum number of lost files in one reply.
const MAX_LISTED: usize = 1000;

/// Starts the repair, and returns without waiting for it.
pub(crate) fn start(broker: &Broker, request: &RepairTable) -> Result<Vec<Repairing>, Refusal> {
    let RepairTable {
        id,
        must_rewrite,
        must_recreate,
        accepts_loss,
        ..
    } = *request;
    let files = request.has_files.then_some(RepairOptions {
        must_rewrite,
        accepts_loss,
    });
    tables(broker)?.start_repair(
        &partitions(broker, request)?,
        RepairRequest {
            id,
            files,
            must_recreate,
        },
    );
    describe(broker, request)
}

/// Reports the progress.
pub(crate) fn describe(broker: &Broker, request: &RepairTable) -> Result<Vec<Repairing>, Refusal> {
    let (tables, mut all, mut room) = (tables(broker)?, Vec::new(), MAX_LISTED);
    for led in partitions(broker, request)? {
        let (partition, status) = (led.identity().1, tables.repair_status(&led, request.id));
        let (is_accepted, status) = (status.is_some(), status.unwrap_or_default());
        let lost = Vec::from_iter(status.lost.iter().take(room).map(|(key, it)| LostFile {
            partition,
            first_offset: it.first_offset,
            last_offset: it.last_offset,
            rows: it.rows,
            key: (it.bytes > 0).then(|| key.clone()),
        }));
        room -= lost.len();
        all.push(Repairing {
            partition,
            has_table: tables.has_table(&led),
            is_accepted,
            is_done: status.is_done,
            files: status.files as u64,
            open_files: status.open_files as u64,
            repaired_files: status.repaired_files,
            lost_rows: status.lost.iter().map(|it| it.1.rows).sum(),
            lost,
            error: status.error,
        });
    }
    Ok(all)
}

fn tables(broker: &Broker) -> Result<&TableScheduler, Refusal> {
    broker.tables.get().ok_or_else(|| {
        Refusal::Invalid(
            "the broker writes no tables, because it has no bucket to write to".to_owned(),
        )
    })
}

fn partitions(broker: &Broker, request: &RepairTable) -> Result<Vec<LedPartition>, Refusal> {
    let led = |index: &i32| {
        LedPartition::of(
            &broker
                .replicas
                .by_name(&request.topic, *index)
                .map_err(unavailable)?,
        )
        .ok_or_else(|| unavailable("the leader has changed"))
    };
    BTreeSet::from_iter(&request.partitions)
        .into_iter()
        .map(led)
        .collect()
}
