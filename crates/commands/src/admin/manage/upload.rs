//! The `strandline topics upload` command.
//!
//! **Retries**: a leader keeps the request only in memory, so the command repeats it to a new leader.

use serde_json::json;
use strandline_calls::commands::{DescribeUpload, StartUpload};
use strandline_calls::history::{Upload, Uploading};
use strandline_client::Router;
use strandline_client::partitions::{LATEST, Lookup};
use strandline_text::printable;

use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::offsets;
use crate::admin::options::WaitOptions;
use crate::admin::requests::ask_leaders;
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
    let lookup = Lookup::new(router, topic, &partitions);
    let ends = lookup.list(LATEST).await?;
    let request = |indexes: Vec<i32>| Upload {
        topic: topic.to_owned(),
        ends: indexes
            .iter()
            .filter_map(|index| Some((*index, *ends.get(index)?)))
            .collect(),
    };
    let start = async || ask_leaders(&lookup, |indexes| StartUpload(request(indexes))).await;
    let describe = async || ask_leaders(&lookup, |indexes| DescribeUpload(request(indexes))).await;
    let mut progress = Progress::of(start().await?);
    if !wait.no_wait {
        let query = async || match Progress::of(describe().await?) {
            progress if progress.is_declined && progress.obstacles.is_empty() => {
                start().await.map(Progress::of)
            }
            progress => Ok(progress),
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

impl Progress {
    fn of(partitions: Vec<Uploading>) -> Self {
        let mut progress = Self::default();
        for upload in partitions
            .into_iter()
            .filter(|upload| upload.remaining_offsets > 0)
        {
            progress.remaining_offsets = progress
                .remaining_offsets
                .saturating_add_signed(upload.remaining_offsets);
            progress.is_declined |= !upload.is_requested;
            let why = upload
                .obstacle
                .as_ref()
                .map(|obstacle| printable::text(obstacle.as_bytes()));
            let why = why.map(|why| format!("partition {}: {why}", upload.partition));
            progress.obstacles.extend(why);
        }
        progress
    }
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
