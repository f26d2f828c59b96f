//! The column statistics of a data file, with which engines skip files.

use parquet::basic::{ConvertedType, Encoding};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use parquet::file::statistics::Statistics as Stored;
use strandline_tiering::TableFile;

use super::avro::Binary;

/// Like Iceberg's own writers, the broker describes only the first columns.
pub(super) const MAX_COLUMNS: usize = 100;
const MAX_BOUND_BYTES: usize = 64;

/// Each list has field ids with their values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Statistics {
    pub(super) sizes: Vec<(i32, i64)>,
    pub(super) values: Vec<(i32, i64)>,
    pub(super) nulls: Vec<(i32, i64)>,
    pub(super) lower: Vec<(i32, Binary)>,
    pub(super) upper: Vec<(i32, Binary)>,
}

/// A bound's rank among numbers, and its encoding. Strings rank by their encoding.
type Bound = (i128, Vec<u8>);

impl Statistics {
    /// Returns the bounds of the partition, the offset and the timestamp, which need no read.
    pub(super) fn of_state(partition: i32, file: &TableFile) -> Self {
        let bounds = |offset: i64, timestamp_ms: i64| {
            let index = partition.to_le_bytes();
            let micros = timestamp_ms.saturating_mul(1000);
            (1..)
                .zip(
                    [&index[..], &offset.to_le_bytes(), &micros.to_le_bytes()]
                        .map(|bytes| Binary(bytes.to_vec())),
                )
                .collect()
        };
        Self {
            lower: bounds(file.first_offset, file.min_timestamp),
            upper: bounds(file.last_offset, file.max_timestamp),
            ..Self::default()
        }
    }

    pub(super) fn of_footer(footer: &ParquetMetaData) -> Self {
        let mut all = Self::default();
        for (at, column) in footer
            .file_metadata()
            .schema_descr()
            .columns()
            .iter()
            .enumerate()
            .take(MAX_COLUMNS)
        {
            let Some(id) = Some(column.self_type().get_basic_info())
                .filter(|info| info.has_id())
                .map(|info| info.id())
            else {
                continue;
            };
            let chunks = || footer.row_groups().iter().map(|group| group.column(at));
            all.sizes
                .push((id, chunks().map(|chunk| chunk.compressed_size()).sum()));
            if column.max_rep_level() > 0 {
                continue;
            }
            all.values
                .push((id, chunks().map(|chunk| chunk.num_values()).sum()));
            all.nulls.extend(
                chunks()
                    .map(nulls)
                    .sum::<Option<i64>>()
                    .map(|count| (id, count)),
            );
            // One row group without bounds could have any value.
            let bounds: Option<Vec<_>> = chunks()
                .filter(|chunk| nulls(chunk) != Some(chunk.num_values()))
                .map(bounds)
                .collect();
            let bounds = || bounds.iter().flatten().flatten();
            all.lower
                .extend(bounds().min().map(|bound| (id, Binary(bound.1.clone()))));
            all.upper
                .extend(bounds().max().map(|bound| (id, Binary(bound.1.clone()))));
        }
        all
    }

    /// Returns the partition of the file's rows.
    pub(super) fn partition(&self) -> Option<i32> {
        let (_, Binary(bytes)) = self.lower.iter().find(|bound| bound.0 == 1)?;
        bytes[..].try_into().ok().map(i32::from_le_bytes)
    }

    pub(super) fn has_columns(&self) -> bool {
        !self.sizes.is_empty()
    }
}

/// Returns `true` if Spark's vectorized reader cannot read the file before Iceberg 1.10.
pub(super) fn has_delta_encoding(footer: &ParquetMetaData) -> bool {
    let chunks = footer.row_groups().iter().flat_map(|group| group.columns());
    chunks
        .flat_map(|chunk| chunk.encodings())
        .any(|encoding| encoding == Encoding::DELTA_BINARY_PACKED)
}

fn nulls(chunk: &ColumnChunkMetaData) -> Option<i64> {
    chunk.statistics()?.null_count_opt()?.try_into().ok()
}

fn bounds(chunk: &ColumnChunkMetaData) -> Option<[Bound; 2]> {
    let stored = chunk.statistics()?;
    let is_decimal = chunk.column_descr().converted_type() == ConvertedType::DECIMAL;
    let bound = |bytes: &[u8]| {
        let rank = match stored {
            Stored::Int32(_) => i32::from_le_bytes(bytes.try_into().ok()?).into(),
            Stored::Int64(_) => i64::from_le_bytes(bytes.try_into().ok()?).into(),
            Stored::Double(_) => {
                let number = Some(f64::from_le_bytes(bytes.try_into().ok()?))
                    .filter(|number| !number.is_nan())?;
                let size = i128::from(number.abs().to_bits());
                if number.is_sign_negative() {
                    -1 - size
                } else {
                    size
                }
            }
            Stored::FixedLenByteArray(_) => bytes
                .iter()
                .fold(-i128::from(bytes.first()? >> 7), |all, byte| {
                    all << 8 | i128::from(*byte)
                }),
            _ => 0,
        };
        // A decimal is big-endian, and as short as its sign allows.
        let unused = ((rank ^ rank >> 127).leading_zeros() as usize - 1) / 8;
        (bytes.len() <= MAX_BOUND_BYTES).then(|| {
            (
                rank,
                if is_decimal {
                    rank.to_be_bytes()[unused..].to_vec()
                } else {
                    bytes.to_vec()
                },
            )
        })
    };
    Some([
        bound(stored.min_bytes_opt()?)?,
        bound(stored.max_bytes_opt()?)?,
    ])
}

#[cfg(test)]
mod tests {
    use parquet::file::metadata::ParquetMetaDataReader;

    use super::*;
    use crate::testing::MemoryTable;

    #[test]
    fn bounds_have_the_encodings_of_iceberg() {
        let mut table = MemoryTable::of_json(
            "a decimal(5,2), b decimal(38,0), c double, d string, e long, f list<long>",
        );
        let long = format!(r#"{{"a":-1.28,"b":-129,"c":-2,"d":"{}"}}"#, "y".repeat(99));
        let (_, file) = table.convert(&[r#"{"a":1.28,"b":0,"c":-1,"d":"x","f":[1]}"#, &long]);
        let footer = ParquetMetaDataReader::new()
            .parse_and_finish(&file)
            .unwrap();
        let found = Statistics::of_footer(&footer);
        let own = |all: Vec<(i32, Binary)>| {
            Vec::from_iter(
                all.into_iter()
                    .filter(|bound| bound.0 > 10)
                    .map(|bound| bound.1.0),
            )
        };
        assert_eq!(
            own(found.lower),
            [&[0x80][..], &[0xff, 0x7f], &(-2_f64).to_le_bytes(), b"x"]
        );
        assert_eq!(
            own(found.upper),
            [
                &[0, 0x80][..],
                &[0],
                &(-1_f64).to_le_bytes(),
                ("y".repeat(31) + "z").as_bytes()
            ]
        );
        assert_eq!(found.nulls.last(), Some(&(15, 2)));
        assert!(!has_delta_encoding(&footer));
    }
}
