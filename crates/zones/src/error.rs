//! Why a response did not reach its follower.

use strandline_bucket::BucketError;

/// A response could not be packed, sent through the bucket or unpacked. The follower fetches again.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    /// The envelope does not follow its format.
    #[error("the response has an invalid envelope: {0}")]
    Invalid(&'static str),
    /// A file or the compression library failed.
    #[error("cannot read, compress or decompress the response: {0}")]
    Io(#[from] std::io::Error),
    /// The bytes do not match their key.
    #[error("the response was changed after its encryption")]
    Damaged,
    /// The cipher has no random key or rejected the size.
    #[error("cannot encrypt the response")]
    Encryption,
    /// The store failed a request.
    #[error(transparent)]
    Store(#[from] BucketError),
    /// The store's client could not be created or run.
    #[error("cannot use the store's client: {0}")]
    NoStore(String),
    /// The store was too slow.
    #[error("the store is too slow")]
    Slow,
    /// Other downloads use all the memory for parcels.
    #[error("there is no memory for the download")]
    NoRoom,
    /// The CPU pool has stopped, or its job has panicked.
    #[error(transparent)]
    Pool(#[from] strandline_env::PoolError),
}
