//! The leader's part of `strandline topics repair-table`.

use std::collections::BTreeSet;

use strandline_calls::tables::{LostFile, RepairTable, Repairing};
use strandline_calls::{Refusal, unavailable};
use strandline_hosting::LedPartition;
use strandline_lake::RepairOptions;
use strandline_tables::{RepairRequest, Tables};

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
        must_start_over: request.must_start_over,
    });
    tables(broker)?.start_repair(
        &partitions(broker, &request.topic, &request.partitions)?,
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
    let tables = tables(broker)?;
    let mut all = Vec::new();
    let mut room = MAX_LISTED;
    for led in partitions(broker, &request.topic, &request.partitions)? {
        let partition = led.identity().1;
        let status = tables.repair_status(&led, request.id);
        let is_accepted = status.is_some();
        let status = status.unwrap_or_default();
        let lost = Vec::from_iter(status.lost.iter().take(room).map(|(key, file)| LostFile {
            partition,
            first_offset: file.first_offset,
            last_offset: file.last_offset,
            rows: file.rows,
            key: (file.bytes > 0).then(|| key.clone()),
        }));
        room -= lost.len();
        all.push(Repairing {
            partition,
            has_table: led.has_table(),
            is_accepted,
            is_done: status.is_done,
            files: status.files as u64,
            open_files: status.open_files as u64,
            repaired_files: status.repaired_files,
            lost_rows: status.lost.iter().map(|lost| lost.1.rows).sum(),
            lost,
            unchanged_files: request.must_rewrite.then_some(status.final_files as u64),
            is_misplaced: status.is_misplaced,
            undecodable_files: Some(status.undecodable_files as u64).filter(|count| *count > 0),
            error: status.error,
        });
    }
    Ok(all)
}

pub(super) fn tables(broker: &Broker) -> Result<&Tables, Refusal> {
    broker.tables.get().ok_or_else(|| {
        Refusal::Invalid(
            "the broker writes no tables, because it has no bucket to write to".to_owned(),
        )
    })
}

pub(super) fn partitions(
    broker: &Broker,
    topic: &str,
    indexes: &[i32],
) -> Result<Vec<LedPartition>, Refusal> {
    let led = |index: &i32| {
        LedPartition::of(
            &broker
                .replicas
                .by_name(topic, *index)
                .map_err(unavailable)?,
        )
        .ok_or_else(|| unavailable("the leader has changed"))
    };
    BTreeSet::from_iter(indexes).into_iter().map(led).collect()
}
