//! Reads a table's files and deletes whole tables.

use strandline_bucket::{Bucket, PART_BYTES};

use super::{TableFile, TableKeys};
use crate::error::TieringError;

impl TableFile {
    /// Passes the object at `key` to `keep` in pieces. Fails afterwards if it is not this file.
    pub(crate) async fn read(
        &self,
        bucket: &Bucket,
        key: &str,
        mut keep: impl FnMut(&[u8]),
    ) -> Result<(), TieringError> {
        let mut crc = 0;
        for start in (0..self.bytes).step_by(PART_BYTES) {
            let end = self.bytes.min(start + PART_BYTES as u64);
            let piece = bucket.get_range(key, start..end).await?;
            if piece.object_size != self.bytes {
                return Err(TieringError::corrupt(key, "its size is wrong"));
            }
            crc = crc32c::crc32c_append(crc, &piece.bytes);
            keep(&piece.bytes);
        }
        if crc != self.crc {
            return Err(TieringError::corrupt(key, "its checksum is wrong"));
        }
        Ok(())
    }
}

impl TableKeys {
    /// Deletes all objects of the table. Its topic must be deleted.
    pub async fn delete_all(&self, bucket: &Bucket) -> Result<(), TieringError> {
        let (prefix, mut after) = (self.prefix(), None);
        loop {
            let page = bucket.list_page(&prefix, after.as_deref()).await?;
            let keys: Vec<_> = page.objects.into_iter().map(|object| object.key).collect();
            bucket.delete_many(&keys).await?;
            if page.is_last {
                return Ok(());
            }
            after = keys.into_iter().next_back();
        }
    }
}
