//! The `strandline topics trim` command.
//!
//! **Retries**: the command resolves the position once, so a retry deletes no newer records.

use clap::Args;
use serde_json::json;
use strandline_client::partitions::{EARLIEST, Lookup, Offsets};
use strandline_client::{Client, Error, Router, To, check, incomplete, only, string, worst};
use strandline_text::position::Position;
use strandline_wire::ErrorCode;
use strandline_wire::messages::DeleteRecordsRequest;
use strandline_wire::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::offsets;
use crate::admin::requests::CHANGE_TIMEOUT_MS;
use crate::admin::undo::call::note_final;
use crate::admin::user_text::note;
use crate::progress::count;

#[derive(Debug, Args)]
pub(super) struct Trim {
    /// The topic's name.
    topic: String,
    /// The first record to keep: an offset, a time in UTC such as 2026-01-01T12:00, an age such as -30d, or end.
    #[arg(long, alias = "before", value_name = "POSITION", allow_hyphen_values = true, value_parser = Position::for_change)]
    to: Position,
    /// Partitions, separated by commas. The default is all.
    #[arg(long, short, value_delimiter = ',')]
    partition: Vec<i32>,
    /// Changes nothing. Shows the old and the new start offsets.
    #[arg(long)]
    dry_run: bool,
}

pub(super) async fn trim(router: &Router, options: &Trim) -> Result<Listing, AdminError> {
    let Trim { topic, to, .. } = options;
    note(&format!("--to is {to}"));
    let too_far = |why| {
        AdminError::Refused(format!(
            "{to} is {why}, so nothing was deleted; --to end deletes all records"
        ))
    };
    if to.time_ms() > Some(router.clock().now_ms()) {
        return Err(too_far("in the future".to_owned()));
    }
    let partitions = offsets::partitions(router, topic, &options.partition).await?;
    let lookup = Lookup::new(router, topic, &partitions);
    let starts = lookup.list(EARLIEST).await?;
    let mut pending = lookup.resolve(*to).await?;
    let mut rows = Vec::new();
    let mut total = 0_u64;
    for ((index, new), old) in pending.iter().zip(starts.values()) {
        if matches!(to, Position::Offset(wanted) if wanted > new) {
            return Err(too_far(format!(
                "after the end {new} of partition {topic}-{index}"
            )));
        }
        total = total.saturating_add(new.abs_diff(*old));
        rows.push(json!({"partition": index, "old_start": old, "new_start": new}));
    }
    if !options.dry_run
        && let Err(error) = router
            .change(async || delete(&lookup, &mut pending).await)
            .await
    {
        let done = Vec::from_iter(
            partitions
                .iter()
                .filter(|index| !pending.contains_key(index)),
        );
        if !done.is_empty() {
            note(&format!(
                "partitions {done:?} are trimmed, which cannot be undone"
            ));
        }
        return Err(error.into());
    }
    if total > 0 {
        note_final("the deletion of these records");
    }
    let done = format!("deleted {} of topic {topic}", count(total, "offset"));
    Ok(Listing::new(json!({"topic": topic, "partitions": rows}))
        .table("partitions", &["partition", "old_start", "new_start"])
        .outcome(options.dry_run, &done))
}

/// Removes the partitions that have succeeded from `pending`.
async fn delete(lookup: &Lookup<'_, Router>, pending: &mut Offsets) -> Result<(), Error> {
    let mut results = Vec::new();
    for (leader, indexes) in lookup.by_leader().await? {
        let own = indexes.iter().filter_map(|index| {
            Some(
                DeleteRecordsPartition::default()
                    .with_partition_index(*index)
                    .with_offset(*pending.get(index)?),
            )
        });
        let topic = DeleteRecordsTopic::default()
            .with_name(string(lookup.topic).into())
            .with_partitions(own.collect());
        if topic.partitions.is_empty() {
            continue;
        }
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(CHANGE_TIMEOUT_MS);
        for partition in only(
            lookup
                .client
                .send(To::Broker(leader), &request)
                .await?
                .topics,
        )?
        .partitions
        {
            let why = (partition.error_code == ErrorCode::PolicyViolation.code())
                .then_some("the topic is read-only, or its cleanup.policy lacks delete");
            results.push(check(
                &format!("partition {}-{}", lookup.topic, partition.partition_index),
                partition.error_code,
                why,
            ));
            if partition.error_code == 0 {
                pending.remove(&partition.partition_index);
            }
        }
    }
    worst(results).and(pending.is_empty().then_some(()).ok_or_else(incomplete))
}
