//! Saves the partitions that a broker has captured, in the order that needs the fewest uploads.

use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use strandline_cut::{Packer, Resume, Update};
use strandline_hosting::Host;
use strandline_types::TopicId;
use tokio::sync::Mutex;

use crate::messages::Reply;
use crate::participant::busy::BusyUploads;
use crate::participant::captured::Captured;
use crate::participant::error::SaveError;
use crate::participant::tail::save_tail;

/// When a partition is saved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Kafka Streams soon deletes the records of its repartition topics.
    First,
    /// By the generation of its join, or 0.
    Quiet(u32),
    /// After its upload to the chain.
    Busy,
}

/// The deleted partitions to save.
type Tails = Vec<(TopicId, i32, Resume)>;

/// A further lane starts after each such amount, so that a small cut has few objects.
const LANE_BYTES: u64 = 64 << 20;

/// A packer, and the phase of its open object. It saves one partition at a time.
struct Lane {
    packer: Packer,
    phase: Phase,
}

/// Uploads the new records, with up to one partition per packer at once. Fails only if the cut must do
/// without all of them.
pub(super) async fn save_all(
    host: &Host,
    logs: Vec<(&Captured, Resume)>,
    tails: Tails,
    packers: Vec<Packer>,
) -> Result<Reply, SaveError> {
    let busy = BusyUploads::new(host);
    let mut ordered = order(logs, &busy).await.into_iter();
    let busy = &Mutex::new(busy);
    let mut spare = packers.into_iter().map(|packer| Lane {
        packer,
        phase: Phase::Quiet(0),
    });
    let mut idle = Vec::from_iter(spare.next());
    let mut running = FuturesUnordered::new();
    let mut reply = Reply::default();
    let mut bytes = 0;
    loop {
        while let Some(mut lane) = idle.pop_if(|_| ordered.len() > 0)
            && let Some((phase, captured, resume)) = ordered.next()
        {
            running.push(async move {
                let saved = lane.save(phase, captured, &resume, busy, host).await;
                (lane, captured, saved)
            });
        }
        let Some((mut lane, captured, saved)) = running.next().await else {
            break;
        };
        let (topic_id, index) = captured.partition.identity();
        match saved {
            Ok(update) => reply.updates.push((topic_id, index, update)),
            Err(error @ SaveError::Upload(_)) => return Err(error),
            Err(SaveError::Chain(error)) if error.is_retriable() => return Err(error.into()),
            Err(error) => {
                tracing::debug!(partition = %captured.partition.id(), %error, "the cut keeps an older state of this partition");
            }
        }
        bytes += lane.packer.take_added_bytes();
        idle.push(lane);
        if bytes >= LANE_BYTES {
            bytes = 0;
            idle.extend(spare.next());
        }
        tokio::task::coop::consume_budget().await;
    }
    if let Some(lane) = idle.first_mut() {
        save_tails(host, tails, &mut lane.packer, &mut reply).await?;
    }
    reply.objects = try_join_all(idle.into_iter().map(|lane| lane.packer.finish()))
        .await?
        .concat();
    Ok(reply)
}

/// Starts the uploads of the busy partitions.
async fn order<'c>(
    logs: Vec<(&'c Captured, Resume)>,
    busy: &BusyUploads<'_>,
) -> Vec<(Phase, &'c Captured, Resume)> {
    let mut ordered = Vec::new();
    for (captured, resume) in logs {
        let phase = if busy.start(captured, &resume).await {
            Phase::Busy
        } else if captured
            .partition
            .id()
            .topic
            .as_str()
            .ends_with("-repartition")
        {
            Phase::First
        } else {
            Phase::Quiet(resume.join.map_or(0, |join| join.generation))
        };
        ordered.push((phase, captured, resume));
        tokio::task::coop::consume_budget().await;
    }
    ordered.sort_by_key(|entry| entry.0);
    ordered
}

impl Lane {
    async fn save(
        &mut self,
        phase: Phase,
        captured: &Captured,
        resume: &Resume,
        busy: &Mutex<BusyUploads<'_>>,
        host: &Host,
    ) -> Result<Update, SaveError> {
        if phase > self.phase {
            self.phase = phase;
            self.packer.seal().await?;
        }
        if phase == Phase::Busy {
            busy.lock().await.wait(captured).await;
        }
        captured.save(resume, &mut self.packer, host).await
    }
}

async fn save_tails(
    host: &Host,
    tails: Tails,
    packer: &mut Packer,
    reply: &mut Reply,
) -> Result<(), SaveError> {
    for (topic_id, index, resume) in tails {
        match save_tail(host, topic_id, index, &resume, packer).await {
            Ok(update) => reply.updates.push((topic_id, index, update)),
            Err(error @ SaveError::Upload(_)) => return Err(error),
            Err(error) => {
                tracing::warn!(%topic_id, partition = index, %error, "cannot save the last records of a deleted topic yet")
            }
        }
    }
    Ok(())
}
