//! Lets tests take a cut at a moment of their choice.

use strandline_recovery::Cut;

use crate::broker::Broker;
use crate::cluster::peers::Peers;
use crate::export::capture::Brokers;
use crate::export::exporter::Exporter;
use crate::export::sweeper::sweep;

/// Takes a complete cut, sweeps the catalogue, and returns the cut.
pub(crate) async fn take_cut(broker: &Broker) -> Cut {
    take(broker, false).await
}

/// Like [`take_cut`], but partitions may become stale.
pub(crate) async fn take_incomplete_cut(broker: &Broker) -> Cut {
    take(broker, true).await
}

async fn take(broker: &Broker, may_be_incomplete: bool) -> Cut {
    let metadata = &broker.metadata;
    let tls = &broker.network.tls;
    let peers = Peers::new(
        &broker.config,
        &broker.controller,
        metadata,
        tls,
        &broker.clock,
    );
    let brokers = Brokers::new(&broker.export, metadata, peers);
    let identity = broker.replicas.tier().unwrap().find_identity().await;
    let exporter = Exporter {
        brokers: &brokers,
        catalogue: broker.export.catalogue.as_ref().unwrap(),
        identity: &identity.unwrap().unwrap(),
    };
    let mut newest = None;
    exporter
        .export(&mut newest, may_be_incomplete)
        .await
        .unwrap();
    let mut newest = newest.unwrap();
    if let Some(input) = newest.begin_sweep()
        && let Some(missing) = sweep(exporter.catalogue, &input, &broker.export.host).await
    {
        newest.end_sweep(input.cut.taken_ms, missing);
    }
    newest.cut
}
