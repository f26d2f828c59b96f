//! Registering brokers. Rules.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, TopicId};
use uuid::Uuid;

use crate::controller::partitions::{change_all, may_lead_without};
use crate::controller::{ConfigValidator, Decision};
use crate::error::RequestError;
use crate::image::{BrokerImage, Image};
use crate::record::{
    BrokerLeadershipsRecord, BrokerRegistrationChangeRecord, BucketRecord, Listener, Record,
    RegisterBrokerRecord, SupportedFeature, UnregisterBrokerRecord,
};

/// A broker announces itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerRegistration {
    /// `node.id`.
    pub broker_id: BrokerId,
    /// Chosen at random by the process at its start.
    pub incarnation_id: Uuid,
    /// Where clients reach it.
    pub listeners: Vec<Listener>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `directory.id`s of its log dirs.
    pub log_dirs: Vec<Uuid>,
    /// What its version can do.
    pub features: Vec<SupportedFeature>,
    /// It is not ready to serve yet: it will call `unfence_broker`.
    pub fenced: bool,
    /// The greatest broker epoch that its log directories remember, -1 for none. The new epoch is greater, also after
    /// older metadata were restored.
    pub last_epoch: i64,
    /// Its replicas that have every record that they had, by topic. The others must catch up before they are in sync again: after a
    /// power cut, on another disk, or from a backup, they may lack some.
    #[serde(default)]
    pub vouches_for: Vec<(TopicId, Vec<i32>)>,
}

/// Registers a broker and returns its epoch. A new incarnation takes the place of the previous one,
/// which is fenced by the epoch, and begins a new leadership of every partition that the previous
/// one led: one record, however many they are. The same incarnation again keeps its epoch.
pub(crate) fn register(
    image: &Image,
    request: &BrokerRegistration,
    validator: &dyn ConfigValidator,
) -> Decision<i64> {
    check_registration(image, request)?;
    let previous = image.cluster().broker(request.broker_id);
    let again = previous.filter(|broker| broker.incarnation_id == request.incarnation_id);
    // The offset of the record, or a little less, unless a greater epoch was given out already.
    let seen = previous
        .map_or(-1, |broker| broker.epoch)
        .max(request.last_epoch);
    let next = seen.saturating_add(1).max(image.offset() + 1);
    let broker_epoch = again.map_or(next, |broker| broker.epoch);
    if again.is_some_and(|broker| is_unchanged(broker, request)) {
        return Ok((Vec::new(), broker_epoch));
    }
    let mut records = vec![Record::RegisterBroker(RegisterBrokerRecord {
        broker_id: request.broker_id,
        broker_epoch,
        incarnation_id: request.incarnation_id,
        listeners: request.listeners.clone(),
        rack: request.rack.clone(),
        fenced: again.map_or(request.fenced, |broker| broker.fenced),
        log_dirs: request.log_dirs.clone(),
        features: request.features.clone(),
    })];
    if again.is_some() {
        return Ok((records, broker_epoch));
    }
    let broker_id = request.broker_id;
    let vouched = request.vouches_for.iter();
    let vouched = vouched.flat_map(|(topic, indexes)| indexes.iter().map(|index| (*topic, *index)));
    let vouched: HashSet<_> = vouched.collect();
    let may_lead = may_lead_without(image.cluster(), broker_id);
    records.extend(change_all(image, validator, |id, state, _| {
        let may_lack_records = !vouched.contains(&id);
        may_lack_records.then(|| state.doubted(broker_id, may_lead))?
    }));
    let draft = draft(image, &records)?;
    records.extend(returned(&draft, validator));
    if draft.topics().has_leader(broker_id) {
        records.push(Record::BrokerLeaderships(BrokerLeadershipsRecord {
            broker_id,
        }));
    }
    Ok((records, broker_epoch))
}

pub(crate) fn draft(image: &Image, records: &[Record]) -> Result<Image, RequestError> {
    let draft = image.after(records);
    draft.map_err(|error| RequestError::InvalidRequest(error.to_string()))
}

