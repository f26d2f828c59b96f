//! Controller logic for AlterClientQuotas (KIP-546).
//!
//! The broker checks that the name of an `ip` entity resolves, because that needs I/O.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::controller::{Decision, MAX_RECORDS_PER_USER_OP};
use crate::error::RequestError;
use crate::image::Image;
use crate::record::{ClientQuotaRecord, EntityType, QuotaEntity, QuotaKey, QuotaValue, Record};

/// Maximum size of an entity's name, in bytes.
const MAX_NAME_BYTES: usize = 1024;
/// A number within this distance of a whole number counts as whole.
const TOLERANCE: f64 = 1e-6;

/// A request that changes client quotas.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AlterQuotas {
    /// The changes, by entity.
    pub entries: Vec<QuotaAlteration>,
    /// Whether to only check the changes.
    pub validate_only: bool,
}

/// The changes of one entity, as the client sent them. They succeed or fail together.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct QuotaAlteration {
    /// Types and names. The name `None` stands for the default.
    pub entity: Vec<(String, Option<String>)>,
    /// Keys and limits. The limit `None` removes the quota.
    pub changes: Vec<(String, Option<QuotaValue>)>,
}

/// Applies the valid entries, and returns one result per entry.
pub(crate) fn alter(
    image: &Image,
    request: &AlterQuotas,
) -> Decision<Vec<Result<(), RequestError>>> {
    let entities: Vec<_> = request.entries.iter().map(entity_of).collect();
    let mut counts = BTreeMap::new();
    for entity in entities.iter().flatten() {
        *counts.entry(entity).or_insert(0_usize) += 1;
    }
    let mut records = Vec::new();
    let decide = |(entry, entity): (_, &Result<QuotaEntity, &'static str>)| {
        let entity = entity.as_ref().map_err(|why| *why)?;
        if counts.get(entity) != Some(&1) {
            return Err("the request names the entity more than once");
        }
        records.extend(records_of(image, entity, entry)?);
        Ok(())
    };
    let results = request.entries.iter().zip(&entities).map(decide);
    let invalid = |why: &str| RequestError::InvalidRequest(why.to_owned());
    let results = results.map(|result| result.map_err(invalid)).collect();
    if records.len() > MAX_RECORDS_PER_USER_OP {
        let text = format!("a request may change at most {MAX_RECORDS_PER_USER_OP} quotas");
        return Err(RequestError::PolicyViolation(text));
    }
    if request.validate_only {
        records.clear();
    }
    Ok((records, results))
}

fn entity_of(entry: &QuotaAlteration) -> Result<QuotaEntity, &'static str> {
    let mut entity = Vec::new();
    for (kind, name) in &entry.entity {
        let kind =
            EntityType::from_name(kind).ok_or("an entity type must be user, client-id or ip")?;
        if let Some(name) = name
            && !(1..=MAX_NAME_BYTES).contains(&name.len())
        {
            return Err("an entity name must have 1 to 1024 bytes");
        }
        entity.push((kind, name.clone()));
    }
    entity.sort();
    match entity[..] {
        [_] | [(EntityType::User, _), (EntityType::ClientId, _)] => Ok(entity),
        _ => Err("an entity must be a user, a client-id, one of each, or an ip"),
    }
}

fn records_of(
    image: &Image,
    entity: &QuotaEntity,
    entry: &QuotaAlteration,
) -> Result<Vec<Record>, &'static str> {
    let mut seen = BTreeSet::new();
    let mut records = Vec::new();
    let is_address = matches!(entity[..], [(EntityType::Ip, _)]);
    for (name, value) in &entry.changes {
        if !seen.insert(name) {
            return Err("the request names a quota key more than once");
        }
        let fits = |key: &QuotaKey| (*key == QuotaKey::ConnectionCreationRate) == is_address;
        let key = match (QuotaKey::from_name(name).filter(fits), value) {
            (Some(key), _) => key,
            // As in Kafka, removing an unknown key succeeds.
            (None, None) => continue,
            (None, Some(_)) => return Err("a quota key does not exist for this type of entity"),
        };
        value.map_or(Ok(()), |value| check_value(key, value.get()))?;
        if image.quotas().get(entity, key) != *value {
            let entity = entity.clone();
            let value = *value;
            records.push(Record::ClientQuota(ClientQuotaRecord {
                entity,
                key,
                value,
            }));
        }
    }
    Ok(records)
}

fn check_value(key: QuotaKey, value: f64) -> Result<(), &'static str> {
    if !value.is_finite() || value <= 0.0 {
        return Err("a quota must be a finite number above 0");
    }
    let max = match key {
        QuotaKey::ProducerByteRate | QuotaKey::ConsumerByteRate => i64::MAX as f64,
        QuotaKey::ConnectionCreationRate => f64::from(i32::MAX),
        QuotaKey::RequestPercentage | QuotaKey::ControllerMutationRate => return Ok(()),
    };
    if value > max || (value - value.round()).abs() > TOLERANCE {
        return Err(
            "a rate must be a whole number of at most 63 bits for bytes, or 31 bits for connections",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests;
