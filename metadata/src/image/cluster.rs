//! The registered brokers in a metadata image. Rules.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_replication::Fitness;
use strandline_types::{BrokerId, Retention, TopicId};
use uuid::Uuid;

use crate::error::ReplayError;
use crate::record::{
    BrokerDefaultsRecord, BrokerDrainRecord, BrokerHealth, BrokerHealthRecord,
    BrokerRegistrationChangeRecord, BrokerRetentionRecord, Listener, Record, RegisterBrokerRecord,
    SupportedFeature, UnregisterBrokerRecord,
};

/// A registered broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerImage {
    /// `node.id`.
    pub id: BrokerId,
    /// The broker epoch, which increases with each registration. Requests with an older epoch are
    /// rejected.
    pub epoch: i64,
    /// The id of the process that registered.
    pub incarnation_id: Uuid,
    /// The broker's advertised listeners.
    pub listeners: Vec<Listener>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Whether the broker is fenced. A fenced broker is hidden from clients and cannot act as
    /// leader.
    pub fenced: bool,
    /// Whether the broker is shutting down.
    pub in_controlled_shutdown: bool,
    /// Whether the broker's replicas must move to other brokers. A new registration keeps this.
    pub is_draining: bool,
    /// The default retention in the broker's own settings. A new registration keeps this.
    pub retention: Option<Retention>,
    /// Its other defaults that remove data. A new registration keeps them.
    pub defaults: Vec<(String, String)>,
    /// The faults that the broker has reported in this epoch.
    pub health: BrokerHealth,
    /// The `directory.id` of each log directory.
    pub log_dirs: Vec<Uuid>,
    /// The feature levels that the broker supports.
    pub features: Vec<SupportedFeature>,
}

impl BrokerImage {
    /// Returns the listener with this name.
    pub fn listener(&self, name: &str) -> Option<&Listener> {
        self.listeners.iter().find(|listener| listener.name == name)
    }

    /// Returns `true` if the broker is neither fenced nor shutting down, so it may lead partitions.
    pub fn is_alive(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Returns `true` if the broker may join a partition's ISR after a fetch with this broker epoch.
    pub fn may_join(&self, epoch: i64, partition: (TopicId, i32)) -> bool {
        self.is_alive()
            && self.epoch == epoch
            && self.health.fitness(partition) > Fitness::Unwritable
    }
}

/// All registered brokers, alive or fenced.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterImage {
    brokers: Arc<BTreeMap<BrokerId, Arc<BrokerImage>>>,
}

impl ClusterImage {
    /// Returns the broker with this id.
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerImage>> {
        self.brokers.get(&id)
    }