/// A broker is part of the cluster again in this image: it may lead what nobody leads.
pub(crate) fn returned(image: &Image, validator: &dyn ConfigValidator) -> Vec<Record> {
    let may_lead = |id| image.cluster().is_alive(id);
    change_all(image, validator, |_, state, rules| {
        let unclean = || state.elect_unclean(may_lead).filter(|_| rules.may_lose);
        state.returned(may_lead).or_else(unclean)
    })
}

/// Others lead what a broker led, and go on without it.
fn left(image: &Image, broker_id: BrokerId, validator: &dyn ConfigValidator) -> Vec<Record> {
    let may_lead = may_lead_without(image.cluster(), broker_id);
    change_all(image, validator, |_, state, rules| {
        let unclean = || state.elect_unclean(may_lead).filter(|_| rules.may_lose);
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
                "broker {} does not support level {level} of feature '{name}', at which the cluster works",
                request.broker_id
            ));
        }
    }
    Ok(())
}

/// A running broker opened or closed a listener.
pub(crate) fn update_listeners(
    image: &Image,
    (broker_id, broker_epoch): (BrokerId, i64),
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

/// Most leaderships that one request begins.
const MAX_LEADERSHIPS: u32 = 100_000;

/// Begins `times` new leaderships of every partition that the broker leads, one after the other: after older metadata
/// were restored, their epochs rise above those that logs and bucket have seen.
pub(crate) fn raise_leader_epochs(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    times: u32,
) -> Decision<()> {
    check_epoch(image, broker_id, broker_epoch)?;
    if times > MAX_LEADERSHIPS {
        return Err(RequestError::InvalidRequest(format!(
            "leader epochs may rise by {MAX_LEADERSHIPS} at once, not by {times}"
        )));
    }
    let record = Record::BrokerLeaderships(BrokerLeadershipsRecord { broker_id });
    Ok((vec![record; times as usize], ()))
}

/// Makes a registered broker part of the cluster.
pub(crate) fn unfence(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    validator: &dyn ConfigValidator,
) -> Decision<()> {
    let mut records = set_fenced(image, broker_id, broker_epoch, false)?;
    if !records.is_empty() {
        records.extend(returned(&draft(image, &records)?, validator));
    }
    Ok((records, ()))
}

/// A broker says which bucket it uses, and from which ones that was copied. The first broker decides for the cluster. From
/// then on only a copy can take the bucket's place, and nobody goes back to the original: it lacks what came later.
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
        let has_no_data = image.topics().is_empty() && is_alone;
        let has_data = known.id == given.id || originals.contains(&known.id);
        if !has_data && !has_no_data {
            return Err(RequestError::OtherBucket {
                given: given.url.clone(),
                known: known.url.clone(),
            });
        }
    }
    Ok((vec![Record::Bucket(given.clone())], ()))
}

/// Forgets a broker that does not come back. Partitions keep it as their replica.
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
    records.extend(left(image, broker_id, validator));
    let may_lead = may_lead_without(image.cluster(), broker_id);
    records.extend(change_all(
        &draft(image, &records)?,
        validator,
        |_, state, _| {
            let is_awaited = state.eligible.contains(&broker_id);
            is_awaited.then(|| state.doubted(broker_id, may_lead))?
        },
    ));
    Ok((records, ()))
}

/// A broker is about to stop: others lead its partitions, and nobody waits for it.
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
    records.extend(left(image, broker_id, validator));
    Ok((records, ()))
}

/// Takes a broker out of the cluster, until its next heartbeat or registration.
pub(crate) fn fence(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    validator: &dyn ConfigValidator,
) -> Decision<()> {
    let mut records = set_fenced(image, broker_id, broker_epoch, true)?;
    if !records.is_empty() {
        records.extend(left(image, broker_id, validator));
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

/// The broker, if it is registered with this epoch.
pub(crate) fn check_epoch(
    image: &Image,
    broker_id: BrokerId,
    given: i64,
) -> Result<&BrokerImage, RequestError> {
    let broker = image.cluster().broker(broker_id);
    let broker = broker.ok_or(RequestError::BrokerIdNotRegistered(broker_id.0))?;
    if broker.epoch == given {
        Ok(broker)
    } else {
        Err(RequestError::StaleBrokerEpoch {
            given,
            current: broker.epoch,
        })
    }
}

#[cfg(test)]
pub(crate) mod tests;
