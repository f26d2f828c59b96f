//! Merges the small files of one day into one file with large row groups.

use bytes::Bytes;
use parquet::errors::ParquetError;
use parquet::file::reader::{FileReader, SerializedFileReader};
use strandline_tiering::TableFile;

use crate::file::{Encoded, FileWriter};
use crate::rows::{GROUP_BYTES, Rows};

/// Merges `parts`, which are sorted by offset. The result has all columns of the widest part.
pub(crate) fn merge(
    parts: &[TableFile],
    contents: Vec<Bytes>,
    file_bytes: u64,
) -> Result<Encoded, ParquetError> {
    let readers = contents.into_iter().map(SerializedFileReader::new);
    let readers: Vec<_> = readers.collect::<Result<_, _>>()?;
    let schemas = readers.iter().map(|r| r.metadata().file_metadata());
    let schemas = schemas.map(|file| file.schema_descr_ptr());
    let widest = schemas.max_by_key(|schema| schema.num_columns());
    let described = parts.iter().cloned().reduce(join);
    let (Some(schema), Some(mut file)) = (widest, described) else {
        return Err(ParquetError::General("nothing to merge".into()));
    };
    let mut writer = FileWriter::new(&schema)?;
    let (mut rows, mut bytes) = (Rows::new(&schema), 0);
    for reader in readers {
        for at in 0..reader.num_row_groups() {
            bytes += rows.append(&*reader.get_row_group(at)?)?;
            if bytes >= GROUP_BYTES {
                writer.write(std::mem::replace(&mut rows, Rows::new(&schema)))?;
                bytes = 0;
            }
        }
    }
    if rows.count > 0 {
        writer.write(rows)?;
    }
    file.merges = file.merges.saturating_add(1);
    writer.finish(file, file_bytes)
}

fn join(earlier: TableFile, later: TableFile) -> TableFile {
    TableFile {
        last_offset: later.last_offset,
        min_timestamp: earlier.min_timestamp.min(later.min_timestamp),
        max_timestamp: earlier.max_timestamp.max(later.max_timestamp),
        rows: earlier.rows + later.rows,
        converted_ms: earlier.converted_ms.max(later.converted_ms),
        merges: earlier.merges.max(later.merges),
        is_reopened: false,
        ..earlier
    }
}
