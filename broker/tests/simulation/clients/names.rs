//! The operator deletes the table's topic by mistake, and other topics or names get in the way of its undo.

use std::time::Duration;

use strandline_calls::commands::{ListUndo, Replace, Undelete, Undo};
use strandline_types::{TopicId, UndoKey};
use strandline_wire::messages::delete_topics_request::DeleteTopicState;
use strandline_wire::{ErrorCode, messages as m};

use super::client::{Client, TIMEOUT_MS, succeeded};
use super::operator::{ask, creatable, eventually};
use super::{Workload, queries};
use crate::oracle::table::{OTHER_NAME, Whereabouts};
use crate::oracle::topics::{ROWS, Topic};
use crate::world::{chance, one_of, pause, system};

/// It takes the name. Markers fit into it, but no producer's batch, so its table stays empty.
const USURPER: Topic = Topic {
    settings: &[
        ("strandline.table.format", "parquet"),
        ("max.message.bytes", "80"),
    ],
    ..ROWS
};
/// A broker that responds sooner has not given up its wait for the blockers.
const PROMPT: Duration = Duration::from_secs(4);

/// No request may be late, and the store must work.
pub(crate) async fn reuse(workload: &Workload) {
    let id = workload.topic_ids[ROWS.name];
    let rest = || pause(0..one_of(&[1, 1000, 10_000]));
    delete(id).await;
    rest().await;
    let is_deleted_twice = chance(50);
    if is_deleted_twice {
        let restore = async || ask(&Undelete(undo(id, OTHER_NAME))).await;
        let home = Whereabouts::In(OTHER_NAME);
        move_table(workload, home, restore, OTHER_NAME, |found| found == id).await;
        rest().await;
        let is_created = async || exists(ROWS.name, |found| found != id).await;
        eventually("a new topic", async || {
            create().await.or(is_created().await)
        })
        .await;
        rest().await;
        delete(id).await;
    } else {
        let hidden = Whereabouts::Hidden;
        move_table(workload, hidden, create, ROWS.name, |found| found != id).await;
    }
    rest().await;
    // A log that was deleted during its restore cannot prove that it is whole. It must still lose nothing.
    let deadline = system::passed() + Duration::from_secs(90);
    let replace = async || {
        let mut undo = undo(id, ROWS.name);
        undo.accepts_loss = is_deleted_twice && system::passed() > deadline;
        ask(&Replace(undo)).await
    };
    let home = Whereabouts::In(ROWS.name);
    move_table(workload, home, replace, ROWS.name, |found| found == id).await;
}

/// Repeats a request until it has given `name` to the right topic. Queries must be right from its response on.
async fn move_table(
    workload: &Workload,
    whereabouts: Whereabouts,
    request: impl AsyncFn() -> Option<()>,
    name: &str,
    is_right: impl Fn(TopicId) -> bool,
) {
    workload.table.borrow_mut().whereabouts = Whereabouts::Unknown;
    let is_prompt = eventually("the topic to get its name", async || {
        let began = system::passed();
        match request().await {
            Some(()) => Some(system::passed() - began < PROMPT),
            None => exists(name, &is_right).await.map(|()| false),
        }
    })
    .await;
    if !is_prompt {
        let has_moved = async || queries::find(workload, whereabouts).await;
        eventually("the table to move", has_moved).await;
    }
    workload.table.borrow_mut().whereabouts = whereabouts;
    queries::query(workload).await;
}

async fn exists(name: &str, is_right: impl Fn(TopicId) -> bool) -> Option<()> {
    let found = Client::default().topic(name).await?.topic_id;
    is_right(TopicId(found)).then_some(())
}

fn undo(id: TopicId, name: &str) -> Undo {
    Undo {
        key: UndoKey::Topic(id),
        name: name.to_owned(),
        accepts_loss: false,
    }
}

async fn create() -> Option<()> {
    let request = m::CreateTopicsRequest::default()
        .with_topics(vec![creatable(&USURPER)])
        .with_timeout_ms(TIMEOUT_MS);
    succeeded(Client::default().call_any(7, &request).await?.topics[0].error_code)
}

async fn delete(id: TopicId) {
    let request = m::DeleteTopicsRequest::default()
        .with_topics(vec![DeleteTopicState::default().with_topic_id(id.0)])
        .with_timeout_ms(TIMEOUT_MS);
    eventually("the deletion", async || {
        let code = Client::default().call_any(6, &request).await?.responses[0].error_code;
        if code == ErrorCode::UnknownTopicId.code() {
            let deleted = ask(&ListUndo(None)).await?;
            return deleted.iter().any(|it| it.topic_id == id).then_some(());
        }
        succeeded(code)
    })
    .await;
}
