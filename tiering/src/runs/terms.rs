//! The terms that a lookup wants, as the hashes that runs store.

use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, LazyLock};

/// Runs keep this many bits of a term. All runs keep the same number, so a merge loses none. An absent term
/// then matches one of 4 billion slices of 256 entries.
pub(crate) const HASH_BITS: u32 = 40;

/// The keys are secret, so no client can give its query the digest of another.
static DIGESTS: LazyLock<[RandomState; 2]> = LazyLock::new(Default::default);

/// A query: a candidate has a term of each group. Cheap to clone.
#[derive(Debug, Clone)]
pub struct TermGroups {
    groups: Arc<[Vec<u64>]>,
    digest: u128,
}

impl TermGroups {
    /// Prepares groups of terms, which must be uniform hashes. Its time grows with their number.
    pub fn new(groups: &[Vec<u64>]) -> Self {
        let hashes = |terms: &Vec<u64>| {
            let mut hashes = Vec::from_iter(terms.iter().copied().map(hash_of));
            hashes.sort_unstable();
            hashes.dedup();
            hashes
        };
        let groups: Arc<[Vec<u64>]> = groups.iter().map(hashes).collect();
        let [high, low] = DIGESTS.each_ref().map(|keys| keys.hash_one(&groups));
        let digest = u128::from(high) << 64 | u128::from(low);
        Self { groups, digest }
    }

    /// Returns the ascending hashes of each group.
    pub(crate) fn groups(&self) -> &[Vec<u64>] {
        &self.groups
    }

    /// Identifies the query within this process.
    pub(crate) fn digest(&self) -> u128 {
        self.digest
    }
}

/// Returns the part of a term that runs store.
pub(crate) fn hash_of(term: u64) -> u64 {
    term >> (u64::BITS - HASH_BITS)
}
