//! Turns the partitions and positions in a command's arguments into offsets.

use strandline_client::partitions::{Lookup, Offsets};
use strandline_client::{Client, Error, Result, Router};
use strandline_node::text::position::Position;

use crate::exit::print_error;

/// Returns these partitions of a topic after checking them, or all if the list is empty.
pub(super) async fn partitions(router: &Router, topic: &str, chosen: &[i32]) -> Result<Vec<i32>> {
    let leaders = router.retry(async || router.leaders(topic).await).await?;
    let all = 0..leaders.len() as i32;
    if let Some(index) = chosen.iter().find(|it| !all.contains(it)) {
        return Err(Error::Refused(format!(
            "topic {topic} has no partition {index}: its last one is {}",
            all.end - 1
        )));
    }
    Ok(all
        .filter(|it| chosen.is_empty() || chosen.contains(it))
        .collect())
}

/// Like [`Lookup::resolve`], but warns of an offset that is probably meant as a time.
pub(super) async fn resolve(lookup: &Lookup<'_, Router>, position: Position) -> Result<Offsets> {
    let found = lookup.resolve(position).await?;
    if let Position::Offset(wanted) = position
        && found.values().all(|end| wanted > *end)
    {
        print_error(&format!(
            "offset {wanted} is after the end of topic {}, so the end applies; write a time as 2026-01-01, or as @ and ms",
            lookup.topic
        ));
    }
    Ok(found)
}
