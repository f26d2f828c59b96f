//! Computes and validates replica assignments for new partitions. Rules: D-6, D-7, D-11, A-26.

use strandline_types::{BrokerId, TopicId, is_internal_topic};

use crate::controller::MAX_RECORDS_PER_USER_OP;
use crate::controller::placement::place;
use crate::error::RequestError;
use crate::image::Image;
use crate::record::{PartitionRecord, Record};
use strandline_types::BrokerList;

/// Assigns replicas automatically (D-7). An internal topic uses cordoned brokers if too few others
/// exist, because groups and transactions would otherwise be unavailable.
pub(crate) fn auto_replicas(
    image: &Image,
    topic: &str,
    count: usize,
    factor: usize,
) -> Result<Vec<BrokerList>, RequestError> {
    let open = image
        .cluster()
        .brokers()
        .filter(|broker| !image.is_cordoned(broker.id));
    let must_use_all = is_internal_topic(topic) && open.count() < factor;
    let (brokers, offline): (Vec<_>, Vec<_>) = image
        .cluster()
        .brokers()
        .filter(|broker| must_use_all || !image.is_cordoned(broker.id))
        .partition(|broker| broker.is_alive());
    let besides = match image.cluster().brokers().count() - brokers.len() - offline.len() {
        0 => String::new(),
        cordoned => format!(", not counting {cordoned} cordoned or draining"),
    };
    if brokers.is_empty() {
        let text = format!("no broker is alive{besides}");
        return Err(RequestError::InvalidReplicationFactor(text));
    }
    // If too few brokers are healthy, place the remaining replicas on unhealthy and then on offline
    // brokers. These replicas catch up when their brokers return.
    let (mut brokers, unhealthy): (Vec<_>, Vec<_>) = brokers
        .into_iter()
        .partition(|broker| broker.health.is_healthy());
    let missing = factor.saturating_sub(brokers.len());
    brokers.extend(unhealthy.into_iter().chain(offline).take(missing));
    brokers.sort_unstable_by_key(|broker| broker.id);
    let candidates = brokers
        .iter()
        .map(|broker| (broker.id, broker.rack.as_deref()));
    let candidates: Vec<_> = candidates.collect();
    let first = image.topics().partition_count();
    place(&candidates, count, factor, first).ok_or_else(|| {
        RequestError::InvalidReplicationFactor(format!(
            "replication factor {factor} is larger than the number of brokers, {}{besides}",
            brokers.len()
        ))
    })
}

/// Validates a manual assignment (D-6).
pub(super) fn check_assignments(
    image: &Image,
    assignments: &[BrokerList],
    factor: usize,
) -> Result<(), RequestError> {
    let refuse = |text: String| Err(RequestError::InvalidReplicaAssignment(text));
    for (index, replicas) in assignments.iter().enumerate() {
        check_replicas(image, replicas, &format!("assignment {index}"))?;
        check_not_cordoned(image, replicas.iter(), &format!("assignment {index}"))?;
        if replicas.len() != factor {
            return refuse(format!(
                "assignment {index} has {} replicas, the others have {factor}",
                replicas.len()
            ));
        }
        if !replicas.iter().any(|id| image.cluster().is_alive(*id)) {
            return refuse(format!("all brokers of assignment {index} are fenced"));
        }
    }
    Ok(())
}

/// Validates one replica list (D-6). `what` describes the list in the error message.
pub(crate) fn check_replicas(
    image: &Image,
    replicas: &BrokerList,
    what: &str,
) -> Result<(), RequestError> {
    let unknown = replicas
        .iter()
        .find(|id| image.cluster().broker(**id).is_none());
    let text = match unknown {
        Some(id) => format!("{what} names broker {id}, which is not registered"),
        None if replicas.is_empty() => format!("{what} is empty"),
        None if !replicas.is_distinct() => format!("{what} names a broker twice"),
        None => return Ok(()),
    };
    Err(RequestError::InvalidReplicaAssignment(text))
}

/// Checks that no broker that would get a new replica is cordoned.
pub(crate) fn check_not_cordoned<'a>(
    image: &Image,
    mut added: impl Iterator<Item = &'a BrokerId>,
    what: &str,
) -> Result<(), RequestError> {
    added
        .find(|id| image.is_cordoned(**id))
        .map_or(Ok(()), |id| {
            Err(RequestError::InvalidReplicaAssignment(format!(
                "{what} names broker {id}, which is cordoned or draining"
            )))
        })
}

/// Checks that the request stays within the record limit (D-11).
pub(crate) fn check_record_limit(needed: usize, room: usize) -> Result<(), RequestError> {
    if needed <= room {
        return Ok(());
    }
    Err(RequestError::PolicyViolation(format!(
        "the request needs more than {MAX_RECORDS_PER_USER_OP} metadata records: too many partitions at once"
    )))
}

/// Returns the records for new partitions, starting at index `first`. The live replicas form the
/// ISR, and the first of them is the leader.
pub(super) fn new_partitions(
    image: &Image,
    topic_id: TopicId,
    first: i32,
    replicas: Vec<BrokerList>,
) -> impl Iterator<Item = Record> {
    (first..).zip(replicas).map(move |(partition, replicas)| {
        let isr: BrokerList = replicas
            .iter()
            .copied()
            .filter(|id| image.cluster().is_alive(*id))
            .collect();
        Record::Partition(PartitionRecord::new(topic_id, partition, replicas, isr))
    })
}
