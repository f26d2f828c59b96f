//! The record that sets or removes a client quota, and the entities and keys of quotas.

use serde::{Deserialize, Serialize};

/// Sets or removes one quota of an entity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientQuotaRecord {
    /// The clients that the quota applies to.
    pub entity: QuotaEntity,
    /// The limited resource.
    pub key: QuotaKey,
    /// The new limit. `None` removes the quota.
    pub value: Option<QuotaValue>,
}

/// The parts of an entity, sorted by type. The name `None` stands for the type's default.
pub type QuotaEntity = Vec<(EntityType, Option<String>)>;

/// A property that identifies clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntityType {
    /// The principal's name.
    User,
    /// The `client.id`.
    ClientId,
    /// The IP address. It cannot be combined with another type.
    Ip,
}

impl EntityType {
    /// Returns the name in the Kafka protocol.
    pub fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::ClientId => "client-id",
            Self::Ip => "ip",
        }
    }

    /// Returns the type with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        let all = [Self::User, Self::ClientId, Self::Ip];
        all.into_iter().find(|each| each.name() == name)
    }
}

/// A resource that a quota limits. All limits are per second and per broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaKey {
    /// Bytes of Produce requests.
    ProducerByteRate,
    /// Bytes of fetched records.
    ConsumerByteRate,
    /// Time spent on requests, in percent of one thread.
    RequestPercentage,
    /// Partitions that are created or deleted.
    ControllerMutationRate,
    /// New connections from an address.
    ConnectionCreationRate,
}

impl QuotaKey {
    /// All keys, in the order of their declaration.
    pub const ALL: [Self; 5] = [
        Self::ProducerByteRate,
        Self::ConsumerByteRate,
        Self::RequestPercentage,
        Self::ControllerMutationRate,
        Self::ConnectionCreationRate,
    ];

    /// Returns the name in the Kafka protocol.
    pub fn name(self) -> &'static str {
        match self {
            Self::ProducerByteRate => "producer_byte_rate",
            Self::ConsumerByteRate => "consumer_byte_rate",
            Self::RequestPercentage => "request_percentage",
            Self::ControllerMutationRate => "controller_mutation_rate",
            Self::ConnectionCreationRate => "connection_creation_rate",
        }
    }

    /// Returns the key with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|each| each.name() == name)
    }
}

/// A limit. It holds the bits of an `f64`, so that it is comparable and survives JSON unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaValue(pub(crate) u64);

impl QuotaValue {
    /// Wraps a number.
    pub fn new(number: f64) -> Self {
        Self(number.to_bits())
    }

    /// Returns the number.
    pub fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}
