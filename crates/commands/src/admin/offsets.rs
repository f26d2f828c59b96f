//! Turns the partitions and positions in a command's arguments into offsets.

use std::time::Duration;

use strandline_client::partitions::{EARLIEST, LATEST, Lookup, Offsets};
use strandline_client::{Client, Error, Result, Router};
use strandline_node::text::position::Position;

use crate::exit::print_error;

/// How long a report waits for a partition.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns these partitions of a topic after checking them, or all if the list is empty.
pub(super) async fn partitions(router: &Router, topic: &str, chosen: &[i32]) -> Result<Vec<i32>> {
    let all = 0..router
        .retry(async || router.leaders(topic).await)
        .await?
        .len() as i32;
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

/// Returns an offset within the log for every partition. A time after all records is the end.
pub(super) async fn resolve(lookup: &Lookup<'_, Router>, position: Position) -> Result<Offsets> {
    let timestamp = match position {
        Position::Start => return lookup.list(EARLIEST).await,
        Position::End => return lookup.list(LATEST).await,
        Position::Offset(_) => EARLIEST,
        Position::Time(ms) => ms,
    };
    // The end comes first, so that a record that arrives between the requests is not skipped.
    let ends = lookup.list(LATEST).await?;
    if let Position::Offset(wanted) = position
        && ends.values().all(|end| wanted > *end)
    {
        print_error(&format!(
            "offset {wanted} is after the end of topic {}, so the end applies; write a time as 2026-01-01, or as @ and ms",
            lookup.topic
        ));
    }
    let mut found = lookup.list(timestamp).await?;
    for (offset, end) in found.values_mut().zip(ends.into_values()) {
        match position {
            Position::Offset(wanted) => *offset = wanted.min(end).max(*offset),
            _ if *offset < 0 => *offset = end,
            _ => {}
        }
    }
    Ok(found)
}

/// Returns the offsets that are available soon. A report must also work during an outage.
pub(super) async fn available(lookup: &Lookup<'_, Router>, timestamp: i64) -> Offsets {
    let mut found = Offsets::new();
    let _ = lookup
        .client
        .clock()
        .timeout(REPORT_TIMEOUT, lookup.fill(timestamp, &mut found))
        .await;
    found.retain(|_, offset| *offset >= 0);
    found
}
