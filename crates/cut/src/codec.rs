//! Encodes and decodes a cut; see `docs/formats/cut.md`.

use std::collections::HashMap;

use bytes::{Buf, BufMut, Bytes};
use strandline_records::{put_varlong, take_varlong};
use strandline_types::{Offset, Retention, TopicId, TopicName};
use uuid::Uuid;

use crate::cut::{Content, Cut, CutLog, CutTopic, ObjectId, Piece, StoredObject};
use crate::error::CutError;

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
const TRUNCATED: &str = "it is truncated";

type Parsed<T> = Result<T, &'static str>;

impl Cut {
    /// Encodes the cut.
    pub fn encode(&self) -> Bytes {
        let mut out = Writer(Vec::new());
        out.0.put_slice(MAGIC);
        out.0.put_u16(VERSION);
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
        for log in self.logs() {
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
    pub fn decode(key: &str, bytes: &[u8]) -> Result<Self, CutError> {
        let damaged = |why: &str| CutError::Damaged {
            key: key.to_owned(),
            why: why.to_owned(),
        };
        let split = bytes.split_last_chunk();
        let (body, crc) = split.ok_or_else(|| damaged(TRUNCATED))?;
        let split = body.split_first_chunk::<HEAD_BYTES>();
        let (head, mut rest) = split.ok_or_else(|| damaged(TRUNCATED))?;
        if !head.starts_with(MAGIC) {
            return Err(damaged("it is not a cut"));
        }
        if crc32c::crc32c(body) != u32::from_be_bytes(*crc) {
            return Err(damaged("its checksum is wrong"));
        }
        let version = u16::from_be_bytes([head[10], head[11]]);
        if version > VERSION {
            let key = key.to_owned();
            return Err(CutError::Newer { key, version });
        }
        // A newer version may add fields at the end.
        let written = u16::from_be_bytes([head[8], head[9]]);
        take_cut(&mut rest, written).map_err(damaged)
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

    fn log(&mut self, log: &CutLog, indexes: &HashMap<ObjectId, i64>) {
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

fn take_number(rest: &mut &[u8]) -> Parsed<i64> {
    take_varlong(rest).map_err(|_| "a number is invalid")
}

fn take_offset(rest: &mut &[u8]) -> Parsed<Offset> {
    let number = take_number(rest)?;
    let is_valid = (0..MAX_NUMBER).contains(&number);
    is_valid.then_some(number).ok_or("a number is out of range")
}

fn take_unsigned(rest: &mut &[u8]) -> Parsed<u64> {
    take_offset(rest).map(i64::cast_unsigned)
}

fn take_narrow<T: TryFrom<i64>>(rest: &mut &[u8]) -> Parsed<T> {
    T::try_from(take_number(rest)?).map_err(|_| "a number is out of range")
}

fn take_uuid(rest: &mut &[u8]) -> Parsed<Uuid> {
    rest.try_get_u128()
        .map(Uuid::from_u128)
        .map_err(|_| TRUNCATED)
}

/// Allocates only for the items that are present, so a wrong count costs no memory.
fn take_list<T>(rest: &mut &[u8], mut item: impl FnMut(&mut &[u8]) -> Parsed<T>) -> Parsed<Vec<T>> {
    (0..take_unsigned(rest)?).map(|_| item(rest)).collect()
}

fn take_cut(rest: &mut &[u8], version: u16) -> Parsed<Cut> {
    let mut cut = Cut {
        number: take_unsigned(rest)?,
        bucket_id: take_uuid(rest)?,
        taken_ms: take_offset(rest)?,
        rebuilds: take_narrow(rest)?,
        retention: Retention {
            ms: take_number(rest)?,
            bytes: take_number(rest)?,
        },
        metadata_offset: take_offset(rest)?,
        metadata: take_object(rest)?,
        ..Cut::default()
    };
    let objects = take_list(rest, take_object)?;
    cut.topics = take_list(rest, |rest| take_topic(rest, &objects))?
        .into_iter()
        .collect();
    cut.objects = objects.iter().map(|object| (object.id, *object)).collect();
    if cut.objects.len() != objects.len() {
        return Err("an object is listed twice");
    }
    for log in cut.logs_mut().filter(|_| version >= 2) {
        log.leader_epoch = Some(take_narrow(rest)?).filter(|epoch| *epoch >= 0);
        log.is_final = take_number(rest)? == 1;
        log.complete_ms = Some(take_number(rest)?).filter(|ms| *ms >= 0);
    }
    Ok(cut)
}

fn take_object(rest: &mut &[u8]) -> Parsed<StoredObject> {
    let object = StoredObject {
        id: ObjectId {
            cut: take_unsigned(rest)?,
            random: rest.try_get_u64().map_err(|_| TRUNCATED)?,
        },
        bytes: take_unsigned(rest)?,
        crc: rest.try_get_u32().map_err(|_| TRUNCATED)?,
        created_ms: take_offset(rest)?,
    };
    let is_valid = object.bytes <= MAX_OBJECT_BYTES;
    is_valid.then_some(object).ok_or("an object is too large")
}

fn take_topic(rest: &mut &[u8], objects: &[StoredObject]) -> Parsed<(TopicId, CutTopic)> {
    let id = TopicId(take_uuid(rest)?);
    let len: usize = take_narrow(rest)?;
    let name = rest.split_off(..len).ok_or(TRUNCATED)?;
    let name = std::str::from_utf8(name).ok();
    let name = name.and_then(|name| TopicName::new(name).ok());
    let topic = CutTopic {
        name: name.ok_or("a topic's name is invalid")?,
        partitions: take_list(rest, |rest| take_log(rest, objects))?,
    };
    Ok((id, topic))
}

fn take_log(rest: &mut &[u8], objects: &[StoredObject]) -> Parsed<CutLog> {
    let content = CONTENTS.get(take_narrow::<usize>(rest)?);
    let mut previous = 0;
    Ok(CutLog {
        content: *content.ok_or("a partition's content is unknown")?,
        log_start_offset: take_offset(rest)?,
        tiered_end: take_offset(rest)?,
        end_offset: take_offset(rest)?,
        last_epoch: take_narrow(rest)?,
        stale_since_ms: Some(take_number(rest)?).filter(|ms| *ms >= 0),
        pieces: take_list(rest, |rest| {
            let piece = take_piece(rest, objects, previous)?;
            previous = piece.next_offset;
            Ok(piece)
        })?,
        ..CutLog::default()
    })
}

fn take_piece(rest: &mut &[u8], objects: &[StoredObject], previous: Offset) -> Parsed<Piece> {
    let object = objects.get(take_narrow::<usize>(rest)?);
    let object = object.ok_or("a piece has no object")?;
    let position = take_unsigned(rest)?;
    let bytes = take_unsigned(rest)?;
    let base_offset = previous + take_offset(rest)?;
    let next_offset = base_offset + take_offset(rest)?;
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
