//! Batches for the tests of this crate.

use strandline_records::{Attributes, Batch, BatchHeader, Compression, EndTransactionMarker};
use strandline_types::TimestampType;

/// Parameters of a test batch. Its records are filler bytes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BatchSpec {
    pub(crate) count: i32,
    pub(crate) size: usize,
    pub(crate) timestamp: i64,
    pub(crate) producer: Option<(i64, i16, i32)>,
    pub(crate) transactional: bool,
}

impl Default for BatchSpec {
    fn default() -> Self {
        Self {
            count: 1,
            size: 20,
            timestamp: 1000,
            producer: None,
            transactional: false,
        }
    }
}

impl BatchSpec {
    pub(crate) fn build(self) -> Batch {
        let (producer_id, producer_epoch, base_sequence) = self.producer.unwrap_or((-1, -1, -1));
        let header = BatchHeader {
            base_offset: 0,
            batch_length: 0,
            partition_leader_epoch: -1,
            magic: 2,
            crc: 0,
            attributes: Attributes::new(
                Compression::None,
                TimestampType::CreateTime,
                self.transactional,
                false,
            ),
            last_offset_delta: self.count - 1,
            base_timestamp: self.timestamp,
            max_timestamp: self.timestamp,
            producer_id,
            producer_epoch,
            base_sequence,
            record_count: self.count,
        };
        Batch::build(&header, vec![7; self.size].into())
    }
}

/// Builds a transaction marker.
pub(crate) fn marker_batch(pid: i64, epoch: i16, is_abort: bool, coordinator_epoch: i32) -> Batch {
    let marker = EndTransactionMarker {
        committed: !is_abort,
        coordinator_epoch,
    };
    marker.to_batch(pid, epoch, 1000).unwrap()
}
