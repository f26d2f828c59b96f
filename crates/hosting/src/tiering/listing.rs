//! Lists a partition's objects for its sweep. That is work of its own, so that it delays no upload.
//!
//! **Cancellation**: a listing changes nothing. It stops soon after its term.

use std::time::Duration;

use futures::future::BoxFuture;
use strandline_partition::tiering::SweepStage;
use strandline_partition::work::{Kind, Outcome, Room};

use crate::partition::Partition;
use crate::work::scheduler::{Job, Work};

const PARALLEL_LISTINGS: usize = 8;
/// How often a listing checks whether its term has ended.
const TERM_CHECK: Duration = Duration::from_secs(1);

pub(crate) struct Listing;

impl Work for Listing {
    const KIND: Kind = Kind::Listing;
    const FAILURE: &'static str = "the sweep failed, will try again";

    fn room(&mut self) -> Room {
        Room::of(PARALLEL_LISTINGS)
    }

    fn start(&mut self, job: Job) -> BoxFuture<'static, Outcome> {
        Box::pin(async move { list(&job.partition).await })
    }
}

/// The end of a listing makes the next turn due, which also handles its failure.
async fn list(partition: &Partition) -> Outcome {
    let epoch = partition.leader_epoch();
    let chain = partition.chain();
    let term = async {
        while partition.with_progress(epoch, |progress| progress.sweep_stage)
            == Some(SweepStage::Listing)
        {
            partition.clock.sleep(TERM_CHECK).await;
        }
    };
    tokio::select! {
        biased;
        () = term => {}
        () = chain.list_for_sweep() => drop(partition.with_progress(epoch, |progress| progress.sweep_stage = SweepStage::Listed)),
    }
    Outcome::DONE
}
