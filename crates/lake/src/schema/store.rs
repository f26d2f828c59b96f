//! Keeps a table's schemas in the bucket, so that all partitions agree on the columns.
//!
//! **Consistency**: a schema extends the newest one, and is written with put-if-absent. Schemas are
//! never replaced, so a stale writer can only add columns.

use strandline_bucket::{Bucket, PutNew};
use strandline_tiering::TableKeys;

use super::Schema;
use crate::error::LakeError;

/// Returns the newest readable schema, and the greatest number that is in use.
pub(crate) async fn newest(bucket: &Bucket, keys: &TableKeys) -> Result<(Schema, u32), LakeError> {
    let mut last_number = 0;
    for object in bucket
        .list(&format!("{}/schema", keys.prefix()), None)
        .await?
        .into_iter()
        .rev()
    {
        let name = object
            .key
            .rsplit('/')
            .next()
            .and_then(|name| name.strip_suffix(".json"));
        let Some(number) = name
            .and_then(|name| name.parse().ok())
            .filter(|number| key(keys, *number) == object.key)
        else {
            continue;
        };
        last_number = last_number.max(number);
        if let Some(schema) =
            Schema::decode(&bucket.get(&object.key).await?).filter(|schema| schema.number == number)
        {
            return Ok((schema, last_number));
        }
    }
    Ok((Schema::default(), last_number))
}

/// Returns `true` if the schema with this number exists, and its successor does not.
pub(crate) async fn is_last(
    bucket: &Bucket,
    keys: &TableKeys,
    number: u32,
) -> Result<bool, LakeError> {
    let exists = async |number| match bucket.head(&key(keys, number)).await {
        Err(error) if error.is_not_found() => Ok(false),
        found => found.map(|_| true),
    };
    Ok((number == 0 || exists(number).await?) && !exists(number.saturating_add(1)).await?)
}

/// Returns `false` if another schema has the number.
pub(crate) async fn put(
    bucket: &Bucket,
    keys: &TableKeys,
    schema: &Schema,
) -> Result<bool, LakeError> {
    let put = bucket
        .put_new(&key(keys, schema.number), schema.encode().into())
        .await?;
    Ok(!matches!(put, PutNew::Theirs(_)))
}

fn key(keys: &TableKeys, number: u32) -> String {
    format!("{}/schema/{number:010}.json", keys.prefix())
}
