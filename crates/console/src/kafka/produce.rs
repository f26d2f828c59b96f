//! Writes one record as the signed-in user.
//!
//! **Retries**: the request has no producer id, so it is never repeated if it may have run.

use bytes::Bytes;
use serde_json::json;
use strandline_client::{Client as _, Error, To, check, only, string};
use strandline_records::{BatchBuilder, BatchError, Compression, Record};
use strandline_security::AuditEvent;
use strandline_types::{Offset, TimestampType};
use strandline_wire::ErrorCode;
use strandline_wire::messages::ProduceRequest;
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};

use crate::error::{ApiError, Result, unavailable};
use crate::kafka::partitions::Partitions;

const ACKS_ALL: i16 = -1;
const TIMEOUT_MS: i32 = 10_000;

/// Returns the record's offset once all in-sync replicas have it.
pub(crate) async fn write(to: &Partitions, index: i32, record: Record) -> Result<Offset> {
    let leader = To::Broker(to.leader(index)?.0);
    let mut result = attempt(to, leader, index, record.clone(), Compression::None).await;
    if matches!(result, Err(Error::Code(ErrorCode::MessageTooLarge, _))) {
        // Every client reads gzip.
        result = attempt(to, leader, index, record, Compression::Gzip).await;
    }
    let (event, outcome, result) = match result {
        Ok(offset) => (AuditEvent::Change, json!("success"), Ok(offset)),
        Err(error) if may_be_written(&error) => {
            let why =
                format!("{error}; the record may have been written: check before you repeat it");
            (AuditEvent::Change, json!("unknown"), Err(unavailable(why)))
        }
        Err(error) => {
            let error = ApiError::from(error);
            (AuditEvent::FailedChange, json!(error.error), Err(error))
        }
    };
    // Kafka's handler does not audit records.
    let topics = || [to.topic.name().to_string()].into();
    to.client.node.audit.record_about(event, to.client.caller.actor(), topics, || {
        let target = json!({"topic": to.topic.name().as_str(), "partition": index, "offset": result.as_ref().ok()});
        json!({"api": "Produce", "target": target, "result": outcome})
    });
    result
}

fn may_be_written(error: &Error) -> bool {
    match error {
        Error::Throttled(_) | Error::Code(ErrorCode::NotEnoughReplicas, _) => false,
        _ => error.is_retriable() || error.code() == Some(ErrorCode::UnknownServerError),
    }
}

async fn attempt(
    to: &Partitions,
    leader: To<'_>,
    index: i32,
    record: Record,
    codec: Compression,
) -> strandline_client::Result<Offset> {
    let built = strandline_env::spawn_blocking(move || batch(&record, codec)).await;
    let built = built.map_err(|error| Error::Refused(error.to_string()))?;
    let records =
        built.map_err(|error| Error::Refused(format!("cannot encode the record: {error}")))?;
    let partition = PartitionProduceData::default()
        .with_index(index)
        .with_records(Some(records));
    let topic = TopicProduceData::default()
        .with_name(string(to.topic.name()).into())
        .with_partition_data(vec![partition]);
    let request = ProduceRequest::default()
        .with_acks(ACKS_ALL)
        .with_timeout_ms(TIMEOUT_MS)
        .with_topic_data(vec![topic]);
    let response =
        only(only(to.client.send(leader, &request).await?.responses)?.partition_responses)?;
    let detail = response
        .record_errors
        .iter()
        .find_map(|error| error.batch_index_error_message.as_deref());
    check(
        &to.title(index),
        response.error_code,
        detail.or(response.error_message.as_deref()),
    )?;
    Ok(response.base_offset)
}

fn batch(record: &Record, codec: Compression) -> std::result::Result<Bytes, BatchError> {
    let mut builder = BatchBuilder::new(codec, TimestampType::CreateTime, 0);
    let headers = Vec::from_iter(
        record
            .headers
            .iter()
            .map(|header| (&*header.0, header.1.as_deref())),
    );
    builder.append(
        record.timestamp,
        record.key.as_deref(),
        record.value.as_deref(),
        &headers,
    )?;
    Ok(builder.build()?.to_bytes())
}
