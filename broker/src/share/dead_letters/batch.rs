//! Builds a batch of dead letters with Kafka's headers.

use strandline_records::{Batch, BatchBuilder, BatchError, Compression, Record};
use strandline_share::DeadLetters;
use strandline_types::{Offset, TimestampType, TopicPartition};

/// The most bytes that a letter's lengths and deltas need.
const OVERHEAD_BYTES: usize = 48;
/// The same for each header of the original.
const HEADER_OVERHEAD_BYTES: usize = 10;
const CODEC_OVERHEAD_BYTES: usize = 64;
const IS_GONE: &str = "The record is no longer in the log, or cannot be decoded.";
const IS_TOO_LARGE: &str = "The record exceeds the size limit of the dead-letter topic.";

/// What the dead-letter topic accepts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Room {
    pub(super) max_bytes: usize,
    pub(super) max_decompressed_bytes: usize,
    /// The codecs that it stores unchanged, in the order of preference.
    pub(super) codecs: &'static [Compression],
    /// Whether it refuses a record without a key.
    pub(super) needs_key: bool,
}

impl Room {
    /// Returns the size of an uncompressed batch that fits whatever the topic's codec makes of it.
    fn sure_bytes(self) -> usize {
        let bytes = match self.codecs.first() {
            Some(Compression::None) => self.max_bytes,
            // Snappy has the worst case, with a sixth more.
            _ => (self.max_bytes / 7 * 6).saturating_sub(CODEC_OVERHEAD_BYTES),
        };
        bytes.min(self.max_decompressed_bytes)
    }
}

/// What all letters of a batch have in common.
#[derive(Debug)]
pub(super) struct Envelope {
    pub(super) group_id: String,
    pub(super) source: TopicPartition,
    pub(super) room: Room,
    pub(super) now_ms: i64,
}

/// A batch of letters.
#[derive(Debug)]
pub(super) struct DeadLetterBatch {
    pub(super) batch: Batch,
    /// The offset before which all records have their letters.
    pub(super) end: Offset,
    /// The letters that lack their records, with the reasons.
    pub(super) omitted: Vec<(Offset, &'static str)>,
}

/// What a letter has of its record.
#[derive(Clone, Copy)]
enum Content<'a> {
    Nothing,
    Copy(&'a Record),
    /// The reason, and the key if that fits.
    Omitted(&'static str, Option<&'a [u8]>),
}

impl Envelope {
    /// Builds the first letters of `due` before `end`. `originals` is set if letters copy their records.
    pub(super) fn build(
        &self,
        due: &[DeadLetters],
        originals: Option<&[Record]>,
        mut end: Offset,
    ) -> Result<DeadLetterBatch, BatchError> {
        let mut batch = builder(Compression::None);
        let mut omitted = Vec::new();
        let mut found = originals.unwrap_or_default().iter().peekable();
        for (offset, cause) in due
            .iter()
            .flat_map(|letters| letters.offsets.clone().map(move |offset| (offset, letters)))
        {
            if offset >= end {
                break;
            }
            let mut content = match found.next_if(|record| record.offset == offset) {
                Some(record) => Content::Copy(record),
                None if originals.is_some() => Content::Omitted(IS_GONE, None),
                None => Content::Nothing,
            };
            if !self.append(&mut batch, offset, cause, content, self.room.sure_bytes())? {
                if !batch.is_empty() {
                    end = offset;
                    break;
                }
                if let Some(batch) = self.alone(offset, cause, content)? {
                    return Ok(DeadLetterBatch {
                        batch,
                        end: offset + 1,
                        omitted,
                    });
                }
                if let Content::Copy(record) = content {
                    let key = record
                        .key
                        .as_deref()
                        .filter(|key| key.len() < self.room.sure_bytes() / 4);
                    content = Content::Omitted(IS_TOO_LARGE, key);
                }
                self.append(&mut batch, offset, cause, content, usize::MAX)?;
            }
            if let Content::Omitted(why, _) = content {
                omitted.push((offset, why));
            }
        }
        Ok(DeadLetterBatch {
            batch: batch.build()?,
            end,
            omitted,
        })
    }

    /// Returns a batch with only this letter, if it fits with or without compression.
    fn alone(
        &self,
        offset: Offset,
        cause: &DeadLetters,
        content: Content<'_>,
    ) -> Result<Option<Batch>, BatchError> {
        let Content::Copy(_) = content else {
            return Ok(None);
        };
        for codec in self.room.codecs {
            let mut batch = builder(*codec);
            if self.append(
                &mut batch,
                offset,
                cause,
                content,
                self.room.max_decompressed_bytes,
            )? {
                let batch = batch.build()?;
                if batch.size_in_bytes() <= self.room.max_bytes {
                    return Ok(Some(batch));
                }
            }
        }
        Ok(None)
    }

    /// Adds a letter, unless the batch might exceed `max_bytes` with it.
    fn append(
        &self,
        batch: &mut BatchBuilder,
        offset: Offset,
        cause: &DeadLetters,
        content: Content<'_>,
        max_bytes: usize,
    ) -> Result<bool, BatchError> {
        let message = match cause.was_rejected {
            true => "Offset rejected by client.",
            false => "Offset delivery count exceeded the threshold.",
        };
        let [partition, offset, count] = [
            self.source.partition.into(),
            offset,
            cause.delivery_count.into(),
        ]
        .map(|number: i64| number.to_string());
        let mut own = vec![
            ("__dlq.errors.topic", self.source.topic.as_str()),
            ("__dlq.errors.partition", &partition),
            ("__dlq.errors.offset", &offset),
            ("__dlq.errors.group", &self.group_id),
            ("__dlq.errors.delivery.count", &count),
            ("__dlq.errors.message", message),
        ];
        let mut key = None;
        let mut value = None;
        let mut headers = Vec::new();
        match content {
            Content::Nothing => {}
            Content::Omitted(why, own_key) => {
                own.push(("__dlq.errors.record.omitted", why));
                key = own_key;
            }
            Content::Copy(record) => {
                key = record.key.as_deref();
                value = record.value.as_deref();
                headers.extend(
                    record
                        .headers
                        .iter()
                        .map(|(name, value)| (&name[..], value.as_deref())),
                );
            }
        }
        let place =
            (self.room.needs_key && key.is_none()).then(|| format!("{}-{offset}", self.source));
        let key = key.or(place.as_deref().map(str::as_bytes));
        let overhead = OVERHEAD_BYTES + headers.len() * HEADER_OVERHEAD_BYTES;
        // Clients read the last header of a name, and the record may be a dead letter itself.
        headers.extend(
            own.iter()
                .map(|(name, value)| (name.as_bytes(), Some(value.as_bytes()))),
        );
        let fields = headers
            .iter()
            .flat_map(|(name, value)| [Some(*name), *value])
            .chain([key, value]);
        let bytes: usize = fields.flatten().map(<[u8]>::len).sum();
        if batch.size_in_bytes() + bytes + overhead > max_bytes {
            return Ok(false);
        }
        batch.append(self.now_ms, key, value, &headers)?;
        Ok(true)
    }
}

fn builder(codec: Compression) -> BatchBuilder {
    BatchBuilder::new(codec, TimestampType::CreateTime, 0)
}
