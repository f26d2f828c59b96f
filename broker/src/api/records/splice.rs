//! Fills the gaps of an encoded fetch response with records.

use strandline_net::{Outcome, Part, Share};
use strandline_wire::{SplicedFrame, WireError};

/// `records` has the parts of each gap.
pub(super) fn splice(
    frame: Result<SplicedFrame, WireError>,
    records: Vec<Vec<Part>>,
    memory: Vec<Share>,
) -> Outcome {
    let frame = match frame {
        Ok(frame) => frame,
        Err(e) => {
            tracing::error!(error = %e, "cannot encode a fetch response: closing the connection");
            return Outcome::Close("a fetch response could not be encoded");
        }
    };
    let mut parts = Vec::with_capacity(records.iter().map(|r| r.len() + 1).sum::<usize>() + 1);
    let mut from = 0;
    for (gap, records) in frame.gaps.iter().zip(records) {
        if records.is_empty() {
            continue;
        }
        parts.push(Part::Bytes(frame.bytes.slice(from..*gap)));
        parts.extend(records);
        from = *gap;
    }
    parts.push(Part::Bytes(frame.bytes.slice(from..)));
    Outcome::Response(parts, memory)
}
