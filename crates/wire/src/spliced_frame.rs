//! Writes a response frame that leaves gaps for records.

use bytes::{BufMut, Bytes, BytesMut};
use strandline_types::varint;

use crate::error::WireError;
use crate::header::RequestHeader;

/// An encoded frame with gaps for the records of each partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SplicedFrame {
    /// Length prefix, header and all fields but the records.
    pub bytes: Bytes,
    /// The position in `bytes` at which to insert each partition's records, in partition order.
    pub gaps: Vec<usize>,
}

pub(crate) struct Writer {
    pub(crate) out: BytesMut,
    pub(crate) is_flexible: bool,
    gaps: Vec<usize>,
    records_bytes: usize,
}

impl Writer {
    /// Begins the response to a request, with room for `bytes` and `gaps`.
    #[inline]
    pub(crate) fn for_frame(header: &RequestHeader, bytes: usize, gaps: usize) -> Self {
        let mut w = Self {
            out: BytesMut::with_capacity(bytes),
            is_flexible: header.api.is_flexible(header.version),
            gaps: Vec::with_capacity(gaps),
            records_bytes: 0,
        };
        w.out.put_i32(0); // the frame's length, set at the end
        w.out.put_i32(header.correlation_id);
        if w.is_flexible {
            w.varint(0);
        }
        w
    }

    /// Begins the value of a tagged field.
    pub(crate) fn for_tag() -> Self {
        Self {
            out: BytesMut::new(),
            is_flexible: true,
            gaps: Vec::new(),
            records_bytes: 0,
        }
    }

    pub(crate) fn varint(&mut self, value: u32) {
        varint::write(value, |byte| self.out.put_u8(byte));
    }

    /// Writes the length of an array. `None` means a null array.
    pub(crate) fn array(&mut self, length: Option<usize>) {
        match (self.is_flexible, length) {
            (true, Some(n)) => self.varint(n as u32 + 1),
            (true, None) => self.varint(0),
            (false, Some(n)) => self.out.put_i32(n as i32),
            (false, None) => self.out.put_i32(-1),
        }
    }

    pub(crate) fn string(&mut self, text: &str) {
        if self.is_flexible {
            self.varint(text.len() as u32 + 1);
        } else {
            self.out.put_i16(text.len() as i16);
        }
        self.out.put_slice(text.as_bytes());
    }

    pub(crate) fn tagged(&mut self, tag: u32, bytes: &[u8]) {
        self.varint(tag);
        self.varint(bytes.len() as u32);
        self.out.put_slice(bytes);
    }

    /// Ends the frame with a tagged field whose value the caller sends.
    pub(crate) fn begin_last_tag(&mut self, tag: u32, bytes: usize) {
        self.varint(tag);
        self.varint(bytes as u32);
        self.records_bytes += bytes;
    }

    pub(crate) fn nullable_string(&mut self, text: Option<&str>) {
        match text {
            Some(text) => self.string(text),
            None if self.is_flexible => self.varint(0),
            None => self.out.put_i16(-1),
        }
    }

    /// Writes the length of a partition's records, which are never null (F-11), and leaves their gap.
    #[inline]
    pub(crate) fn gap(&mut self, records_bytes: usize) {
        self.array(Some(records_bytes));
        self.gaps.push(self.out.len());
        self.records_bytes += records_bytes;
    }

    /// Sets the frame's length. Fails if the frame would exceed 2 GiB.
    #[inline]
    pub(crate) fn finish(mut self, header: &RequestHeader) -> Result<SplicedFrame, WireError> {
        let length = self.out.len() - 4 + self.records_bytes;
        let length = i32::try_from(length).map_err(|e| WireError::Encode {
            api: header.api.name,
            version: header.version,
            reason: e.to_string(),
        })?;
        self.out[..4].copy_from_slice(&length.to_be_bytes());
        Ok(SplicedFrame {
            bytes: self.out.freeze(),
            gaps: self.gaps,
        })
    }
}
