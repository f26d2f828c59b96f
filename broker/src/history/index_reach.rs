//! The leader's part of the index's line in `strandline topics describe`.

use std::collections::BTreeSet;

use strandline_calls::index::{IndexRequest, Reach};
use strandline_hosting::index;

use crate::broker::Broker;

/// Leaves out the partitions that this broker does not lead, or knows without an index.
pub(crate) fn describe(broker: &Broker, request: &IndexRequest) -> Vec<Reach> {
    let partitions = BTreeSet::from_iter(&request.partitions);
    let led = partitions
        .into_iter()
        .filter_map(|index| broker.replicas.by_name(&request.topic, *index).ok());
    led.filter_map(|partition| index::reach(&partition))
        .collect()
}
