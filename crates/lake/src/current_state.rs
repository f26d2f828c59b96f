//! Provides the query for the newest row of each key in a table.

mod fields;
mod key_schema;
mod marks;
mod sql;
mod syntax;

use strandline_records::Record;
use strandline_schemas::{ConnectSchema, Envelope, Frame, Part, Wanted};
use strandline_tiering::RemotePartition;
use strandline_types::DataType;

use crate::columns::record::ValueFormat;
use crate::committed::{Committed, Transactions};
use crate::error::LakeError;
use crate::schema::Role;
use crate::topic_table::TopicTable;
use key_schema::KeySchema;
pub use sql::{Origin, Query};
pub use syntax::Dialect;

/// How many offsets are searched for the newest value, at first and at most.
const SEARCHED_OFFSETS: [i64; 2] = [16, 10_000];

/// Returns the SQL. The newest converted value of this partition shows which columns a database still has.
/// Also returns its timestamp, which is `i64::MAX` if the query does not depend on it.
pub async fn current_state(
    topic: &TopicTable,
    remote: &RemotePartition,
    log: &impl Transactions,
    format: ValueFormat,
    query: &Query,
) -> Result<(i64, String), LakeError> {
    let schema = topic.recent_schema().await?;
    if fields::Changes::of(&schema).is_none() {
        return Ok((i64::MAX, query.text(&schema, [None; 2], None)));
    }
    let Some(record) = newest_value(topic, remote, log).await? else {
        return Ok((i64::MIN, query.text(&schema, [None; 2], None)));
    };
    // The keys may be in the registry although the values are not.
    let has_key_data = schema.columns.iter().any(|it| it.role == Role::Key);
    let key_format = if has_key_data {
        ValueFormat::Registry
    } else {
        format
    };
    let key = type_of(topic, &record, Part::Key, key_format).await?;
    let key_schema = KeySchema::of(&record, query.dialect);
    let value = type_of(topic, &record, Part::Value, format).await?;
    Ok((
        record.timestamp,
        query.text(&schema, [key.as_ref(), value.as_ref()], key_schema.as_ref()),
    ))
}

async fn newest_value(
    topic: &TopicTable,
    remote: &RemotePartition,
    log: &impl Transactions,
) -> Result<Option<Record>, LakeError> {
    let files = remote.table()?.unwrap_or_default().files;
    let (end, mut newest) = (
        files.iter().map(|it| it.last_offset + 1).max().unwrap_or(0),
        None,
    );
    let _memory = topic.lake.workers.acquire().await;
    for count in SEARCHED_OFFSETS {
        let mut start = (end - count).max(remote.view().log_start_offset());
        while start < end {
            let (mut input, _) = Committed::read(remote, log, start..end).await?;
            start = input.offsets.end;
            let last = move || {
                std::iter::from_fn(|| input.next())
                    .map(|it| it.record)
                    .filter(|it| it.value.is_some() && it.key.is_some())
                    .last()
            };
            newest = topic.lake.compute(last).await?.or(newest);
        }
        if newest.is_some() {
            break;
        }
    }
    Ok(newest)
}

async fn type_of(
    topic: &TopicTable,
    record: &Record,
    part: Part,
    format: ValueFormat,
) -> Result<Option<DataType>, LakeError> {
    let Some(frame) = Frame::of(record, part).filter(|_| format == ValueFormat::Registry) else {
        let bytes = if part == Part::Key {
            &record.key
        } else {
            &record.value
        };
        let envelope = bytes
            .as_deref()
            .and_then(|it| Envelope::of(str::from_utf8(it).ok()?, None));
        return Ok(envelope
            .and_then(|it| ConnectSchema::compile(it.schema))
            .map(|it| it.data_type()));
    };
    let mut wanted = Wanted::for_table();
    wanted.add(record, &[part]);
    let resolved = topic.resolve(&wanted).await?;
    Ok(resolved
        .get(part, frame.id)
        .and_then(|it| it.data_type(frame))
        .ok())
}
