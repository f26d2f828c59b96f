//! Protocol enums: isolation level, required acks and timestamp type.

/// Which records a reader may see (rules F-10, F-30).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum IsolationLevel {
    /// Everything below the high watermark.
    #[default]
    ReadUncommitted,
    /// Everything below the last stable offset.
    ReadCommitted,
}

impl IsolationLevel {
    /// Converts the wire value. Every value except 1 means `ReadUncommitted`, although Kafka
    /// rejects unknown values.
    pub fn from_wire(value: i8) -> Self {
        if value == 1 {
            Self::ReadCommitted
        } else {
            Self::ReadUncommitted
        }
    }
}

/// The acknowledgement that a producer waits for (rule P-1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequiredAcks {
    /// 0: no response at all (W-8).
    None,
    /// 1: after the leader's append.
    Leader,
    /// -1: after all in-sync replicas have the records.
    All,
}

impl RequiredAcks {
    /// Converts the wire value. Returns `None` if it is invalid (rule P-1).
    pub fn from_wire(value: i16) -> Option<Self> {
        match value {
            0 => Some(Self::None),
            1 => Some(Self::Leader),
            -1 => Some(Self::All),
            _ => None,
        }
    }
}

/// The source of a batch's timestamps (attribute bit 3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum TimestampType {
    /// The producer set the timestamps.
    #[default]
    CreateTime,
    /// The broker set the timestamp when it appended the batch.
    LogAppendTime,
}
