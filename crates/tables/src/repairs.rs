//! Follows the repairs that an operator has requested for one topic, without I/O.
//!
//! A partition first checks and repairs its files. One update of the Iceberg table then ends its repair.

use std::collections::HashMap;

use strandline_lake::RepairOptions;
use strandline_tiering::TableFile;

/// An operator's request.
#[derive(Debug, Clone, Copy)]
pub struct RepairRequest {
    /// A repeated request has the same id.
    pub id: u64,
    /// `None` only updates the Iceberg table.
    pub files: Option<RepairOptions>,
    /// Whether to replace the table in the catalogue.
    pub must_recreate: bool,
}

/// The progress of one partition.
#[derive(Debug, Clone, Default)]
pub struct RepairStatus {
    /// Whether nothing is left to do.
    pub is_done: bool,
    /// The files in the table.
    pub files: usize,
    /// The files that await their check or repair.
    pub open_files: usize,
    /// The files that were written again.
    pub repaired_files: u64,
    /// The files that the log cannot provide again.
    pub final_files: usize,
    /// The files that a rewrite has kept, because their records can no longer be decoded.
    pub undecodable_files: usize,
    /// The lost files with their keys.
    pub lost: Vec<(String, TableFile)>,
    /// Whether the catalogue has given the table a location that lacks its files.
    pub is_misplaced: bool,
    /// A repeated failure.
    pub error: Option<String>,
}

#[derive(Debug)]
pub(super) struct Job {
    pub(super) request: RepairRequest,
    pub(super) status: RepairStatus,
    /// The update of the Iceberg table that ends the job. It is known once the files are repaired.
    ticket: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Repairs {
    jobs: HashMap<i32, Job>,
    issued: u64,
    served: u64,
    /// The last request that has replaced the Iceberg table, and whether the registration must still learn that.
    recreation: Option<(u64, bool)>,
    catalog_error: Option<String>,
    /// As of the last update. See [`RepairStatus::is_misplaced`].
    pub(super) is_misplaced: bool,
}

impl Repairs {
    /// Returns `false` if the request is known, or another one is in progress.
    pub(super) fn start(&mut self, index: i32, request: RepairRequest) -> bool {
        match self.jobs.get(&index).map(|job| job.request.id) {
            Some(id) if id == request.id => return false,
            Some(id)
                if self
                    .status(index, id)
                    .is_some_and(|status| !status.is_done && status.error.is_none()) =>
            {
                return false;
            }
            _ => {}
        }
        self.jobs.insert(
            index,
            Job {
                request,
                status: RepairStatus::default(),
                ticket: None,
            },
        );
        true
    }

    pub(super) fn status(&self, index: i32, id: u64) -> Option<RepairStatus> {
        let job = self.jobs.get(&index).filter(|job| job.request.id == id)?;
        let mut status = job.status.clone();
        if let Some(ticket) = job.ticket {
            status.is_done = ticket <= self.served;
            status.is_misplaced = self.is_misplaced && status.is_done && ticket > 0;
            status.error = self.catalog_error.clone().filter(|_| !status.is_done);
        }
        Some(status)
    }

    /// Returns the job whose files are not repaired yet.
    pub(super) fn open(&mut self, index: i32) -> Option<&mut Job> {
        self.jobs.get_mut(&index).filter(|job| job.ticket.is_none())
    }

    /// Records that the files of the request with this id are repaired.
    pub(super) fn finish_files(&mut self, index: i32, id: Option<u64>, is_registered: bool) {
        let ticket = if is_registered { self.issued + 1 } else { 0 };
        let Some(job) = self.open(index).filter(|job| Some(job.request.id) == id) else {
            return;
        };
        job.ticket = Some(ticket);
        let request = job.request;
        if is_registered {
            self.issued = ticket;
            self.catalog_error = None;
            if request.must_recreate
                && self
                    .recreation
                    .is_none_or(|recreation| recreation.0 != request.id)
            {
                self.recreation = Some((request.id, true));
            }
        }
    }

    pub(super) fn forget(&mut self, index: i32) {
        self.jobs.remove(&index);
    }

    /// Returns the ticket that an update which begins now serves, and whether it must replace the table.
    pub(super) fn begin_update(&mut self) -> (u64, bool) {
        (
            self.issued,
            self.recreation
                .as_mut()
                .is_some_and(|recreation| std::mem::take(&mut recreation.1)),
        )
    }

    pub(super) fn end_update(&mut self, ticket: u64, result: Result<(), String>) {
        if result.is_ok() {
            self.served = ticket;
        }
        self.catalog_error = result.err().filter(|_| ticket == self.issued);
    }
}
