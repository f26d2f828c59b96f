//! Encodes and decodes a cut; see `docs/formats/recovery-catalogue.md`.

use std::collections::HashMap;

use bytes::{BufMut, Bytes};
use strandline_records::{put_varlong, read_varlong};
use strandline_types::{Offset, Retention, TopicId, TopicName};
use uuid::Uuid;

use crate::cut::{Content, Cut, ExportedLog, ExportedTopic, ObjectId, Piece, StoredObject};
use crate::error::RecoveryError;

const MAGIC: &[u8; 8] = b"SLRECCUT";
/// The newest format version. A reader of version 1 ignores its fields.
const VERSION: u16 = 2;
/// The magic and the two versions.
const HEAD_BYTES: usize = 12;
/// Sizes and offsets stay below this value, so that their sums cannot overflow.
const MAX_NUMBER: i64 = 1 << 60;
const MAX_OBJECT_BYTES: u64 = 1 << 32;
/// The position in this list is the encoded value.
const CONTENTS: [Content; 4] = [
    Content::Nothing,
    Content::Compacted,
    Content::Untiered,
    Content::OnlyTiered,
];

type Parsed<T> = Result<T, &'static str>;

impl Cut {
    /// Encodes the cut.
    pub fn encode(&self) -> Bytes {
        let mut out = Writer(Vec::new());
        out.0.put_slice(MAGIC);
        let has_epochs = self
            .logs()
            .any(|log| log.leader_epoch.is_some() || log.is_final || log.complete_ms.is_some());
        out.0.put_u16(if has_epochs { VERSION } else { 1 });
        out.0.put_u16(1);
        out.unsigned(self.number);
        out.0.put_slice(self.bucket_id.as_bytes());
        let Retention { ms, bytes } = self.retention;
        out.numbers([
            self.taken_ms,
            self.rebuilds.into(),
            ms,
            bytes,
            self.metadata_offset,
        ]);
        out.object(&self.metadata);
        out.count(self.objects.len());
        self.objects.values().for_each(|object| out.object(object));
        let indexes = self.objects.keys().copied().zip(0..).collect();
        out.count(self.topics.len());
        for (id, topic) in &self.topics {
            out.0.put_slice(id.0.as_bytes());
            out.count(topic.name.as_str().len());
            out.0.put_slice(topic.name.as_str().as_bytes());
            out.count(topic.partitions.len());
            for log in &topic.partitions {
                out.log(log, &indexes);
            }
        }
        for log in self.logs().filter(|_| has_epochs) {
            out.numbers([
                log.leader_epoch.unwrap_or(-1).into(),
                log.is_final.into(),
                log.complete_ms.unwrap_or(-1),
            ]);
        }
        let crc = crc32c::crc32c(&out.0);
        out.0.put_u32(crc);
        out.0.into()
    }

    /// Decodes and validates a cut. `key` is used in errors.
    pub fn decode(key: &str, bytes: &[u8]) -> Result<Self, RecoveryError> {
        let damaged = |why: &str| RecoveryError::Damaged {
            key: key.to_owned(),
            why: why.to_owned(),
        };
        let split = bytes.split_last_chunk();
        let (body, crc) = split.ok_or_else(|| damaged("it is truncated"))?;
        let split = body.split_first_chunk::<HEAD_BYTES>();
        let (head, rest) = split.ok_or_else(|| damaged("it is truncated"))?;
        if !head.starts_with(MAGIC) {
            return Err(damaged("it is not a cut"));
        }
        if crc32c::crc32c(body) != u32::from_be_bytes(*crc) {
            return Err(damaged("its checksum is wrong"));
        }
        let version = u16::from_be_bytes([head[10], head[11]]);
        if version > VERSION {
            let key = key.to_owned();
            return Err(RecoveryError::Newer { key, version });
        }
        // A newer version may add fields at the end.
        let written = u16::from_be_bytes([head[8], head[9]]);
        Reader(rest).cut(written).map_err(damaged)
    }
}

struct Writer(Vec<u8>);

impl Writer {
    fn numbers<const N: usize>(&mut self, numbers: [i64; N]) {
        for number in numbers {
            put_varlong(&mut self.0, number);
        }
    }

    fn unsigned(&mut self, number: u64) {
        self.numbers([number.cast_signed()]);
    }

    fn count(&mut self, count: usize) {
        self.unsigned(count as u64);
    }

    fn object(&mut self, object: &StoredObject) {
        self.unsigned(object.id.cut);
        self.0.put_u64(object.id.random);
        self.unsigned(object.bytes);
        self.0.put_u32(object.crc);
        self.numbers([object.created_ms]);
    }

    fn log(&mut self, log: &ExportedLog, indexes: &HashMap<ObjectId, i64>) {
        self.count(
            CONTENTS
                .iter()
                .take_while(|content| **content != log.content)
                .count(),
        );
        self.numbers([
            log.log_start_offset,
            log.tiered_end,
            log.end_offset,
            log.last_epoch.into(),
            log.stale_since_ms.unwrap_or(-1),
        ]);
        self.count(log.pieces.len());
        let mut previous = 0;
        for piece in &log.pieces {
            self.numbers([
                indexes.get(&piece.object).copied().unwrap_or(-1),
                piece.position.cast_signed(),
                piece.bytes.cast_signed(),
                piece.base_offset - previous,
                piece.next_offset - piece.base_offset,
            ]);
            previous = piece.next_offset;
        }
    }
}

struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn number(&mut self) -> Parsed<i64> {
        let (number, len) = read_varlong(self.0).map_err(|_| "a number is invalid")?;
        self.0 = self.0.get(len..).unwrap_or_default();
        Ok(number)
    }

    fn offset(&mut self) -> Parsed<Offset> {
        let number = self.number()?;
        let is_valid = (0..MAX_NUMBER).contains(&number);
        is_valid.then_some(number).ok_or("a number is out of range")
    }

    fn unsigned(&mut self) -> Parsed<u64> {
        self.offset().map(i64::cast_unsigned)
    }

    fn narrow<T: TryFrom<i64>>(&mut self) -> Parsed<T> {
        T::try_from(self.number()?).map_err(|_| "a number is out of range")
    }

    fn array<const N: usize>(&mut self) -> Parsed<[u8; N]> {
        let (head, rest) = self.0.split_first_chunk().ok_or("it is truncated")?;
        self.0 = rest;
        Ok(*head)
    }

    /// Allocates only for the items that are present, so a wrong count costs no memory.
    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        (0..self.unsigned()?).map(|_| item(self)).collect()
    }

    fn cut(&mut self, version: u16) -> Parsed<Cut> {
        let mut cut = Cut {
            number: self.unsigned()?,
            bucket_id: Uuid::from_bytes(self.array()?),
            taken_ms: self.offset()?,
            rebuilds: self.narrow()?,
            retention: Retention {
                ms: self.number()?,
                bytes: self.number()?,
            },
            metadata_offset: self.offset()?,
            metadata: self.object()?,
            ..Cut::default()
        };
        let objects = self.list(Self::object)?;
        cut.topics = self.list(|r| r.topic(&objects))?.into_iter().collect();
        cut.objects = objects.iter().map(|object| (object.id, *object)).collect();
        if cut.objects.len() != objects.len() {
            return Err("an object is listed twice");
        }
        for log in cut.logs_mut().filter(|_| version >= 2) {
            log.leader_epoch = Some(self.narrow()?).filter(|epoch| *epoch >= 0);
            log.is_final = self.number()? == 1;
            log.complete_ms = Some(self.number()?).filter(|ms| *ms >= 0);
        }
        Ok(cut)
    }

    fn object(&mut self) -> Parsed<StoredObject> {
        let object = StoredObject {
            id: ObjectId {
                cut: self.unsigned()?,
                random: u64::from_be_bytes(self.array()?),
            },
            bytes: self.unsigned()?,
            crc: u32::from_be_bytes(self.array()?),
            created_ms: self.offset()?,
        };
        let is_valid = object.bytes <= MAX_OBJECT_BYTES;
        is_valid.then_some(object).ok_or("an object is too large")
    }

    fn topic(&mut self, objects: &[StoredObject]) -> Parsed<(TopicId, ExportedTopic)> {
        let id = TopicId(Uuid::from_bytes(self.array()?));
        let len = self.narrow()?;
        let (name, rest) = self.0.split_at_checked(len).ok_or("it is truncated")?;
        self.0 = rest;
        let name = std::str::from_utf8(name).ok();
        let name = name.and_then(|name| TopicName::new(name).ok());
        let topic = ExportedTopic {
            name: name.ok_or("a topic's name is invalid")?,
            partitions: self.list(|r| r.log(objects))?,
        };
        Ok((id, topic))
    }

    fn log(&mut self, objects: &[StoredObject]) -> Parsed<ExportedLog> {
        let content = CONTENTS.get(self.narrow::<usize>()?);
        let mut previous = 0;
        Ok(ExportedLog {
            content: *content.ok_or("a partition's content is unknown")?,
            log_start_offset: self.offset()?,
            tiered_end: self.offset()?,
            end_offset: self.offset()?,
            last_epoch: self.narrow()?,
            stale_since_ms: Some(self.number()?).filter(|ms| *ms >= 0),
            pieces: self.list(|r| {
                let piece = r.piece(objects, previous)?;
                previous = piece.next_offset;
                Ok(piece)
            })?,
            ..ExportedLog::default()
        })
    }

    fn piece(&mut self, objects: &[StoredObject], previous: Offset) -> Parsed<Piece> {
        let object = objects.get(self.narrow::<usize>()?);
        let object = object.ok_or("a piece has no object")?;
        let position = self.unsigned()?;
        let bytes = self.unsigned()?;
        let base_offset = previous + self.offset()?;
        let next_offset = base_offset + self.offset()?;
        if position + bytes > object.bytes || next_offset >= MAX_NUMBER {
            return Err("a piece is out of range");
        }
        Ok(Piece {
            object: object.id,
            position,
            bytes,
            base_offset,
            next_offset,
        })
    }
}
