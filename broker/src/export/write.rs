//! Exports the partitions that a broker has captured, in the order that needs the fewest uploads.

use strandline_hosting::{BusyUploads, Captured, ExportError, Host, export_tail};
use strandline_recovery::{Packer, Resume};
use strandline_types::TopicId;

use crate::export::messages::Reply;

/// When a partition is exported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Kafka Streams soon deletes the records of its repartition topics.
    First,
    /// By the generation of its join, or 0.
    Quiet(u32),
    /// After its upload to the chain.
    Busy,
}

/// The deleted partitions to export.
type Tails = Vec<(TopicId, i32, Resume)>;

/// Uploads the new records. Fails only if the cut must do without all of them.
pub(super) async fn export_all(
    host: &Host,
    (logs, tails): (Vec<(&Captured, Resume)>, Tails),
    mut packer: Packer,
) -> Result<Reply, ExportError> {
    let (mut busy, mut ordered) = (BusyUploads::new(host), Vec::new());
    for (it, resume) in logs {
        let phase = if busy.start(it, &resume).await {
            Phase::Busy
        } else if it.partition.id().topic.as_str().ends_with("-repartition") {
            Phase::First
        } else {
            Phase::Quiet(resume.join.map_or(0, |join| join.generation))
        };
        ordered.push((phase, it, resume));
        tokio::task::coop::consume_budget().await;
    }
    ordered.sort_by_key(|it| it.0);
    let (mut reply, mut previous) = (Reply::default(), Phase::Quiet(0));
    for (phase, it, resume) in ordered {
        if phase > previous {
            previous = phase;
            packer.seal().await?;
        }
        if phase == Phase::Busy {
            busy.wait(it).await;
        }
        let (topic_id, index) = it.partition.identity();
        match it.export(&resume, &mut packer, host).await {
            Ok(update) => reply.updates.push((topic_id, index, update)),
            Err(error @ ExportError::Upload(_)) => return Err(error),
            Err(ExportError::Chain(error)) if error.is_retriable() => return Err(error.into()),
            Err(error) => {
                tracing::debug!(partition = %it.partition.id(), %error, "the cut keeps an older state of this partition");
            }
        }
        tokio::task::coop::consume_budget().await;
    }
    for (topic_id, index, resume) in tails {
        match export_tail(host, (topic_id, index), &resume, &mut packer).await {
            Ok(update) => reply.updates.push((topic_id, index, update)),
            Err(error @ ExportError::Upload(_)) => return Err(error),
            Err(error) => {
                tracing::warn!(%topic_id, partition = index, %error, "cannot export the last records of a deleted topic yet")
            }
        }
    }
    reply.objects = packer.finish().await?;
    Ok(reply)
}
