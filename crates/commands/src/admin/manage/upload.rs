//! The `strandline topics upload` command.
//!
//! **Retries**: a leader keeps the request only in memory, so the command repeats it to a new leader.

use serde_json::json;
use strandline_node::history_messages::{Request, Upload, Uploading};
use strandline_node::text::position::Position;
use strandline_node::text::printable;

use crate::admin::client::{AdminError, history_reply, history_request};
use crate::admin::kafka::offsets::{Lookup, Offsets};
use crate::admin::kafka::router::{Router, To};
use crate::admin::manage::listing::Listing;
use crate::admin::options::WaitOptions;
use crate::admin::session::watch;
use crate::admin::status::Status;
use crate::progress::count;

#[derive(Default)]
struct Progress {
    remaining_offsets: u64,
    obstacles: Vec<String>,
    /// Whether a leader has not accepted the request.
    is_declined: bool,
}

/// Uploads the records that were committed before the call.
pub(super) async fn upload(
    router: &Router,
    topic: &str,
    wait: &WaitOptions,
) -> Result<Listing, AdminError> {
    let partitions = router.partitions(topic, &[]).await?;
    let ends = Lookup::new(router, topic, &partitions)
        .resolve(Position::End)
        .await?;
    let ask = async |kind: fn(Upload) -> Request| {
        router
            .retry(async || ask_leaders(router, topic, &ends, kind).await)
            .await
    };
    let mut progress = ask(Request::Upload).await?;
    if !wait.no_wait {
        let query = async || match ask(Request::DescribeUpload).await? {
            it if it.is_declined && it.obstacles.is_empty() => ask(Request::Upload).await,
            it => Ok(it),
        };
        progress = watch(query, Some(wait)).await?;
    }
    let mut listing = Listing::new(json!({
        "topic": topic, "ends": Vec::from_iter(ends.values()),
        "remaining_offsets": progress.remaining_offsets, "waiting": progress.obstacles,
    }));
    listing.has_problems = progress.is_declined || progress.is_working() && !wait.no_wait;
    Ok(listing.line(&match progress.is_working() {
        true => progress.line(),
        false => format!("topic {topic} is in the bucket"),
    }))
}

async fn ask_leaders(
    router: &Router,
    topic: &str,
    ends: &Offsets,
    kind: fn(Upload) -> Request,
) -> Result<Progress, AdminError> {
    let mut progress = Progress::default();
    for (leader, indexes) in router
        .by_leader(topic, &Vec::from_iter(ends.keys().copied()))
        .await?
    {
        let ends = indexes
            .iter()
            .filter_map(|it| Some((*it, *ends.get(it)?)))
            .collect();
        let request = history_request(&kind(Upload {
            topic: topic.to_owned(),
            ends,
        }))?;
        let response = router.send(To::Broker(leader), &request).await?;
        let partitions: Vec<Uploading> = match history_reply(response)
            .map_err(AdminError::Unavailable)?
        {
            Err(AdminError::OldBroker) => Err(AdminError::Refused(format!(
                "broker {leader} cannot upload on request: it must be Strandline, and newer than 0.3.3"
            ))),
            reply => reply,
        }?;
        for it in partitions.into_iter().filter(|it| it.remaining_offsets > 0) {
            progress.remaining_offsets = progress
                .remaining_offsets
                .saturating_add_signed(it.remaining_offsets);
            progress.is_declined |= !it.is_requested;
            progress.obstacles.extend(it.obstacle.map(|why| {
                format!(
                    "partition {}: {}",
                    it.partition,
                    printable::text(why.as_bytes())
                )
            }));
        }
    }
    Ok(progress)
}

impl Status for Progress {
    fn is_working(&self) -> bool {
        self.remaining_offsets > 0
    }

    fn waiting(&self) -> &[String] {
        &self.obstacles
    }

    fn progress(&self) -> String {
        format!("{} left to upload", count(self.remaining_offsets, "offset"))
    }
}
