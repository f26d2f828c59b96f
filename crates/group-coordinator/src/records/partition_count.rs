//! The record of a topic's partition count. Kafka has no such record.

use bytes::Bytes;
use strandline_coordinator::{Reader, RecordError, Writer};
use strandline_types::TopicId;

use super::value::Value;

/// The partition count up to which a coordinator has handled a topic's growth (G-65).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PartitionCount(pub(crate) i32);

impl PartitionCount {
    /// Far above Kafka's versions.
    pub(super) const KEY_VERSION: i16 = 10_000;

    pub(crate) fn encode_key(id: TopicId) -> Bytes {
        let mut writer = Writer::default();
        writer.i16(Self::KEY_VERSION);
        writer.array(id.0.as_bytes());
        writer.finish()
    }
}

impl Value for PartitionCount {
    fn write(&self, writer: &mut Writer) -> Result<(), RecordError> {
        writer.i32(self.0);
        writer.tags(&[]);
        Ok(())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        let count = Self(reader.i32("partition count")?);
        reader.tags().map(|()| count)
    }
}
