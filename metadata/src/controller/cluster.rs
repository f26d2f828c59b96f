//! Controller logic for registering, fencing and unregistering brokers. Rules,
//!

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, Retention, TopicId};
use uuid::Uuid;

use crate::controller::broker_epoch::check_epoch;
use crate::controller::partitions::{change_all, elect_unclean_now, may_lead_without};
use crate::controller::{ConfigValidator, Decision};
use crate::error::RequestError;
use crate::image::{BrokerImage, Image};
use crate::record::{
    BrokerDefaultsRecord, BrokerLeadershipsRecord, BrokerRegistrationChangeRecord,
    BrokerRetentionRecord, BucketRecord, Listener, Record, RegisterBrokerRecord, SupportedFeature,
    UnregisterBrokerRecord,
};

/// A request to register a broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerRegistration {
    /// `node.id`.
    pub broker_id: BrokerId,
    /// A random id that the broker process chooses at startup.
    pub incarnation_id: Uuid,
    /// The broker's advertised listeners.
    pub listeners: Vec<Listener>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// The `directory.id` of each log directory.
    pub log_dirs: Vec<Uuid>,
    /// The feature levels that the broker supports.
    pub features: Vec<SupportedFeature>,
    /// Whether the broker starts fenced. If so, its first heartbeat unfences it.
    pub fenced: bool,
    /// The highest broker epoch stored in the log directories, or -1. The new epoch is always
    /// higher, even after older metadata was restored.
    pub last_epoch: i64,
    /// The partitions, by topic, whose replicas on this broker have lost no records.
    ///
    /// All other replicas must catch up before they rejoin the ISR. They may lack records after a
    /// power loss, a disk replacement or a restore from backup.
    #[serde(default)]
    pub vouches_for: Vec<(TopicId, Vec<i32>)>,
    /// The default retention in the broker's own settings (H-2).
    #[serde(default)]
    pub retention: Option<Retention>,
    /// Its other defaults that remove data (H-12).
    #[serde(default)]
    pub defaults: Vec<(String, String)>,
}

/// Registers a broker and returns its epoch.
///
/// An incarnation is one run of the broker process. A new incarnation gets a new epoch, which
/// fences the previous incarnation. A single record then bumps the leader epoch of every partition
/// that the broker leads. An incarnation that registers again keeps its epoch.
pub(crate) fn register(
    image: &Image,
    request: &BrokerRegistration,
    validator: &dyn ConfigValidator,
) -> Decision<i64> {
    check_registration(image, request)?;
    let previous = image.cluster().broker(request.broker_id);
    let same_incarnation =
        previous.filter(|broker| broker.incarnation_id == request.incarnation_id);
    // Derive the epoch from the next log offset, but keep it above the broker's earlier epochs.
    let seen = previous
        .map_or(-1, |broker| broker.epoch)
        .max(request.last_epoch);
    let next = seen.saturating_add(1).max(image.offset() + 1);
    let broker_epoch = same_incarnation.map_or(next, |broker| broker.epoch);
    if same_incarnation.is_some_and(|broker| is_unchanged(broker, request)) {
        return Ok((Vec::new(), broker_epoch));
    }
    let mut records = vec![Record::RegisterBroker(RegisterBrokerRecord {
        broker_id: request.broker_id,
        broker_epoch,
        incarnation_id: request.incarnation_id,
        listeners: request.listeners.clone(),
        rack: request.rack.clone(),
        fenced: same_incarnation.map_or(request.fenced, |broker| broker.fenced),
        log_dirs: request.log_dirs.clone(),
        features: request.features.clone(),
    })];
    if same_incarnation.is_some() {
        return Ok((records, broker_epoch));
    }
    let broker_id = request.broker_id;
    records.extend(
        request
            .retention
            .and_then(|retention| retention_record(image, broker_id, retention)),
    );
    let has_new_defaults = previous.map_or(&[][..], |broker| &broker.defaults) != request.defaults;
    if has_new_defaults {
        let defaults = request.defaults.clone();
        records.push(Record::BrokerDefaults(Box::new(BrokerDefaultsRecord {
            broker_id,
            defaults,
        })));
    }
    let vouched = request.vouches_for.iter();
    let vouched = vouched.flat_map(|(topic, indexes)| indexes.iter().map(|index| (*topic, *index)));
    let vouched: HashSet<_> = vouched.collect();
    let may_lead = may_lead_without(image.cluster(), broker_id);
    records.extend(change_all(image, validator, |id, state, _| {
        let may_lack_records = !vouched.contains(&id);
        may_lack_records.then(|| state.after_possible_loss(broker_id, may_lead))?
    }));
    let draft = draft(image, &records)?;
    records.extend(elect_missing_leaders(&draft, validator));
    if draft.topics().has_leader(broker_id) {
        records.push(Record::BrokerLeaderships(BrokerLeadershipsRecord {
            broker_id,
        }));
    }
    Ok((records, broker_epoch))
}

