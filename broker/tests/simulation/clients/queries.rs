//! Queries the table's files, as DuckDB does: it lists them, and then opens each one.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::RowAccessor as _;
use strandline_bucket::Bucket;

use super::Workload;
use crate::oracle::table::{OTHER_NAME, Row, Whereabouts};
use crate::oracle::topics::ROWS;
use crate::world::pause;

const FOLDERS: [&str; 2] = [ROWS.name, OTHER_NAME];

pub(crate) struct Queries {
    bucket: Arc<Bucket>,
    /// No key is used twice, so each file is read once. A blocker has `None`.
    files: RefCell<BTreeMap<String, Option<Vec<Row>>>>,
}

impl Queries {
    pub(crate) fn new(bucket: Arc<Bucket>) -> Self {
        let files = RefCell::default();
        Self { bucket, files }
    }

    /// Returns the sorted rows in a folder, or `None` if the query fails.
    pub(crate) async fn rows(&self, folder: &str) -> Option<Vec<Row>> {
        let prefix = format!("tables/{folder}/");
        let listed = self.bucket.list(&prefix, None).await.unwrap();
        let keys = Vec::from_iter(listed.into_iter().map(|object| object.key));
        tracing::debug!(folder, ?keys, "a query");
        let mut rows = Vec::new();
        for key in keys.into_iter().filter(|key| key.ends_with(".parquet")) {
            if !self.files.borrow().contains_key(&key) {
                let file = self.bucket.get(&key).await.ok()?;
                self.files.borrow_mut().insert(key.clone(), rows_in(file));
            }
            rows.extend(self.files.borrow()[&key].as_ref()?);
        }
        rows.sort_by_key(|row: &Row| row.offset);
        Some(rows)
    }
}

fn rows_in(file: Bytes) -> Option<Vec<Row>> {
    let reader = SerializedFileReader::new(file).ok()?;
    let rows = reader.get_row_iter(None).unwrap().map(|row| {
        let row = row.unwrap();
        let column = |name| row.get_column_iter().position(|it| it.0 == name).unwrap();
        let value = row.get_bytes(column("value")).unwrap();
        Row {
            offset: row.get_long(column("offset")).unwrap(),
            number: value.as_utf8().unwrap().parse().unwrap(),
        }
    });
    Some(rows.collect())
}

pub(super) async fn keep_querying(workload: &Workload) {
    loop {
        pause(0..300).await;
        query(workload).await;
    }
}

/// Queries each folder once.
pub(crate) async fn query(workload: &Workload) {
    for folder in FOLDERS {
        if let Some(rows) = workload.queries.rows(folder).await {
            let ledger = &mut workload.ledger.borrow_mut();
            (workload.table.borrow_mut()).check_query(ledger, folder, &rows);
        }
    }
}

/// Returns `Some` if the queries of all topics succeed, and all agree with these whereabouts.
pub(super) async fn find(workload: &Workload, whereabouts: Whereabouts) -> Option<()> {
    for folder in FOLDERS {
        let rows = match workload.queries.rows(folder).await {
            // Blockers can stay under a name that no topic has.
            None if folder == OTHER_NAME && whereabouts != Whereabouts::In(OTHER_NAME) => continue,
            rows => rows?,
        };
        let ledger = &workload.ledger.borrow();
        let fault = (workload.table.borrow()).fault_of(ledger, whereabouts, folder, &rows);
        fault.is_none().then_some(())?;
    }
    Some(())
}
