//! Keeps a table's schemas in the bucket, so that all partitions agree on the columns.
//!
//! **Consistency**: schema n+1 extends schema n, and is written with put-if-absent. Schemas are
//! never replaced, so a stale writer can only add columns.

use strandline_bucket::{Bucket, PutNew};
use strandline_tiering::TableKeys;

use super::{Kind, Schema};
use crate::error::LakeError;

/// Reads the newest schema.
pub(crate) async fn load(bucket: &Bucket, keys: &TableKeys) -> Result<Schema, LakeError> {
    let listed = bucket.list(&prefix(keys), None).await?;
    match listed.last() {
        Some(newest) => decode(&newest.key, &bucket.get(&newest.key).await?),
        None => Ok(Schema::default()),
    }
}

/// Returns a schema that has columns for `fields`, as far as there is room. Another partition may
/// have chosen their types.
pub(crate) async fn extend(
    bucket: &Bucket,
    keys: &TableKeys,
    mut schema: Schema,
    fields: &[(String, Kind)],
) -> Result<Schema, LakeError> {
    while let Some(next) = schema.with(fields) {
        let key = format!("{}/{:010}.json", prefix(keys), next.number);
        let text = serde_json::to_vec(&next).map_err(|error| LakeError::corrupt(&key, error))?;
        schema = match bucket.put_new(&key, text.into()).await? {
            PutNew::Created | PutNew::Ours => next,
            PutNew::Theirs(text) => decode(&key, &text)?,
        };
    }
    Ok(schema)
}

fn prefix(keys: &TableKeys) -> String {
    format!("{}/schema", keys.prefix())
}

fn decode(key: &str, text: &[u8]) -> Result<Schema, LakeError> {
    let schema: Schema = serde_json::from_slice(text).map_err(|e| LakeError::corrupt(key, e))?;
    if !key.ends_with(&format!("/{:010}.json", schema.number)) {
        return Err(LakeError::corrupt(key, "it has another number"));
    }
    Ok(schema)
}
