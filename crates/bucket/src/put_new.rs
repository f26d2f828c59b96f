//! Put-if-absent that finds out which writer created an existing object.
//!
//! "Already exists" is ambiguous. A PUT can succeed but return 5xx, and its retry then conflicts
//! with our own object. S3 also returns 409 while another conditional PUT is in flight, although
//! nothing is written yet. We therefore read the object back and compare it. The caller's bytes
//! must contain something unique, such as a writer id. Otherwise two writers of equal bytes would
//! both appear to win.

use bytes::Bytes;

use crate::bucket::Bucket;
use crate::error::{BucketError, BucketErrorKind, Outcome};

/// The result of a put-if-absent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PutNew {
    /// The store confirmed the write.
    Created,
    /// One of our attempts wrote the object, but its response was lost.
    Ours,
    /// Another writer created the object, with these bytes.
    Theirs(Bytes),
}

impl Bucket {
    /// Writes an object only if the key does not exist.
    ///
    /// After an error with [`Outcome::MaybeDone`], the write may have taken effect or may still do
    /// so. Read the key before continuing.
    pub async fn put_new(&self, key: &str, body: Bytes) -> Result<PutNew, BucketError> {
        let policy = self.retry.conditional;
        let mut maybe_done = false;
        for number in 1.. {
            let error = match self.try_create(key, &body).await {
                Ok(()) => return Ok(PutNew::Created),
                Err(error) => error,
            };
            maybe_done |= error.outcome() == Outcome::MaybeDone;
            if maybe_done || error.kind() == BucketErrorKind::Conflict {
                match self.get(key).await {
                    Ok(found) if found == body => return Ok(PutNew::Ours),
                    Ok(found) => return Ok(PutNew::Theirs(found)),
                    Err(read) if read.is_not_found() => {}
                    Err(read) => return Err(read.with_outcome(Outcome::MaybeDone)),
                }
            }
            if !policy.may_retry(error.kind(), number) {
                return Err(error.after_attempts(maybe_done));
            }
            tracing::debug!(%error, attempt = number, "conditional put failed, trying again");
            self.back_off(policy, number).await;
        }
        unreachable!("the loop always returns")
    }
}
