//! Turns the partitions and positions in a command's arguments into offsets.

use strandline_client::partitions::{Lookup, Offsets};
use strandline_client::{Client, Error, Result, Router};
use strandline_text::position::Position;

use crate::admin::user_text::note_all;

/// Returns these partitions of a topic after checking them, or all if the list is empty.
pub(super) async fn partitions(router: &Router, topic: &str, chosen: &[i32]) -> Result<Vec<i32>> {
    let leaders = router.retry(async || router.leaders(topic).await).await?;
    let all = 0..leaders.len() as i32;
    if let Some(index) = chosen.iter().find(|index| !all.contains(index)) {
        return Err(Error::Refused(format!(
            "topic {topic} has no partition {index}: its last one is {}",
            all.end - 1
        )));
    }
    Ok(all
        .filter(|index| chosen.is_empty() || chosen.contains(index))
        .collect())
}

/// Like [`Lookup::resolve`], but says where the position is outside a partition.
pub(super) async fn resolve(lookup: &Lookup<'_, Router>, position: Position) -> Result<Offsets> {
    let found = lookup.resolve(position).await?;
    note_all(lookup.remarks(position, &found).await?);
    Ok(found)
}

/// Returns whether a partition has no leader. That is `false` for a topic that the user cannot see.
pub(super) async fn has_offline(router: &Router, topic: &str) -> Result<bool> {
    let topics = router.metadata(Some(&[topic])).await?.topics;
    Ok(topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .any(|partition| partition.leader_id.0 < 0))
}
