//! A member's acknowledgements for one partition, and the reasons to reject them.

use std::ops::Range;

use strandline_types::Offset;

/// The most offsets after the start offset that can be locked, even within one huge batch. The
/// stored state then fits into a record of 400 KB.
pub(crate) const MAX_WINDOW: i64 = 20_000;

/// What a member says about a record, in the order of Kafka's type ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The offset has no record.
    Gap,
    /// The record is processed.
    Accept,
    /// The record must be delivered again.
    Release,
    /// The record cannot be processed.
    Reject,
    /// The member needs more time.
    Renew,
}

/// Why none of a partition's acknowledgements were applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AcknowledgeError {
    /// The request is invalid in every state.
    #[error("invalid acknowledgements: {0}")]
    Malformed(&'static str),
    /// The offset is after all records in flight.
    #[error("offset {0} has not been delivered")]
    NotDelivered(Offset),
    /// The member has no lock on the offset.
    #[error("the member does not hold offset {0}: its lock has ended, or it never had one")]
    NotHeld(Offset),
    /// The group does not allow renewals.
    #[error("the group has share.renew.acknowledge.enable=false")]
    RenewalDisabled,
}

/// Ascending ranges with their verdicts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acknowledgements(pub(crate) Vec<(Range<Offset>, Verdict)>);

impl Acknowledgements {
    /// Validates a request's batches. Each has its first offset, its last offset, and one type for
    /// all offsets or for each. Only a request with `is_renewal` may renew.
    pub fn parse<'a>(
        batches: impl IntoIterator<Item = (Offset, Offset, &'a [i8])>,
        is_renewal: bool,
    ) -> Result<Self, AcknowledgeError> {
        let malformed = |why| Err(AcknowledgeError::Malformed(why));
        let mut ranges = Vec::new();
        let mut end = 0;
        for (first, last, types) in batches {
            if first < end || last < first || last == Offset::MAX {
                return malformed("the offsets must ascend from 0, without overlaps");
            }
            if types.len() != 1 && types.len() as i64 != last - first + 1 {
                return malformed("a batch needs one type, or one for each offset");
            }
            end = first;
            for run in types.chunk_by(PartialEq::eq) {
                let verdict = match run[0] {
                    0 => Verdict::Gap,
                    1 => Verdict::Accept,
                    2 => Verdict::Release,
                    3 => Verdict::Reject,
                    4 if is_renewal => Verdict::Renew,
                    4 => return malformed("a renewal needs IsRenewAck"),
                    _ => return malformed("a type is unknown"),
                };
                if ranges.len() as i64 >= MAX_WINDOW {
                    return malformed("there are more of them than a member can hold");
                }
                let start = end;
                end = if types.len() == 1 {
                    last + 1
                } else {
                    start + run.len() as i64
                };
                ranges.push((start..end, verdict));
            }
        }
        Ok(Self(ranges))
    }

    /// Returns the first acknowledged offset, if there is one.
    pub fn first_offset(&self) -> Option<Offset> {
        self.0.first().map(|(range, _)| range.start)
    }
}
