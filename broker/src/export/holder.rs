//! A broker's part in the export of deleted topics whose logs it keeps.

use std::collections::HashSet;

use strandline_hosting::history::tails::{self, Fate};
use strandline_hosting::{Host, tail_end};
use strandline_types::TopicId;

use crate::export::messages::{Reply, Response};

/// Executes the step `Tails`.
pub(super) async fn report_ends(
    host: &Host,
    offset: i64,
    partitions: Vec<(TopicId, i32)>,
) -> Response {
    if !host.controller.has_applied(offset).await {
        return Err("the broker has not applied the deletion yet".to_owned());
    }
    let mut reply = Reply::default();
    for (id, index) in partitions {
        match tail_end(host, (id, index)).await {
            Ok(end) => reply.tails.push((id, index, end)),
            Err(error) => {
                tracing::warn!(topic_id = %id, partition = index, %error, "cannot read the log of a deleted topic")
            }
        }
    }
    Ok(reply)
}

/// Executes the step `Covered`. A late step must not remove the logs of a later deletion.
pub(super) async fn release(host: &Host, covered: Vec<(TopicId, i64)>) {
    let (covered, controller) = (HashSet::<_>::from_iter(covered), &host.controller);
    tails::release(host, |log| {
        let since_ms = controller
            .image()
            .undo()
            .topic(log.topic_id)
            .map(|it| it.window.since_ms);
        match since_ms.is_some_and(|ms| covered.contains(&(log.topic_id, ms))) {
            true => Fate::Delete,
            false => Fate::Wait,
        }
    })
    .await;
}
