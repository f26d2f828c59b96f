//! WriteTxnMarkers (27), sent by coordinators and by tools that abort a hanging transaction. Rules:
//! T-40 … T-44, T-53.

use std::collections::{HashMap, HashSet};

use futures::StreamExt;
use futures::future::join_all;
use strandline_coordinator::{Producer, TransactionEnd};
use strandline_types::{TopicName, TopicPartition};
use strandline_wire::ErrorCode;
use strandline_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WriteTxnMarkersRequest,
};
use strandline_wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
};

use crate::api::context::{RequestContext, UnknownSender};
use crate::cluster::peers::Sender;
use crate::coordinators::{DECIDED_TAG, LEADER_EPOCH_TAG, MarkerError, RAISES_EPOCH_TAG, SENT_TAG};
use crate::error_codes;

/// Maximum number of concurrent marker writes per transaction.
const MARKERS_AT_A_TIME: usize = 64;
/// Maximum number of concurrent transactions per request. They start in request order.
const TRANSACTIONS_AT_A_TIME: usize = 256;
/// From this `transaction.version` on, the end of a transaction raises the epoch (KIP-1228).
const EPOCH_BUMP_TRANSACTION_VERSION: i8 = 2;

pub(crate) async fn handle(
    context: &RequestContext,
    request: WriteTxnMarkersRequest,
) -> WriteTxnMarkersResponse {
    let commits = request
        .markers
        .iter()
        .any(|marker| marker.transaction_result);
    let sender = match context.sender(&request.unknown_tagged_fields) {
        // An operator may abort a transaction. Only its coordinator may commit it.
        Ok(None) if commits && context.broker.config.get().is_in_cluster() => {
            Err(context.reject_sender("only a coordinator may commit a transaction"))
        }
        sender => sender,
    };
    let mut markers = Vec::with_capacity(request.markers.len());
    for chunk in request.markers.chunks(TRANSACTIONS_AT_A_TIME) {
        let mut written = Vec::with_capacity(chunk.len());
        for marker in chunk {
            written.push(write(context, &sender, marker));
        }
        markers.extend(join_all(written).await);
    }
    WriteTxnMarkersResponse::default().with_markers(markers)
}

pub(crate) fn failed(request: &WriteTxnMarkersRequest, code: ErrorCode) -> WriteTxnMarkersResponse {
    let markers = request
        .markers
        .iter()
        .map(|marker| result(marker, |_, _| code));
    WriteTxnMarkersResponse::default().with_markers(markers.collect())
}

async fn write(
    context: &RequestContext,
    sender: &Result<Option<Sender>, UnknownSender>,
    marker: &WritableTxnMarker,
) -> WritableTxnMarkerResult {
    let time_in = |tag| {
        let field = marker.unknown_tagged_fields.get(&tag)?;
        field.first_chunk().copied().map(i64::from_be_bytes)
    };
    let end = TransactionEnd {
        producer: Producer {
            id: marker.producer_id.0,
            epoch: marker.producer_epoch,
        },
        committed: marker.transaction_result,
        coordinator_epoch: marker.coordinator_epoch,
        // Brokers send version 1, which cannot express an epoch bump, and add a tagged field.
        raises_epoch: marker.transaction_version >= EPOCH_BUMP_TRANSACTION_VERSION
            || marker.unknown_tagged_fields.contains_key(&RAISES_EPOCH_TAG),
        sent_ms: time_in(SENT_TAG),
        decided_ms: time_in(DECIDED_TAG),
    };
    // Tools send no leader epoch.
    let field = marker.unknown_tagged_fields.get(&LEADER_EPOCH_TAG);
    let bytes = field.and_then(|field| field.first_chunk().copied());
    let leader_epoch = bytes.map_or(-1, i32::from_be_bytes);
    // A partition gets one marker, even if it is listed more than once.
    let mut requested = HashSet::new();
    for topic in &marker.topics {
        let indexes = topic.partition_indexes.iter();
        requested.extend(indexes.map(|index| (topic.name.as_str(), *index)));
    }
    let requested: Vec<_> = requested.into_iter().collect();
    let one = |at: usize| {
        let (topic, index) = requested[at];
        let partition = TopicName::new(topic).map(|name| TopicPartition::new(name, index));
        async move {
            let written = match (sender, partition) {
                (Err(UnknownSender), _) => Err(MarkerError::NotLeader),
                (_, Err(_)) => Err(MarkerError::Unknown),
                (Ok(sender), Ok(partition)) => {
                    let markers = &context.broker.markers;
                    markers
                        .write_requested(sender.as_ref(), &partition, leader_epoch, end)
                        .await
                }
            };
            let code = written.map_or_else(error_codes::for_marker, |()| ErrorCode::None);
            (at, code)
        }
    };
    let codes = futures::stream::iter((0..requested.len()).map(one));
    let codes = codes.buffer_unordered(MARKERS_AT_A_TIME);
    let codes: HashMap<_, _> = codes
        .map(|(at, code)| (requested[at], code))
        .collect()
        .await;
    let code = |topic: &str, index| codes.get(&(topic, index)).copied();
    result(marker, |topic, index| {
        code(topic, index).unwrap_or(ErrorCode::UnknownServerError)
    })
}

fn result(
    marker: &WritableTxnMarker,
    code: impl Fn(&str, i32) -> ErrorCode,
) -> WritableTxnMarkerResult {
    let topics = marker.topics.iter().map(|topic| {
        let partitions = topic.partition_indexes.iter().map(|index| {
            WritableTxnMarkerPartitionResult::default()
                .with_partition_index(*index)
                .with_error_code(code(&topic.name, *index).code())
        });
        WritableTxnMarkerTopicResult::default()
            .with_name(topic.name.clone())
            .with_partitions(partitions.collect())
    });
    WritableTxnMarkerResult::default()
        .with_producer_id(marker.producer_id)
        .with_topics(topics.collect())
}
