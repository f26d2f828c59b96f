//! Lists, describes, creates, grows and deletes topics.

use axum::response::Response;
use strandline_client::{CONTROLLER_TIMEOUT_MS, Client, Terms, To, only, string};
use strandline_types::AclOperation::{
    Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read,
};
use strandline_types::Resource;
use strandline_wire::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_wire::messages::delete_topics_request::DeleteTopicState;
use strandline_wire::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
};

use crate::api::call::{Call, done};
use crate::api::topic_rows::{self, TopicRows};
use crate::api::{paging, settings};
use crate::error::{ErrorKind, Result, check, json};
use crate::model::lists::{ListQuery, PageQuery};
use crate::model::topics::{
    DeleteQuery, NewTopic, Partition, PartitionCount, TopicDetail, TopicList, TopicRights,
};

/// Lists the topics that the principal may describe.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics", tag = "topics",
    params(ListQuery),
    responses((status = 200, description = "OK", body = TopicList)),
))]
pub(super) async fn list_topics(call: Call) -> Result<Response> {
    let query: ListQuery = call.query()?;
    let (rows, matching) = TopicRows::search(&call, &query).await?;
    let (topics, paging) = rows.page(&matching, &query)?;
    Ok(json(&TopicList {
        topics,
        paging,
        freshness: rows.usage.freshness.clone(),
    }))
}

/// Describes a topic and its partitions.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/topics/{topic}", tag = "topics",
    params(("topic" = String, Path), PageQuery),
    responses((status = 200, description = "OK", body = TopicDetail)),
))]
pub(super) async fn get_topic(call: Call) -> Result<Response> {
    let (topic, query) = (
        call.topic(call.topic_name(), Describe)?,
        call.query::<PageQuery>()?,
    );
    let (rows, resource) = (
        TopicRows::load(&call, Some(topic.id())).await?,
        Resource::topic(topic.name()),
    );
    let (page, paging) = paging::page(
        topic.partitions().iter().enumerate(),
        query.page,
        query.page_size,
    )?;
    let partitions = page.map(|(index, it)| {
        let report = rows
            .usage
            .rest
            .partitions
            .iter()
            .find(|it| it.0 == index as i32);
        Partition {
            partition: index as i32,
            leader: topic_rows::leader(&call.image, it).map(|id| id.0),
            replicas: it.replicas.iter().map(|id| id.0).collect(),
            isr: topic_rows::in_sync(&call.image, it).collect(),
            offsets: report.map(|it| it.1),
            storage: report.and_then(|it| it.2),
        }
    });
    let is_own = !topic.name().is_internal();
    Ok(json(&TopicDetail {
        id: topic.id().to_string(),
        topic: rows.single(topic),
        partitions: partitions.collect(),
        paging,
        may: TopicRights {
            read: call.may(Read, resource),
            describe_settings: call.may(DescribeConfigs, resource),
            alter_settings: call.may_change(AlterConfigs, resource),
            add_partitions: is_own && topic.import().is_none() && call.may_change(Alter, resource),
            delete: is_own && call.may_change(Delete, resource),
        },
        undo_window_ms: topic_rows::undo_window_ms(&call, topic),
    }))
}

/// Creates a topic.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/topics", tag = "topics",
    request_body = NewTopic,
    responses((status = 204, description = "Done")),
))]
pub(super) async fn create_topic(call: Call) -> Result<Response> {
    let new: NewTopic = call.json()?;
    let mut topic = CreatableTopic::default()
        .with_name(string(&new.name).into())
        .with_num_partitions(new.partitions.unwrap_or(-1))
        .with_replication_factor(new.replication_factor.unwrap_or(-1));
    for (name, value) in new.settings.iter().flatten() {
        let value = Some(string(&settings::without_unit(name, value)?));
        topic.configs.push(
            CreatableTopicConfig::default()
                .with_name(string(name))
                .with_value(value),
        );
    }
    let request = CreateTopicsRequest::default()
        .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
        .with_topics(vec![topic]);
    let it = only(call.client.send(To::Any, &request).await?.topics)?;
    check(
        &format!("topic {}", new.name),
        it.error_code,
        it.error_message.as_deref(),
    )
    .map(|()| done())
}

/// Adds partitions to a topic.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/topics/{topic}/partitions", tag = "topics",
    params(("topic" = String, Path)),
    request_body = PartitionCount,
    responses((status = 204, description = "Done")),
))]
pub(super) async fn add_partitions(call: Call) -> Result<Response> {
    let (name, count) = (call.topic_name(), call.json::<PartitionCount>()?);
    refuse_internal(&call, Alter)?;
    let topic = CreatePartitionsTopic::default()
        .with_name(string(name).into())
        .with_count(count.partitions)
        .with_assignments(None);
    let request = CreatePartitionsRequest::default()
        .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
        .with_topics(vec![topic]);
    let it = only(call.client.send(To::Any, &request).await?.results)?;
    check(
        &format!("topic {name}"),
        it.error_code,
        it.error_message.as_deref(),
    )
    .map(|()| done())
}

/// Deletes a topic.
#[cfg_attr(test, utoipa::path(
    delete, path = "/api/v1/topics/{topic}", tag = "topics",
    params(("topic" = String, Path), DeleteQuery),
    responses((status = 204, description = "Done")),
))]
pub(super) async fn delete_topic(call: Call) -> Result<Response> {
    let (name, query) = (call.topic_name(), call.query::<DeleteQuery>()?);
    refuse_internal(&call, Delete)?;
    let id = call.topic(name, Delete)?.id();
    if !call.body.is_empty() {
        return Err(ErrorKind::Invalid.with("a deletion takes no body"));
    }
    if query.id.is_some_and(|it| it != id.to_string()) {
        return Err(ErrorKind::Conflict.with(format!(
            "topic {name} has another id: it was deleted and created again"
        )));
    }
    let topic = DeleteTopicState::default()
        .with_name(None)
        .with_topic_id(id.0);
    let request = DeleteTopicsRequest::default()
        .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
        .with_topics(vec![topic]);
    let terms = Terms {
        has_topic_ids: true,
        ..Terms::default()
    };
    let it = only(call.client.call(To::Any, &request, terms).await?.responses)?;
    check(
        &format!("topic {name}"),
        it.error_code,
        it.error_message.as_deref(),
    )
    .map(|()| done())
}

fn refuse_internal(call: &Call, operation: strandline_types::AclOperation) -> Result<()> {
    match call.topic(call.topic_name(), operation)?.name() {
        name if name.is_internal() => Err(ErrorKind::Invalid.with(format!(
            "topic {name} is internal, and groups or transactions would lose their state"
        ))),
        _ => Ok(()),
    }
}
