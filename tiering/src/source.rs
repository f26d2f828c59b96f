//! Lets the uploader read ranges of the local log.

use std::io;

use bytes::Bytes;
use strandline_log::LogRange;
use strandline_types::Offset;

use crate::segment_object::{AbortedTransaction, EpochStart};
use crate::upload::source::SegmentSource;

impl SegmentSource for LogRange {
    fn base_offset(&self) -> Offset {
        self.base_offset
    }

    fn next_offset(&self) -> Offset {
        self.next_offset
    }

    fn size_in_bytes(&self) -> u64 {
        self.slice.len as u64
    }

    fn leader_epochs(&self) -> Vec<EpochStart> {
        self.leader_epochs.entries().to_vec()
    }

    fn aborted_transactions(&self) -> io::Result<Vec<AbortedTransaction>> {
        Self::aborted_transactions(self).map_err(io::Error::other)
    }

    fn producer_snapshot(&self) -> io::Result<Bytes> {
        Self::producer_snapshot(self).map_err(io::Error::other)
    }

    fn is_local_log(&self) -> bool {
        true
    }

    fn read_at(&self, position: u64, into: &mut [u8]) -> io::Result<()> {
        self.read_without_caching(position, into)
    }
}
