//! What brokers ask each other about history. The calls travel as JSON in a tagged field of
//! DescribeLogDirs; see `docs/formats/broker-requests.md`.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strandline_hosting::tiering::leaving;
use strandline_node::history_messages::Refusal;
use strandline_recovery::KeptCuts;
use strandline_types::{BrokerId, Offset, TopicId};
use strandline_wire::messages::DescribeLogDirsRequest;

use crate::broker::Broker;
use crate::cluster::peers::{Peers, SENDER_TAG};
use crate::history::{erasure, waiting};

/// The field's tag, in requests and in responses.
pub(crate) const CALL_TAG: i32 = 21_361;
const DESCRIBE_LOG_DIRS_VERSION: i16 = 4;
const TIMEOUT: Duration = Duration::from_secs(5);
const CUT_TIMEOUT: Duration = Duration::from_secs(3600);

/// A call. Each variant names the type of its reply.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    /// Lists the partitions that wait for a restore: `Vec<Waiting>`.
    Waiting,
    /// Lets them continue from the bucket: `()`.
    Consent { accepts_loss: bool },
    /// Makes the exporter take a cut: `TakenCut`.
    TakeCut,
    /// Makes the exporter remove a kept cut: `()`.
    PurgeCut(u64),
    /// Reports where these replicas start: `Vec<Option<(Offset, Offset)>>`.
    Starts(Vec<(TopicId, i32)>),
    /// Counts the records of a topic's led partitions that only the bucket has: `i64`.
    OnlyInBucket(TopicId),
    /// Reports whether a topic's led partitions have files of a table: `bool`.
    HasTableFiles(TopicId),
    /// Returns a leader's producer snapshot at an offset of its local log: `Vec<u8>`.
    Producers(TopicId, i32, Offset),
    /// A call about the import from another cluster.
    Import(strandline_import::Call),
}

/// Returns the refusal for a failure that may pass.
pub(crate) fn unavailable(error: impl std::fmt::Display) -> Refusal {
    Refusal::Unavailable(error.to_string())
}

/// Returns `true` if the broker is too old for the call. Release 0.4.0 sends its decoder's message.
pub(crate) fn is_unknown(refusal: &Refusal) -> bool {
    match refusal {
        Refusal::Invalid(_) => true,
        Refusal::Unavailable(why) => why.starts_with("unknown variant"),
        Refusal::Denied(_) => false,
    }
}

/// Calls one broker, which may be this one.
pub(crate) async fn ask<T: DeserializeOwned>(
    broker: &Broker,
    peers: &Peers,
    id: BrokerId,
    call: Call,
) -> Result<T, Refusal> {
    if id == broker.node_id {
        return serde_json::from_value(serve(broker, call).await?).map_err(unavailable);
    }
    let field = serde_json::to_vec(&call).map_err(unavailable)?;
    let request = DescribeLogDirsRequest::default()
        .with_topics(Some(Vec::new()))
        .with_unknown_tagged_field(SENDER_TAG, peers.stamp())
        .with_unknown_tagged_field(CALL_TAG, field.into());
    let timeout = if matches!(
        call,
        Call::TakeCut | Call::Import(strandline_import::Call::Command(_))
    ) {
        CUT_TIMEOUT
    } else {
        TIMEOUT
    };
    let response = peers
        .call(id, DESCRIBE_LOG_DIRS_VERSION, &request, timeout)
        .await;
    let response = response.map_err(|error| unavailable(format_args!("broker {id}: {error}")))?;
    let too_old = || {
        Refusal::Invalid(format!(
            "broker {id} is too old for this request, or denies ClusterAction"
        ))
    };
    let field = response
        .unknown_tagged_fields
        .get(&CALL_TAG)
        .ok_or_else(too_old)?;
    serde_json::from_slice(field).map_err(unavailable)?
}