/// Registers the default retention of a 0.6.0 broker that started below the floor.
pub(crate) fn set_retention(image: &Image, request: &BrokerRetentionRecord) -> Decision<()> {
    let id = request.broker_id;
    let is_registered = image.cluster().broker(id).is_some();
    let record = retention_record(image, id, request.retention).filter(|_| is_registered);
    Ok((record.into_iter().collect(), ()))
}

/// Like [`set_retention`], for the other defaults that remove data.
pub(crate) fn set_defaults(image: &Image, request: &BrokerDefaultsRecord) -> Decision<()> {
    let changed = image
        .cluster()
        .broker(request.broker_id)
        .filter(|broker| broker.defaults != request.defaults);
    let record = changed.map(|_| Record::BrokerDefaults(request.clone().into()));
    Ok((record.into_iter().collect(), ()))
}

fn retention_record(image: &Image, broker_id: BrokerId, retention: Retention) -> Option<Record> {
    let known = image
        .cluster()
        .broker(broker_id)
        .and_then(|broker| broker.retention);
    let record = BrokerRetentionRecord {
        broker_id,
        retention,
    };
    (known != Some(retention)).then_some(Record::BrokerRetention(record))
}

pub(crate) fn draft(image: &Image, records: &[Record]) -> Result<Image, RequestError> {
    let draft = image.after(records);
    draft.map_err(|error| RequestError::InvalidRequest(error.to_string()))
}

/// Elects leaders for partitions without a live leader. `image` must already include the broker
/// that has rejoined.
pub(crate) fn elect_missing_leaders(image: &Image, validator: &dyn ConfigValidator) -> Vec<Record> {
    let may_lead = |id| image.cluster().is_alive(id);
    change_all(image, validator, |_, state, rules| {
        let unclean = || elect_unclean_now(state, rules, may_lead);
        state.returned(may_lead).or_else(unclean)
    })
}

/// Moves leadership away from a departing broker and removes it from the ISRs.
fn fail_over_from(
    image: &Image,
    broker_id: BrokerId,
    validator: &dyn ConfigValidator,
) -> Vec<Record> {
    let may_lead = may_lead_without(image.cluster(), broker_id);
    change_all(image, validator, |_, state, rules| {
        let unclean = || elect_unclean_now(state, rules, may_lead);
        let without = state.without(broker_id, rules.min_in_sync, may_lead);
        without.or_else(unclean)
    })
}

fn is_unchanged(broker: &BrokerImage, request: &BrokerRegistration) -> bool {
    broker.listeners == request.listeners
        && broker.rack == request.rack
        && broker.log_dirs == request.log_dirs
        && broker.features == request.features
}

fn check_registration(image: &Image, request: &BrokerRegistration) -> Result<(), RequestError> {
    let refuse = |text: String| Err(RequestError::InvalidRequest(text));
    if request.broker_id.0 < 0 {
        return refuse(format!("broker id {} is negative", request.broker_id));
    }
    if request.listeners.is_empty() {
        return refuse("a broker needs a listener".to_owned());
    }
    for (at, listener) in request.listeners.iter().enumerate() {
        if request
            .listeners
            .iter()
            .take(at)
            .any(|other| other.name == listener.name)
        {
            return refuse(format!("listener '{}' is named twice", listener.name));
        }
    }
    for (name, level) in image.features().iter() {
        let range = request.features.iter().find(|feature| feature.name == name);
        if range.is_none_or(|range| !(range.min..=range.max).contains(&level)) {
            return refuse(format!(
                "broker {} does not support level {level} of feature '{name}', which the cluster uses",
                request.broker_id
            ));
        }
    }
    Ok(())
}

/// Updates the registration after a running broker opened or closed a listener.
pub(crate) fn update_listeners(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    listeners: &[Listener],
) -> Decision<()> {
    let broker = check_epoch(image, broker_id, broker_epoch)?;
    if broker.in_controlled_shutdown || broker.listeners == listeners || listeners.is_empty() {
        return Ok((Vec::new(), ()));
    }
    let record = RegisterBrokerRecord {
        broker_id,
        broker_epoch,
        incarnation_id: broker.incarnation_id,
        listeners: listeners.to_vec(),
        rack: broker.rack.clone(),
        fenced: broker.fenced,
        log_dirs: broker.log_dirs.clone(),
        features: broker.features.clone(),
    };
    Ok((vec![Record::RegisterBroker(record)], ()))
}

/// Maximum leader epoch increase in one request.
const MAX_EPOCH_INCREASE: u32 = 100_000;

