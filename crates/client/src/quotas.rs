//! Reads and changes client quotas. Each function sends one request.

use std::collections::BTreeMap;
use std::fmt;

use strandline_config::units::rate_bytes;
use strandline_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use strandline_wire::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};

use crate::client::{Client, To, string};
use crate::error::{Result, check, only};

/// Kafka's entity type for a user.
pub const USER: &str = "user";
/// Kafka's entity type for a client id.
pub const CLIENT_ID: &str = "client-id";
/// Kafka's entity type for an address.
pub const IP: &str = "ip";

/// The owner of quotas: a name for each of its entity types. `None` is the type's default.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entity(pub BTreeMap<String, Option<String>>);

/// Returns each entity's values by their key.
pub async fn describe(client: &impl Client) -> Result<BTreeMap<Entity, BTreeMap<String, f64>>> {
    let response = client
        .send(To::Controller, &DescribeClientQuotasRequest::default())
        .await?;
    check(
        "the quotas",
        response.error_code,
        response.error_message.as_deref(),
    )?;
    let all = response.entries.iter().flatten().map(|entry| {
        let parts = entry.entity.iter().map(|part| {
            (
                part.entity_type.to_string(),
                part.entity_name.as_deref().map(str::to_owned),
            )
        });
        let values = entry
            .values
            .iter()
            .map(|quota| (quota.key.to_string(), quota.value));
        (Entity(parts.collect()), values.collect())
    });
    Ok(all.collect())
}

/// Sets the keys that have a value, and removes the others.
pub async fn alter(
    client: &impl Client,
    entity: &Entity,
    changes: &[(String, Option<f64>)],
    is_dry_run: bool,
) -> Result<()> {
    let parts = entity.0.iter().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(string(kind))
            .with_entity_name(name.as_deref().map(string))
    });
    let ops = changes.iter().map(|(key, value)| {
        OpData::default()
            .with_key(string(key))
            .with_value(value.unwrap_or_default())
            .with_remove(value.is_none())
    });
    let entry = EntryData::default()
        .with_entity(parts.collect())
        .with_ops(ops.collect());
    let request = AlterClientQuotasRequest::default()
        .with_entries(vec![entry])
        .with_validate_only(is_dry_run);
    let result = only(client.send(To::Controller, &request).await?.entries)?;
    check(
        &entity.to_string(),
        result.error_code,
        result.error_message.as_deref(),
    )
}

/// Parses a value. A rate of bytes may have a unit, as in `10MB/s`.
pub fn parse_value(key: &str, text: &str) -> std::result::Result<f64, &'static str> {
    let value = match key.ends_with("_byte_rate") {
        true => Some(rate_bytes(text)? as f64),
        false => text.parse().ok(),
    };
    value
        .filter(|value| value.is_finite() && *value > 0.0)
        .ok_or("must be a number above 0")
}

impl fmt::Display for Entity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.0.iter().rev().map(|(kind, name)| match name {
            Some(name) => format!("{kind} {name}"),
            None => format!("the default {kind}"),
        });
        f.write_str(&Vec::from_iter(parts).join(" with "))
    }
}
