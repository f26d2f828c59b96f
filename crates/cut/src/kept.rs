//! The cuts that stay because a later cut lacks some of their records. Rules: H-4.
//!
//! **Consistency**: a cut is kept before its successor is committed. A sweep deletes a cut's objects
//! only after it has seen the successor, so it then also sees the kept cut.

use crate::cut::Cut;
use crate::error::CutError;
use crate::store::CutStore;

const FOLDER: &str = "kept";

/// The kept cuts of a cluster.
#[derive(Debug, Clone, Copy)]
pub struct KeptCuts<'a>(pub &'a CutStore);

impl KeptCuts<'_> {
    /// Keeps a cut and its objects until [`KeptCuts::remove`].
    pub async fn add(self, cut: &Cut) -> Result<(), CutError> {
        Ok(self
            .0
            .bucket
            .put(&self.key(cut.number), cut.encode())
            .await?)
    }

    /// Returns their numbers, oldest first.
    pub async fn numbers(self) -> Result<Vec<u64>, CutError> {
        let listed = self.0.bucket.list(&self.0.key(FOLDER), None).await?;
        let numbers = listed
            .iter()
            .filter_map(|object| object.key.rsplit('/').next()?.parse().ok());
        Ok(numbers.collect())
    }

    /// Reads one of them.
    pub async fn read(self, number: u64) -> Result<Cut, CutError> {
        self.0.read_at(&self.key(number), number).await
    }

    /// Lets the next sweep delete a cut's objects.
    pub async fn remove(self, number: u64) -> Result<(), CutError> {
        Ok(self.0.bucket.delete_many(&[self.key(number)]).await?)
    }

    fn key(self, number: u64) -> String {
        self.0.key(&format!("{FOLDER}/{number:020}"))
    }
}