/// Calls all live brokers.
pub(crate) async fn ask_all<T: DeserializeOwned>(
    broker: &Broker,
    call: Call,
) -> Vec<Result<T, Refusal>> {
    let (peers, ids) = (
        broker.peers(),
        broker.metadata.image().cluster().alive_ids(),
    );
    join_all(
        ids.into_iter()
            .map(|id| ask(broker, &peers, id, call.clone())),
    )
    .await
}

/// Calls the broker that takes the cuts.
pub(crate) async fn ask_exporter<T: DeserializeOwned>(
    broker: &Broker,
    call: Call,
) -> Result<T, Refusal> {
    let id = broker.metadata.image().cluster().exporter();
    ask(broker, &broker.peers(), id.unwrap_or(broker.node_id), call).await
}

/// Executes a call on this broker.
pub(crate) async fn serve(broker: &Broker, call: Call) -> Result<Value, Refusal> {
    let replicas = &broker.replicas;
    Ok(match call {
        Call::Import(call) => {
            let importer = broker.importer.get().and_then(|it| it.upgrade());
            importer
                .ok_or_else(|| unavailable("the broker is starting or stopping"))?
                .serve(call)
                .await?
        }
        Call::Waiting => json!(waiting::list(broker).await),
        Call::Consent { accepts_loss } => {
            let replicas = Arc::clone(replicas);
            let consent = broker
                .io
                .run(move || replicas.consent_to_restore(accepts_loss));
            json!(consent.await.map_err(unavailable)?)
        }
        Call::TakeCut => json!(broker.export.demand_cut().await?),
        Call::PurgeCut(number) => json!(purge_cut(broker, number).await?),
        Call::Starts(keys) => {
            let followed = replicas.followed().into_iter();
            let followed = followed.map(|it| ((it.log.topic_id(), it.id.partition), it));
            let followed: std::collections::HashMap<_, _> = followed.collect();
            json!(
                keys.iter()
                    .map(|key| leaving::starts(followed.get(key)?))
                    .collect::<Vec<_>>()
            )
        }
        Call::Producers(id, index, offset) => json!(producers(broker, id, index, offset).await?),
        Call::HasTableFiles(id) => json!(erasure::has_table_files(broker, id)),
        Call::OnlyInBucket(id) => {
            let led = replicas
                .led()
                .into_iter()
                .filter(|it| it.log.topic_id() == id);
            let counts = led
                .map(|it| (it.log.local_log_start_offset() - it.log.stored_start_offset()).max(0));
            json!(counts.sum::<i64>())
        }
    })
}

async fn producers(
    broker: &Broker,
    id: TopicId,
    index: i32,
    offset: Offset,
) -> Result<Vec<u8>, Refusal> {
    let partition = broker.replicas.by_id(id, index).map_err(unavailable)?;
    let read = broker.io.run(move || {
        let (log, end) = (&partition.log, partition.log.written_end_offset());
        let snapshot = log.checked_producer_snapshot(offset).map_err(unavailable)?;
        // Local retention may have deleted the segment during the read.
        match (log.local_log_start_offset()..=end).contains(&offset) {
            true => Ok(snapshot.into()),
            false => Err(unavailable(format_args!(
                "offset {offset} is not on the leader's disk"
            ))),
        }
    });
    read.await.map_err(unavailable)?
}

async fn purge_cut(broker: &Broker, number: u64) -> Result<(), Refusal> {
    let unknown = || Refusal::Invalid(format!("cut {number} is not a kept cut"));
    let kept = KeptCuts(broker.export.catalogue().ok_or_else(unknown)?);
    if broker.replicas.tier().is_some_and(|it| it.is_locked()) {
        return Err(unavailable("the exporter cannot use the bucket"));
    }
    if !kept.numbers().await.map_err(unavailable)?.contains(&number) {
        return Err(unknown());
    }
    kept.remove(number).await.map_err(unavailable)?;
    broker.export.count_kept_cuts().await.map_err(unavailable)
}