    /// Returns all registered brokers, sorted by id.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        self.brokers.values()
    }

    /// Returns the brokers that are visible to clients, sorted by id.
    pub fn unfenced_brokers(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        self.brokers.values().filter(|broker| !broker.fenced)
    }

    /// Returns the sorted ids of the brokers that are neither fenced nor shutting down.
    pub fn alive_ids(&self) -> Vec<BrokerId> {
        self.brokers
            .values()
            .filter(|broker| broker.is_alive())
            .map(|broker| broker.id)
            .collect()
    }

    /// Returns `true` if the broker is registered and may lead.
    pub fn is_alive(&self, id: BrokerId) -> bool {
        self.broker(id).is_some_and(|broker| broker.is_alive())
    }

    /// Returns `true` if the broker is registered and its replicas must move away.
    pub fn is_draining(&self, id: BrokerId) -> bool {
        self.broker(id).is_some_and(|broker| broker.is_draining)
    }

    /// Returns the broker that runs the balancer: the live broker with the lowest id.
    pub fn balancer(&self) -> Option<BrokerId> {
        let first = self.brokers().find(|broker| broker.is_alive());
        first.map(|broker| broker.id)
    }

    /// Returns the broker that takes the cuts and surveys the bucket: the healthiest live broker with
    /// the lowest id.
    pub fn cut_coordinator(&self) -> Option<BrokerId> {
        let alive = self.brokers().filter(|broker| broker.is_alive());
        let best =
            alive.min_by_key(|broker| (broker.health.has_no_bucket, !broker.health.is_healthy()));
        best.map(|broker| broker.id)
    }

    /// Returns the live brokers that have reported a fault.
    pub fn unhealthy(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        let alive = self.brokers().filter(|broker| broker.is_alive());
        alive.filter(|broker| !broker.health.is_healthy())
    }

    /// Returns what a broker can do for a partition, or `None` if it may not lead.
    pub fn fitness(&self, id: BrokerId, partition: (TopicId, i32)) -> Option<Fitness> {
        let broker = self.broker(id).filter(|broker| broker.is_alive())?;
        Some(broker.health.fitness(partition))
    }

    /// Returns `true` if both images share the same broker map. Compares only pointers.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.brokers, &other.brokers)
    }

    pub(crate) fn register(&mut self, record: &RegisterBrokerRecord) {
        let same_run = self
            .broker(record.broker_id)
            .filter(|broker| broker.epoch == record.broker_epoch);
        let broker = BrokerImage {
            health: same_run
                .map(|broker| broker.health.clone())
                .unwrap_or_default(),
            id: record.broker_id,
            epoch: record.broker_epoch,
            incarnation_id: record.incarnation_id,
            listeners: record.listeners.clone(),
            rack: record.rack.clone(),
            fenced: record.fenced,
            in_controlled_shutdown: false,
            is_draining: self.is_draining(record.broker_id),
            retention: self
                .broker(record.broker_id)
                .and_then(|broker| broker.retention),
            defaults: self
                .broker(record.broker_id)
                .map_or_else(Vec::new, |broker| broker.defaults.clone()),
            log_dirs: record.log_dirs.clone(),
            features: record.features.clone(),
        };
        Arc::make_mut(&mut self.brokers).insert(broker.id, Arc::new(broker));
    }

    pub(crate) fn unregister(
        &mut self,
        record: &UnregisterBrokerRecord,
    ) -> Result<(), ReplayError> {
        let removed = Arc::make_mut(&mut self.brokers).remove(&record.broker_id);
        removed.map(drop).ok_or(ReplayError::UnknownBroker {
            record: "UnregisterBrokerRecord",
            broker_id: record.broker_id.0,
        })
    }

    pub(crate) fn change(
        &mut self,
        record: &BrokerRegistrationChangeRecord,
    ) -> Result<(), ReplayError> {
        let broker = Arc::make_mut(&mut self.brokers)
            .get_mut(&record.broker_id)
            .ok_or(ReplayError::UnknownBroker {
                record: "BrokerRegistrationChangeRecord",
                broker_id: record.broker_id.0,
            })?;
        let broker = Arc::make_mut(broker);
        broker.fenced = record.fenced.unwrap_or(broker.fenced);
        broker.in_controlled_shutdown = record
            .in_controlled_shutdown
            .unwrap_or(broker.in_controlled_shutdown);
        Ok(())
    }

    pub(crate) fn drain(&mut self, record: &BrokerDrainRecord) -> Result<(), ReplayError> {
        let broker = Arc::make_mut(&mut self.brokers)
            .get_mut(&record.broker_id)
            .ok_or(ReplayError::UnknownBroker {
                record: "BrokerDrainRecord",
                broker_id: record.broker_id.0,
            })?;
        Arc::make_mut(broker).is_draining = record.is_draining;
        Ok(())
    }

    pub(crate) fn set_retention(
        &mut self,
        record: &BrokerRetentionRecord,
    ) -> Result<(), ReplayError> {
        let broker = Arc::make_mut(&mut self.brokers)
            .get_mut(&record.broker_id)
            .ok_or(ReplayError::UnknownBroker {
                record: "BrokerRetentionRecord",
                broker_id: record.broker_id.0,
            })?;
        Arc::make_mut(broker).retention = Some(record.retention);
        Ok(())
    }

    pub(crate) fn set_defaults(
        &mut self,
        record: &BrokerDefaultsRecord,
    ) -> Result<(), ReplayError> {
        let broker = Arc::make_mut(&mut self.brokers)
            .get_mut(&record.broker_id)
            .ok_or(ReplayError::UnknownBroker {
                record: "BrokerDefaultsRecord",
                broker_id: record.broker_id.0,
            })?;
        Arc::make_mut(broker).defaults.clone_from(&record.defaults);
        Ok(())
    }

    pub(crate) fn set_health(&mut self, record: &BrokerHealthRecord) -> Result<(), ReplayError> {
        let broker = Arc::make_mut(&mut self.brokers)
            .get_mut(&record.broker_id)
            .ok_or(ReplayError::UnknownBroker {
                record: "BrokerHealthRecord",
                broker_id: record.broker_id.0,
            })?;
        Arc::make_mut(broker).health = record.health.clone();
        Ok(())
    }

    pub(crate) fn records(&self, each: &mut impl FnMut(Record)) {
        for broker in self.brokers.values() {
            each(Record::RegisterBroker(RegisterBrokerRecord {
                broker_id: broker.id,
                broker_epoch: broker.epoch,
                incarnation_id: broker.incarnation_id,
                listeners: broker.listeners.clone(),
                rack: broker.rack.clone(),
                fenced: broker.fenced,
                log_dirs: broker.log_dirs.clone(),
                features: broker.features.clone(),
            }));
            if let Some(retention) = broker.retention {
                each(Record::BrokerRetention(BrokerRetentionRecord {
                    broker_id: broker.id,
                    retention,
                }));
            }
            if !broker.defaults.is_empty() {
                each(Record::BrokerDefaults(Box::new(BrokerDefaultsRecord {
                    broker_id: broker.id,
                    defaults: broker.defaults.clone(),
                })));
            }
            if !broker.health.is_healthy() {
                each(Record::BrokerHealth(Box::new(BrokerHealthRecord {
                    broker_id: broker.id,
                    broker_epoch: broker.epoch,
                    health: broker.health.clone(),
                })));
            }
            if broker.is_draining {
                each(Record::BrokerDrain(BrokerDrainRecord {
                    broker_id: broker.id,
                    is_draining: true,
                }));
            }
            if broker.in_controlled_shutdown {
                each(Record::BrokerRegistrationChange(
                    BrokerRegistrationChangeRecord {
                        broker_id: broker.id,
                        broker_epoch: broker.epoch,
                        fenced: None,
                        in_controlled_shutdown: Some(true),
                    },
                ));
            }
        }
    }
}
