//! Bounds the work on the subscriptions of a group, which holds its shard's lock. Rules: W-13.

use std::collections::{BTreeSet, HashSet};

use crate::consumer::Rejection;
use crate::error::GroupError;

/// The most topics in all distinct subscriptions of a group. An assignment then takes a fraction of a second.
const MAX_NAMES: usize = 500_000;

/// Fails if a group whose distinct subscriptions have these sizes can take no further one.
pub(crate) fn check_room(sizes: impl Iterator<Item = usize>) -> Result<(), Rejection> {
    if sizes.sum::<usize>() < MAX_NAMES {
        return Ok(());
    }
    Err(GroupError::GroupMaxSizeReached.because(format!(
        "the different subscriptions of the group list {MAX_NAMES} topics or more: give its members the same one, or use several groups"
    )))
}

/// Sorts names of which most are repeated.
pub(crate) fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> BTreeSet<&'a str> {
    HashSet::<&str>::from_iter(names).into_iter().collect()
}
