//! Carries the arrival times of segments to a replica that copies them later. Rules: H-16.
//!
//! **Crash safety**: a file that has not got its earlier time yet only keeps its records longer.

use std::ops::Range;
use std::sync::Arc;

use strandline_types::Offset;

use crate::local_log::LocalLog;
use crate::pending_writes::WriteItem;

/// Reads and corrects when the records of a log arrived.
#[derive(Debug)]
pub struct LogArrivals {
    local: Arc<LocalLog>,
}

impl LogArrivals {
    pub(crate) fn new(local: Arc<LocalLog>) -> Self {
        Self { local }
    }

    /// Returns the end of the segment that has `offset`, and the time of its last write.
    pub fn of_segment_at(&self, offset: Offset) -> Option<(Offset, i64)> {
        let state = self.local.lock_state();
        let (segment, next_base) = state.segments().floor(offset)?;
        let end = next_base.unwrap_or_else(|| self.local.offsets.log_end());
        Some((end, segment.modified_ms))
    }

    /// Notes that these offsets had arrived by `arrival_ms`. It applies to the segments that end among them.
    pub fn backdate(&self, offsets: Range<Offset>, arrival_ms: i64) {
        let mut state = self.local.lock_state();
        if self.local.check_open(&state).is_err() {
            return;
        }
        let segments = state.segments().with_ends(self.local.offsets.log_end());
        let bases: Vec<_> = segments
            .filter(|(segment, end)| {
                offsets.contains(&(end - 1)) && segment.size > 0 && segment.modified_ms > arrival_ms
            })
            .map(|(segment, _)| segment.base_offset)
            .collect();
        for base in bases {
            if let Some(segment) = state.segment_mut(base) {
                segment.modified_ms = arrival_ms;
            }
            self.local.push_item(&mut state, WriteItem::Arrival(base));
        }
    }
}

#[cfg(test)]
mod tests {
    use strandline_types::{BrokerId, TopicId, TopicName, TopicPartition};

    use crate::config::LogConfig;
    use crate::log_dir::{LogDir, LogDirOptions};
    use crate::tail::TailBudget;
    use crate::tests::batches::BatchSpec;

    // H-16
    #[test]
    fn an_earlier_arrival_reaches_only_its_own_segments_and_survives_a_truncation() {
        let folder = tempfile::tempdir().unwrap();
        let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
        let dir = LogDir::open(folder.path(), options).unwrap();
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
        let log = dir
            .create_log(partition, TopicId::random(), LogConfig::default())
            .unwrap();
        for offset in 0..4 {
            log.appender()
                .append_as_leader(BatchSpec::default().build(), 0, 9000)
                .unwrap();
            if offset == 1 {
                log.appender().roll(9000).unwrap();
            }
        }
        log.arrivals().backdate(0..3, 5000);
        assert_eq!(log.arrivals().of_segment_at(1), Some((2, 5000)));
        assert_eq!(log.arrivals().of_segment_at(2), Some((4, 9000)));
        log.arrivals().backdate(2..4, 6000);
        // This loads the times from the files.
        log.truncator().truncate_to(3).unwrap();
        assert_eq!(log.arrivals().of_segment_at(1), Some((2, 5000)));
        assert_eq!(log.arrivals().of_segment_at(2), Some((3, 6000)));
    }
}
