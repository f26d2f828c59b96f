//! Encodes and decodes the state of a partition's table as a sequence of variable-length integers.

use bytes::Bytes;
use strandline_records::{put_varlong, take_varlong};

use super::{RetiredFile, TableFile, TableState};
use crate::wire::DecodeError;

const FORMAT: i64 = 1;

impl TableState {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        let mut put = |numbers: &[i64]| numbers.iter().for_each(|n| put_varlong(&mut out, *n));
        put(&[FORMAT, self.version.cast_signed(), self.history_end]);
        put(&[self.is_publishing.into(), self.done.len() as i64]);
        for range in &self.done {
            put(&[range.start, range.end]);
        }
        put(&[self.files.len() as i64]);
        self.files.iter().for_each(|file| put(&fields(file)));
        put(&[self.retired.len() as i64]);
        for retired in &self.retired {
            put(&fields(&retired.file));
            put(&[retired.version.cast_signed()]);
        }
        out.into()
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Result<Self, DecodeError> {
        let rest = &mut bytes;
        let format: i64 = number(rest)?;
        if format != FORMAT {
            let text = format!("format {format} of the table's state is unknown");
            return Err(DecodeError::Invalid(text));
        }
        Ok(Self {
            version: number(rest)?,
            history_end: number(rest)?,
            is_publishing: number::<u8>(rest)? != 0,
            done: list(rest, |rest| Ok(number(rest)?..number(rest)?))?,
            files: list(rest, file)?,
            retired: list(rest, |rest| {
                let file = file(rest)?;
                let version = number(rest)?;
                Ok(RetiredFile { file, version })
            })?,
        })
    }
}

fn fields(file: &TableFile) -> [i64; 14] {
    [
        file.id.cast_signed(),
        file.leader_epoch.into(),
        file.version.cast_signed(),
        file.day.into(),
        file.first_offset,
        file.last_offset,
        file.min_timestamp,
        file.max_timestamp,
        file.rows.cast_signed(),
        file.bytes.cast_signed(),
        file.crc.into(),
        file.converted_ms,
        file.merges.into(),
        i64::from(file.is_small)
            | i64::from(file.is_reopened) << 1
            | i64::from(file.is_lost) << 2
            | i64::from(file.stays_staged) << 3,
    ]
}

fn number<T: TryFrom<i64>>(rest: &mut &[u8]) -> Result<T, DecodeError> {
    let number = take_varlong(rest).map_err(|_| DecodeError::Short("the table"))?;
    T::try_from(number)
        .map_err(|_| DecodeError::Invalid(format!("{number} is out of range in the table")))
}

fn list<T>(
    rest: &mut &[u8],
    item: impl Fn(&mut &[u8]) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    (0..number::<u32>(rest)?).map(|_| item(rest)).collect()
}

fn file(rest: &mut &[u8]) -> Result<TableFile, DecodeError> {
    let mut file = TableFile {
        id: number::<i64>(rest)?.cast_unsigned(),
        leader_epoch: number(rest)?,
        version: number(rest)?,
        day: number(rest)?,
        first_offset: number(rest)?,
        last_offset: number(rest)?,
        min_timestamp: number(rest)?,
        max_timestamp: number(rest)?,
        rows: number(rest)?,
        bytes: number(rest)?,
        crc: number(rest)?,
        converted_ms: number(rest)?,
        merges: number(rest)?,
        ..TableFile::default()
    };
    let flags: u8 = number(rest)?;
    file.is_small = flags & 1 != 0;
    file.is_reopened = flags & 2 != 0;
    file.is_lost = flags & 4 != 0;
    file.stays_staged = flags & 8 != 0;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn sample_of_format_3_has_a_file_that_stays_staged() {
        let bytes = Bytes::from_static(include_bytes!(
            "../../../crates/lake/tests/samples/3/chain.manifest"
        ));
        let state = TableState::of(&crate::manifest::Manifest::decode("", &bytes).unwrap(), "")
            .unwrap()
            .unwrap();
        assert!(
            state
                .staged()
                .map(|file| (file.rows, file.stays_staged))
                .eq([(1, true)])
        );
    }

    proptest! {
        #[test]
        fn state_round_trips_and_damage_does_not_panic(
            id: u64, day: i32, is_reopened: bool, is_lost: bool, at: prop::sample::Index, byte: u8,
        ) {
            let mut state = TableState::default().successor();
            let file = |id| TableFile { id, day, crc: u32::MAX, is_small: true, is_reopened, is_lost, stays_staged: id % 2 == 0, ..TableFile::default() };
            state.mark_done(3..9);
            state.add(vec![file(id), file(!id)]);
            state.retire(|file| file.id == id);
            let mut bytes = state.encode().to_vec();
            prop_assert_eq!(TableState::decode(&bytes), Ok(state));
            let at = at.index(bytes.len());
            prop_assert!(TableState::decode(&bytes[..at]).is_err());
            bytes[at] = byte;
            let _ = TableState::decode(&bytes);
        }
    }
}
