//! Says what the cluster's undo window can bring back.

use std::time::Duration;

use strandline_calls::commands::ListUndo;
use strandline_calls::history::{Cause, Undoable};
use strandline_client::{Client, Error, RequestMode, Router, To};
use strandline_types::TopicId;

use crate::admin::options::ConnectOptions;
use crate::admin::requests::{self, TOO_OLD};
use crate::admin::undo::call::Call;
use crate::progress::time;

/// The list reads the bucket, which may be down.
const TIMEOUT: Duration = Duration::from_secs(5);
const UNKNOWN: &str =
    "the cluster did not say whether this can be undone; 'strandline undelete' lists what can";

/// The entries that can be restored, or `None` if the cluster did not list them.
pub(crate) struct Window(Option<Vec<Undoable>>);

impl Window {
    /// Reads the entries of one topic. Those of all topics would cost requests to the bucket for each.
    pub(crate) async fn read(router: &Router, topic: &str) -> Self {
        let call = ListUndo(Some(topic.to_owned()));
        // The broker that has taken the change already knows it.
        let asked = requests::send(router, To::Controller, &call, RequestMode::Plain);
        Self(match router.clock().timeout(TIMEOUT, asked).await {
            Ok(Ok(entries)) => Some(
                entries
                    .into_iter()
                    .filter(|entry| !entry.is_purging)
                    .collect(),
            ),
            // Kafka has no such window.
            Ok(Err(Error::Refused(why))) if why == TOO_OLD => Some(Vec::new()),
            _ => None,
        })
    }

    /// Returns `false` if the cluster has not responded.
    pub(crate) fn is_known(&self) -> bool {
        self.0.is_some()
    }

    /// Returns the advice after a topic's deletion.
    pub(crate) fn of_deletion(&self, connect: &ConnectOptions, topic: &str, id: TopicId) -> String {
        let Some(entries) = &self.0 else {
            return format!("topic {topic}: {UNKNOWN}");
        };
        let is_own = |entry: &&Undoable| entry.cause == Cause::Deletion && entry.topic_id == id;
        let Some(entry) = entries.iter().find(is_own) else {
            return format!(
                "the deletion of topic {topic} cannot be undone, because no undo window keeps it"
            );
        };
        let command = restore(connect, entry);
        let until = time(entry.until_ms);
        match &entry.unexported {
            None => format!("to undo this before {until}, run: {command}"),
            Some(why) => format!(
                "the loss of the records that the bucket lacks cannot be undone, because {why}. To restore the rest of topic {topic} before {until}, run: {command}"
            ),
        }
    }

    /// Returns the advice after a topic's retention was lowered, or its compaction turned on. `None`
    /// means that the window keeps nothing.
    pub(super) fn of_lowering(&self, connect: &ConnectOptions, topic: &str) -> Option<String> {
        let Some(entries) = &self.0 else {
            return Some(format!("topic {topic}: {UNKNOWN}"));
        };
        let own = entries
            .iter()
            .filter(|entry| entry.cause != Cause::Deletion && entry.topic == topic);
        let entry = own.max_by_key(|entry| entry.since_ms)?;
        let command = restore(connect, entry);
        let until = time(entry.until_ms);
        Some(match entry.cause {
            Cause::LoweredRetentionOfCompacted => format!(
                "to get the earlier records as a second topic before {until}, run: {}",
                command.option("--as", &format!("{topic}-restored"))
            ),
            _ => format!("to undo this before {until}, run: {command}"),
        })
    }
}

fn restore(connect: &ConnectOptions, entry: &Undoable) -> Call {
    Call::new("undelete", connect)
        .operand(&entry.topic)
        .option("--id", &entry.topic_id.to_string())
        .flag_if(true, "--restore")
}
