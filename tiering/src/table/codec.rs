//! Encodes and decodes the state of a partition's table as a sequence of variable-length integers.

use bytes::Bytes;
use strandline_records::{put_varlong, read_varlong};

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

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut r = VarintReader(bytes);
        let format: i64 = r.next()?;
        if format != FORMAT {
            let text = format!("format {format} of the table's state is unknown");
            return Err(DecodeError::Invalid(text));
        }
        Ok(Self {
            version: r.next()?,
            history_end: r.next()?,
            is_publishing: r.next::<u8>()? != 0,
            done: r.list(|r| Ok(r.next()?..r.next()?))?,
            files: r.list(VarintReader::file)?,
            retired: r.list(|r| {
                let file = r.file()?;
                let version = r.next()?;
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

struct VarintReader<'a>(&'a [u8]);

impl VarintReader<'_> {
    fn next<T: TryFrom<i64>>(&mut self) -> Result<T, DecodeError> {
        let (number, used) = read_varlong(self.0).map_err(|_| DecodeError::Short("the table"))?;
        self.0 = self.0.get(used..).unwrap_or_default();
        T::try_from(number)
            .map_err(|_| DecodeError::Invalid(format!("{number} is out of range in the table")))
    }

    fn list<T>(
        &mut self,
        item: impl Fn(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        (0..self.next::<u32>()?).map(|_| item(self)).collect()
    }

    fn file(&mut self) -> Result<TableFile, DecodeError> {
        let mut file = TableFile {
            id: self.next::<i64>()?.cast_unsigned(),
            leader_epoch: self.next()?,
            version: self.next()?,
            day: self.next()?,
            first_offset: self.next()?,
            last_offset: self.next()?,
            min_timestamp: self.next()?,
            max_timestamp: self.next()?,
            rows: self.next()?,
            bytes: self.next()?,
            crc: self.next()?,
            converted_ms: self.next()?,
            merges: self.next()?,
            ..TableFile::default()
        };
        let flags: u8 = self.next()?;
        file.is_small = flags & 1 != 0;
        file.is_reopened = flags & 2 != 0;
        file.is_lost = flags & 4 != 0;
        file.stays_staged = flags & 8 != 0;
        Ok(file)
    }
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
