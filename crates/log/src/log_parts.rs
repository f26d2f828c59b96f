//! The state with which a log starts, whether it is new or loaded.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use strandline_types::{Offset, TopicId, TopicPartition};

use crate::config::LogConfig;
use crate::leader_epochs::LeaderEpochs;
use crate::offsets::LogOffsets;
use crate::producer_state::ProducerState;
use crate::roll::jitter;
use crate::segment::Segment;
use crate::segments::Segments;

/// The initial state of a created or loaded log.
pub(crate) struct LogParts {
    pub(crate) partition: TopicPartition,
    pub(crate) topic_id: TopicId,
    pub(crate) folder: Arc<Path>,
    pub(crate) config: LogConfig,
    pub(crate) segments: Segments,
    pub(crate) producers: ProducerState,
    pub(crate) epochs: LeaderEpochs,
    pub(crate) offsets: LogOffsets,
    pub(crate) recovery_point: Offset,
    pub(crate) cleaned_to: Option<Offset>,
    /// A clean shutdown must write and flush this log.
    pub(crate) is_changed: bool,
    /// False if a tiered log's start offset is unknown and defaults to the local log start (L-26).
    pub(crate) is_log_start_known: bool,
    /// See [`LogStart::stored_offset`](crate::LogStart::stored_offset).
    pub(crate) hidden_start: Option<Offset>,
}

impl LogParts {
    /// Returns the state of a new log, whose first segment was created at `now_ms`.
    pub(crate) fn empty(
        partition: TopicPartition,
        topic_id: TopicId,
        folder: Arc<Path>,
        config: LogConfig,
        now_ms: i64,
    ) -> Self {
        let active = Segment::new(0, now_ms, jitter(config.segment_jitter_ms));
        Self {
            partition,
            topic_id,
            folder,
            config,
            segments: Segments::new(VecDeque::new(), active),
            producers: ProducerState::default(),
            epochs: LeaderEpochs::default(),
            offsets: LogOffsets {
                log_start: 0,
                local_log_start: 0,
                last_stable: 0,
                high_watermark: 0,
                written_end: 0,
                log_end: 0,
            },
            recovery_point: 0,
            cleaned_to: None,
            // A clean shutdown must flush `partition.metadata`.
            is_changed: true,
            is_log_start_known: true,
            hidden_start: None,
        }
    }
}
