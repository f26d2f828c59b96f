//! Copies a file without some of its rows. The others keep their values, so it needs no log and no registry.

use bytes::Bytes;
use parquet::errors::ParquetError;
use parquet::file::reader::{FileReader, SerializedFileReader};
use strandline_tiering::TableFile;
use strandline_types::Offset;

use super::file::{Encoded, FileWriter, Layout};
use super::rows::{Origin, Rows};
use crate::schema::physical::schema_of;

/// Returns a file with the rows whose offsets `keeps` accepts, or `None` if there are none.
pub(crate) fn retain(
    old: &TableFile,
    content: Bytes,
    keeps: impl Fn(Offset) -> bool,
) -> Result<Option<Encoded>, ParquetError> {
    let reader = SerializedFileReader::new(content)?;
    let layout = Layout::of(&schema_of(reader.metadata().file_metadata())?)?;
    let origins = Vec::from_iter((0..layout.descriptor.num_columns()).map(Origin::Same));
    let mut writer = FileWriter::new(&layout)?;
    let mut file = TableFile {
        rows: 0,
        first_offset: Offset::MAX,
        min_timestamp: i64::MAX,
        max_timestamp: i64::MIN,
        is_reopened: false,
        is_lost: false,
        ..old.clone()
    };
    for at in 0..reader.num_row_groups() {
        let mut rows = Rows::new(&layout.descriptor);
        rows.append(&*reader.get_row_group(at)?, &origins)?;
        rows.retain(|offset, timestamp_ms| {
            if !keeps(offset) {
                return false;
            }
            file.rows += 1;
            file.first_offset = file.first_offset.min(offset);
            file.last_offset = offset;
            file.min_timestamp = file.min_timestamp.min(timestamp_ms);
            file.max_timestamp = file.max_timestamp.max(timestamp_ms);
            true
        })?;
        if rows.count > 0 {
            writer.write(rows)?;
        }
    }
    let (mut file, content) = writer.finish(file, 0)?;
    file.is_small = old.is_small;
    Ok((file.rows > 0).then_some((file, content)))
}
