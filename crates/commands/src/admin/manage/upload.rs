//! The `strandline topics upload` command.
//!
//! **Retries**: a leader keeps the request only in memory, so the command repeats it to a new leader.

use serde_json::json;
use strandline_client::partitions::{Lookup, Offsets};
use strandline_client::{Error, Router, To};
use strandline_node::history_messages::{Request, Upload, Uploading};
use strandline_node::text::position::Position;
use strandline_node::text::printable;

use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::offsets::{self, resolve};
use crate::admin::options::WaitOptions;
use crate::admin::requests;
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
    let partitions = offsets::partitions(router, topic, &[]).await?;
    let ends = resolve(&Lookup::new(router, topic, &partitions), Position::End).await?;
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
) -> Result<Progress, Error> {
    let mut progress = Progress::default();
    let partitions = Vec::from_iter(ends.keys().copied());
    for (leader, indexes) in Lookup::new(router, topic, &partitions).by_leader().await? {
        let ends = indexes
            .iter()
            .filter_map(|it| Some((*it, *ends.get(it)?)))
            .collect();
        let topic = topic.to_owned();
        let request = kind(Upload { topic, ends });
        let partitions: Vec<Uploading> =
            requests::send(router, To::Broker(leader), &request).await?;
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
