//! The client quotas in a metadata image, and their precedence.

use std::collections::BTreeMap;

use crate::image::sorted_map::SortedMap;
use crate::record::{ClientQuotaRecord, EntityType, QuotaEntity, QuotaKey, QuotaValue, Record};

/// The quotas of one entity.
pub type QuotaValues = BTreeMap<QuotaKey, QuotaValue>;

/// The quotas of all entities. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct QuotasImage(SortedMap<QuotaEntity, QuotaValues>);

/// The quota that applies to a client, and the clients that share it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct AppliedQuota {
    /// The limit.
    pub value: f64,
    /// Whether each user has its own allowance.
    pub is_per_user: bool,
    /// Whether each client id has its own allowance.
    pub is_per_client_id: bool,
}

impl QuotasImage {
    /// Returns `true` if no entity has a quota.
    pub fn is_empty(&self) -> bool {
        self.0.len() == 0
    }

    /// Returns all entities with their quotas.
    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &QuotaValues)> {
        self.0.iter()
    }

    /// Returns the quotas of a client. For each key, the most specific entity wins: the user decides
    /// before the client id, a name comes before the default, and the default before no entry.
    pub fn of_client(&self, user: &str, client_id: &str) -> BTreeMap<QuotaKey, AppliedQuota> {
        let choices = |kind, name: &str| {
            [
                Some((kind, Some(name.to_owned()))),
                Some((kind, None)),
                None,
            ]
        };
        let mut found = BTreeMap::new();
        for user in choices(EntityType::User, user) {
            for client_id in choices(EntityType::ClientId, client_id) {
                let is_per_user = user.is_some();
                let is_per_client_id = client_id.is_some();
                let entity: QuotaEntity = user.clone().into_iter().chain(client_id).collect();
                for (key, value) in self.0.get(&entity).into_iter().flatten() {
                    found.entry(*key).or_insert(AppliedQuota {
                        value: value.get(),
                        is_per_user,
                        is_per_client_id,
                    });
                }
            }
        }
        found
    }

    /// Returns the connections per second of an `ip` entity. The name `None` stands for the default.
    pub fn of_ip(&self, name: Option<&str>) -> Option<f64> {
        let entity = vec![(EntityType::Ip, name.map(str::to_owned))];
        let rate = self.get(&entity, QuotaKey::ConnectionCreationRate);
        rate.map(QuotaValue::get)
    }

    /// Returns the names of the `ip` entities, sorted. A name is an address in any spelling, or a
    /// host name.
    pub fn ip_names(&self) -> Vec<String> {
        let first = vec![(EntityType::Ip, None)];
        let parts = self.0.iter_from(&first).flat_map(|(entity, _)| entity);
        let ips = parts.filter(|(kind, _)| *kind == EntityType::Ip);
        ips.filter_map(|(_, name)| name.clone()).collect()
    }

    pub(crate) fn get(&self, entity: &QuotaEntity, key: QuotaKey) -> Option<QuotaValue> {
        self.0.get(entity)?.get(&key).copied()
    }

    pub(crate) fn replay(&mut self, record: &ClientQuotaRecord) {
        let mut values = self.0.remove(&record.entity).unwrap_or_default();
        match record.value {
            Some(value) => values.insert(record.key, value),
            None => values.remove(&record.key),
        };
        if !values.is_empty() {
            self.0.insert(record.entity.clone(), values);
        }
    }

    pub(crate) fn records(&self, each: &mut impl FnMut(Record)) {
        for (entity, values) in self.iter() {
            for (key, value) in values {
                each(Record::ClientQuota(ClientQuotaRecord {
                    entity: entity.clone(),
                    key: *key,
                    value: Some(*value),
                }));
            }
        }
    }
}
