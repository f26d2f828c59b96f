//! Reads the footer of a Parquet file in the bucket.

use parquet::errors::ParquetError;
use parquet::file::metadata::{ParquetMetaData, ParquetMetaDataReader};
use strandline_bucket::Bucket;

use crate::error::LakeError;
use crate::schema::{Schema, physical};

const FIRST_READ_BYTES: u64 = 64 << 10;
const MAX_BYTES: usize = 16 << 20;

/// Returns `None` if the file is missing or damaged.
pub(crate) async fn read(
    bucket: &Bucket,
    key: &str,
    size: u64,
) -> Result<Option<ParquetMetaData>, LakeError> {
    let mut length = FIRST_READ_BYTES.min(size);
    while length > 0 {
        let tail = match bucket.get_range(key, size - length..size).await {
            Ok(tail) if tail.object_size == size => tail.bytes,
            // A shorter object does not have the range.
            Err(error) if !error.is_not_found() && bucket.head(key).await?.size == size => {
                return Err(error.into());
            }
            _ => break,
        };
        let mut reader = ParquetMetaDataReader::new();
        match reader.try_parse_sized(&tail, size) {
            Err(ParquetError::NeedMoreData(needed @ ..MAX_BYTES))
                if (length + 1..=size).contains(&(needed as u64)) =>
            {
                length = needed as u64
            }
            parsed => return Ok(parsed.and_then(|()| reader.finish()).ok()),
        }
    }
    Ok(None)
}

/// Returns the schema that a file was written with, or `None` if the file is missing or damaged.
pub(crate) async fn schema(
    bucket: &Bucket,
    key: &str,
    size: u64,
) -> Result<Option<Schema>, LakeError> {
    Ok(read(bucket, key, size)
        .await?
        .and_then(|footer| physical::schema_of(footer.file_metadata()).ok()))
}
