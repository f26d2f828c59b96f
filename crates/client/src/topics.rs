//! Creates, grows and deletes topics. Each function sends one request.

use strandline_types::TopicId;
use strandline_wire::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_wire::messages::delete_topics_request::DeleteTopicState;
use strandline_wire::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
};

use crate::client::{Client, RequestMode, To, string};
use crate::error::{Result, check_existing, only};

/// How long a broker may wait for the controller.
const TIMEOUT_MS: i32 = 10_000;

/// Creates a topic. The numbers of partitions and replicas default to those of the broker.
pub async fn create(
    client: &impl Client,
    name: &str,
    partitions: Option<i32>,
    replicas: Option<i16>,
    settings: &[(String, String)],
    is_dry_run: bool,
) -> Result<()> {
    let settings = settings.iter().map(|(name, value)| {
        CreatableTopicConfig::default()
            .with_name(string(name))
            .with_value(Some(string(value)))
    });
    let topic = CreatableTopic::default()
        .with_name(string(name).into())
        .with_num_partitions(partitions.unwrap_or(-1))
        .with_replication_factor(replicas.unwrap_or(-1))
        .with_configs(settings.collect());
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS)
        .with_validate_only(is_dry_run);
    let result = only(client.send(To::Controller, &request).await?.topics)?;
    check(name, result.error_code, result.error_message.as_deref())
}

/// Adds partitions, up to this total.
pub async fn grow(client: &impl Client, name: &str, total: i32, is_dry_run: bool) -> Result<()> {
    let topic = CreatePartitionsTopic::default()
        .with_name(string(name).into())
        .with_count(total)
        .with_assignments(None);
    let request = CreatePartitionsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS)
        .with_validate_only(is_dry_run);
    let result = only(client.send(To::Controller, &request).await?.results)?;
    check(name, result.error_code, result.error_message.as_deref())
}

/// Deletes a topic. Unless the id is zero, a repeated or late request spares a newer topic with the name.
pub async fn delete(client: &impl Client, name: &str, id: TopicId) -> Result<()> {
    let mut request = DeleteTopicsRequest::default().with_timeout_ms(TIMEOUT_MS);
    let topic = DeleteTopicState::default().with_name(None);
    let mut mode = RequestMode::Plain;
    if id.is_zero() {
        request.topic_names.push(string(name).into());
    } else {
        request.topics.push(topic.with_topic_id(id.0));
        mode = RequestMode::ById;
    }
    let response = client.call(To::Controller, &request, mode).await?;
    let result = only(response.responses)?;
    check(name, result.error_code, result.error_message.as_deref())
}

fn check(name: &str, code: i16, message: Option<&str>) -> Result<()> {
    check_existing(&format!("topic {name}"), code, message)
}
