//! A broker's part in saving the deleted topics whose logs it keeps.

use std::collections::HashMap;

use strandline_hosting::Host;
use strandline_hosting::kept_logs::{self, Disposition};
use strandline_types::{Offset, TopicId};

use crate::messages::{Reply, Response};
use crate::participant::tail::tail_end;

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
        match tail_end(host, id, index).await {
            Ok(end) => reply.tails.push((id, index, end)),
            Err(error) => {
                tracing::warn!(topic_id = %id, partition = index, %error, "cannot read the log of a deleted topic")
            }
        }
    }
    Ok(reply)
}

/// Executes the step `Covered`. A late step must not remove the logs of a later deletion.
pub(super) async fn release(host: &Host, covered: Vec<(TopicId, i64, Vec<Offset>)>) {
    let covered: HashMap<_, _> = covered
        .into_iter()
        .map(|topic| ((topic.0, topic.1), topic.2))
        .collect();
    let end_in_cut = |id, index: i32| {
        let since_ms = host.controller.image().undo().topic(id)?.window.since_ms;
        covered
            .get(&(id, since_ms))?
            .get(usize::try_from(index).ok()?)
            .copied()
    };
    kept_logs::release(host, |log| {
        match end_in_cut(log.topic_id, log.index) >= Some(log.end) {
            true => Disposition::Delete,
            false => Disposition::Wait,
        }
    })
    .await;
}
