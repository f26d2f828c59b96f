//! Lets tests take a cut at a moment of their choice.
#![allow(clippy::unwrap_used, reason = "a failure must fail the test")]

use std::sync::Arc;

use strandline_cut::Cut;
use strandline_metadata::Metadata;

use crate::coordinator::capture::Brokers;
use crate::coordinator::commit::Coordinator;
use crate::coordinator::sweeper::sweep;
pub use crate::coordinator::upkeep::Upkeep;
use crate::messages::Peers;
use crate::participant::Participant;

/// Takes a cut, sweeps the older ones, and returns it. With `may_be_incomplete`, partitions may become stale.
pub async fn take_cut(
    own: &Arc<Participant>,
    metadata: &Metadata,
    peers: impl Peers + 'static,
    may_be_incomplete: bool,
) -> Cut {
    let brokers = Brokers::new(own, metadata, peers);
    let identity = own.host.replicas.tier().unwrap().find_identity().await;
    let coordinator = Coordinator {
        brokers: &brokers,
        cut_store: own.cut_store.as_ref().unwrap(),
        identity: &identity.unwrap().unwrap(),
    };
    let mut newest = None;
    coordinator
        .take_cut(&mut newest, may_be_incomplete)
        .await
        .unwrap();
    let mut newest = newest.unwrap();
    if let Some(input) = newest.begin_sweep()
        && let Some(missing) = sweep(coordinator.cut_store, &input, &own.host).await
    {
        newest.end_sweep(input.cut.taken_ms, missing);
    }
    newest.cut
}
