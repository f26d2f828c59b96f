//! The end of a history. No fault or producer is left, so everything must be complete.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_tiering::{VerifyProgress, verify_bucket};
use strandline_types::Offset;

use super::ledger::{Ledger, Number};
use super::topics::{EVENTS, Place, ROWS};
use super::transactions::Outcome;
use crate::clients::client::{Client, KeyType};
use crate::clients::operator::{self, eventually};
use crate::clients::reader::Reader;
use crate::clients::{JOB_PLACE, JOBS, QUEUE_PLACE, Workload, committed};
use crate::cluster::{Cluster, NODE_IDS};
use crate::world::{DAY, HOUR, system};

type Records = BTreeMap<Offset, Number>;

pub(crate) async fn audit(cluster: &Cluster, workload: &Workload) {
    operator::await_whole().await;
    await_queue(workload).await;
    operator::take_cut().await;
    // The last records become due for the bucket and the table.
    cluster.leap(DAY + HOUR);
    operator::await_whole().await;
    for place in Place::all() {
        await_expiry(workload, place).await;
        await_upload(workload, place).await;
    }
    let mut rows = Records::new();
    for place in Place::all() {
        for node in NODE_IDS {
            let records = read_replica(workload, node, place).await;
            check_newest_values(&workload.ledger.borrow(), place, &records);
            if place.topic == &ROWS {
                rows = records;
            }
        }
    }
    for job in JOBS {
        check_job_offset(workload, job.name).await;
    }
    workload.ledger.borrow().check_transactions_are_whole();
    await_table(workload, &rows).await;
    let needs_runs = has_indexed_records(&workload.ledger.borrow());
    verify(&cluster.bucket, needs_runs).await;
}

/// Returns the committed records of a partition, as one replica serves them.
async fn read_replica(workload: &Workload, node: i32, place: Place) -> Records {
    let what = format!("node {node} to serve all of {place:?}");
    eventually(&what, async || {
        let mut reader = Reader::new(workload);
        let mut offsets = reader.offsets(place).await?;
        (offsets.end >= workload.ledger.borrow().known_end(place)).then_some(())?;
        let mut records = Records::new();
        let mut empty_responses = 0;
        while !offsets.is_empty() {
            let reading = reader.fetch(node, place, offsets.start, None).await?;
            empty_responses += u32::from(reading.offsets.is_empty());
            (empty_responses < 20).then_some(())?;
            offsets.start = reading.offsets.end;
            records.extend(reading.records);
        }
        Some(records)
    })
    .await
}

/// A tombstone may go, but only with the values before it.
fn check_newest_values(ledger: &Ledger, place: Place, records: &Records) {
    let keys = records
        .iter()
        .map(|(offset, number)| (&ledger.writes[*number].key, *offset));
    let newest = BTreeMap::from_iter(keys);
    for (offset, number) in ledger.log(place) {
        let write = &ledger.writes[number];
        let found = newest.get(&write.key);
        assert!(
            !ledger.is_committed(write) || found.is_none_or(|found| *found >= offset),
            "revived: {place:?} has the value at {found:?}, in place of {write:?}"
        );
    }
}

/// Checks that no trimmed record has returned, before retention could hide that.
pub(crate) async fn check_trims(workload: &Workload) {
    let trims = workload.ledger.borrow().trims.clone();
    for trim in trims {
        let offsets = eventually("a log start", async || {
            Reader::new(workload).offsets(trim.place).await
        })
        .await;
        assert!(
            offsets.start >= trim.end,
            "revived: the log has {offsets:?}, after {trim:?}"
        );
    }
}

/// An object goes with its newest record. After an outage of the store, it may span seven days, and a merge adds seven.
async fn await_expiry(workload: &Workload, place: Place) {
    let Some(retention) = place.topic.retention else {
        return;
    };
    eventually(&format!("the retention of {place:?}"), async || {
        let start = Reader::new(workload).offsets(place).await?.start;
        let ledger = workload.ledger.borrow();
        let mut kept = ledger.log(place).filter(|(offset, _)| *offset >= start);
        let oldest = system::wall_time() - retention - 14 * DAY;
        kept.all(|(_, number)| ledger.writes[number].time > oldest)
            .then_some(())
    })
    .await;
}

async fn await_upload(workload: &Workload, place: Place) {
    if place.topic.is_compacted {
        return;
    }
    eventually(&format!("the upload of {place:?}"), async || {
        let untiered = Reader::new(workload).first_untiered(place).await?;
        (untiered >= workload.ledger.borrow().known_end(place)).then_some(())
    })
    .await;
}

async fn await_queue(workload: &Workload) {
    eventually("the queue to deliver each record", async || {
        let ledger = workload.ledger.borrow();
        let delivered = &workload.deliveries.borrow().delivered;
        let missing = ledger.log(QUEUE_PLACE).find(|(offset, number)| {
            let write = &ledger.writes[*number];
            ledger.is_committed(write)
                && !ledger.may_be_removed(*offset, write)
                && !delivered.contains(number)
        });
        missing.inspect(|(offset, _)| tracing::info!(offset, "not delivered yet"));
        missing.is_none().then_some(())
    })
    .await;
}

/// The group's commit has the number of the last committed transaction.
async fn check_job_offset(workload: &Workload, job: &str) {
    let commit = eventually("the offset of the transactions", async || {
        let mut client = Client::default();
        let coordinator = client.coordinator(job, KeyType::Group).await?;
        committed(&mut client, coordinator, job, JOB_PLACE).await
    })
    .await;
    let found = commit.metadata.and_then(|number| number.parse().ok());
    let transactions = &mut workload.ledger.borrow_mut().transactions;
    for number in transactions.of(job) {
        match Some(number).cmp(&found) {
            Ordering::Less => {}
            Ordering::Equal => transactions.decide(number, Outcome::Committed, "its group"),
            Ordering::Greater => transactions.decide(number, Outcome::Aborted, "its group"),
        }
    }
}

/// The table gets each committed record once.
async fn await_table(workload: &Workload, records: &Records) {
    eventually("the table to have the committed records", async || {
        let found = workload.queries.rows(ROWS.name).await?;
        tracing::info!(
            found = found.len(),
            expected = records.len(),
            "rows of the table"
        );
        let offsets = found.iter().map(|row| &row.offset);
        offsets.eq(records.keys()).then_some(())
    })
    .await;
}

/// In a quiet history, all of them may have expired.
fn has_indexed_records(ledger: &Ledger) -> bool {
    let places = Place::all().filter(|place| place.topic == &EVENTS);
    let mut records = places.flat_map(|place| ledger.log(place));
    records.any(|(offset, number)| !ledger.may_be_removed(offset, &ledger.writes[number]))
}

async fn verify(bucket: &Arc<Bucket>, needs_runs: bool) {
    let report = verify_bucket(bucket, 0, &VerifyProgress::default())
        .await
        .unwrap();
    assert!(
        report.findings.problems == 0,
        "damaged bucket: {:?}",
        report.findings.listed
    );
    assert!(
        report.segments > 0 && (report.runs > 0 || !needs_runs) && report.table_files > 0,
        "unused: {report:?}"
    );
}