/// Adds `times` to the leader epoch of every partition that the broker leads.
///
/// If the metadata was restored from a backup, the logs and the bucket may contain higher leader
/// epochs than the metadata. The broker uses this request to move past those epochs.
pub(crate) fn raise_leader_epochs(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    times: u32,
) -> Decision<()> {
    check_epoch(image, broker_id, broker_epoch)?;
    if times > MAX_EPOCH_INCREASE {
        return Err(RequestError::InvalidRequest(format!(
            "cannot raise leader epochs by {times}: the limit per request is {MAX_EPOCH_INCREASE}"
        )));
    }
    let record = Record::BrokerLeaderships(BrokerLeadershipsRecord { broker_id });
    Ok((vec![record; times as usize], ()))
}

/// Unfences a registered broker and elects leaders for partitions that need one.
pub(crate) fn unfence(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    validator: &dyn ConfigValidator,
) -> Decision<()> {
    let mut records = set_fenced(image, broker_id, broker_epoch, false)?;
    if !records.is_empty() {
        records.extend(elect_missing_leaders(&draft(image, &records)?, validator));
    }
    Ok((records, ()))
}

/// Checks a broker's object storage bucket (`given`) and records it as the cluster's bucket.
/// `originals` lists the buckets that `given` was copied from.
///
/// The first broker sets the cluster's bucket. Once the cluster has topics or other live brokers,
/// only a copy can replace that bucket. Switching back to the original is rejected, because the
/// original lacks newer data.
pub(crate) fn use_bucket(
    image: &Image,
    broker_id: BrokerId,
    given: &BucketRecord,
    originals: &[Uuid],
) -> Decision<()> {
    if let Some(known) = image.bucket() {
        if known == given {
            return Ok((Vec::new(), ()));
        }
        let is_alone = image
            .cluster()
            .alive_ids()
            .iter()
            .all(|id| *id == broker_id);
        let is_cluster_empty = image.topics().is_empty() && is_alone;
        let is_same_or_copy = known.id == given.id || originals.contains(&known.id);
        if !is_same_or_copy && !is_cluster_empty {
            return Err(RequestError::OtherBucket {
                given: given.url.clone(),
                known: known.url.clone(),
            });
        }
    }
    Ok((vec![Record::Bucket(given.clone())], ()))
}

/// Unregisters a broker that is permanently gone. It stays in the replica lists of its partitions,
/// so `drains::remove` checks them first.
pub(crate) fn unregister(
    image: &Image,
    broker_id: BrokerId,
    validator: &dyn ConfigValidator,
) -> Decision<()> {
    let broker = image.cluster().broker(broker_id);
    let broker = broker.ok_or(RequestError::BrokerIdNotRegistered(broker_id.0))?;
    let record = UnregisterBrokerRecord {
        broker_id,
        broker_epoch: broker.epoch,
    };
    let mut records = vec![Record::UnregisterBroker(record)];
    records.extend(fail_over_from(image, broker_id, validator));
    let may_lead = may_lead_without(image.cluster(), broker_id);
    records.extend(change_all(
        &draft(image, &records)?,
        validator,
        |_, state, _| {
            let is_awaited = state.eligible.contains(&broker_id);
            is_awaited.then(|| state.after_possible_loss(broker_id, may_lead))?
        },
    ));
    Ok((records, ()))
}

/// Starts a controlled shutdown. Moves leadership away from the broker and removes it from
/// the ISRs.
pub(crate) fn begin_stop(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    validator: &dyn ConfigValidator,
) -> Decision<()> {
    let broker = check_epoch(image, broker_id, broker_epoch)?;
    if broker.in_controlled_shutdown {
        return Ok((Vec::new(), ()));
    }
    let mut records = vec![Record::BrokerRegistrationChange(
        BrokerRegistrationChangeRecord {
            broker_id,
            broker_epoch,
            fenced: None,
            in_controlled_shutdown: Some(true),
        },
    )];
    records.extend(fail_over_from(image, broker_id, validator));
    Ok((records, ()))
}

/// Fences a broker until its next heartbeat or registration.
pub(crate) fn fence(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    validator: &dyn ConfigValidator,
) -> Decision<()> {
    let mut records = set_fenced(image, broker_id, broker_epoch, true)?;
    if !records.is_empty() {
        records.extend(fail_over_from(image, broker_id, validator));
    }
    Ok((records, ()))
}

fn set_fenced(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    fenced: bool,
) -> Result<Vec<Record>, RequestError> {
    let broker = check_epoch(image, broker_id, broker_epoch)?;
    if broker.fenced == fenced {
        return Ok(Vec::new());
    }
    let record = BrokerRegistrationChangeRecord {
        broker_id,
        broker_epoch,
        fenced: Some(fenced),
        in_controlled_shutdown: None,
    };
    Ok(vec![Record::BrokerRegistrationChange(record)])
}

#[cfg(test)]
pub(crate) mod tests;
