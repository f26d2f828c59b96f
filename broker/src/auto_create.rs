//! Creation of topics that a client names before they exist.

use std::time::Duration;

use strandline_metadata::{NewTopic, RequestError};
use strandline_telemetry::Throttle;
use strandline_types::{CONSUMER_OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC, TopicName};

use crate::broker::Broker;

/// One line in a while of what clients are not told.
static UNTOLD: Throttle = Throttle::new(10_000);

/// Limits the log lines about internal topics that wait for brokers.
static WAITING: Throttle = Throttle::new(10_000);

/// How long a broker waits for others whose number it does not know.
const FORMATION: Duration = Duration::from_secs(30);

/// What became of a topic that did not exist when a client named it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AutoCreation {
    /// It exists now, or will: the client should ask again.
    OnItsWay,
    /// No topic can have this name.
    IllegalName,
    /// Topics like this one are not created on demand, or the controller refused.
    NotCreated,
}

/// Creates the topics that may be created, and tells for each what became of it.
pub(crate) async fn topics(broker: &Broker, names: &[TopicName]) -> Vec<AutoCreation> {
    let mut out = Vec::with_capacity(names.len());
    let mut untold = None;
    for name in names {
        let created = if !broker.config.auto_create_topics_enable() {
            out.push(AutoCreation::NotCreated);
            continue;
        } else if is_coordinators(name) {
            create_internal(broker, name).await
        } else if name.is_internal() {
            // The share coordinators, and so their topic, are not served yet.
            out.push(AutoCreation::NotCreated);
            continue;
        } else {
            create_plain(broker, name).await
        };
        out.push(match created {
            Ok(()) | Err(RequestError::Timeout) => AutoCreation::OnItsWay,
            Err(RequestError::InvalidTopicName(_)) => AutoCreation::IllegalName,
            Err(error) => {
                untold.get_or_insert((name, error));
                AutoCreation::NotCreated
            }
        });
    }
    // The client is told no cause, and asks again and again; one request may name many.
    if let Some((topic, error)) = untold
        && let Some(more) = UNTOLD.pass(broker.clock.monotonic_ms())
    {
        tracing::warn!(%topic, %error, more, "could not create a topic that a client asked for");
    }
    out
}

async fn create_plain(broker: &Broker, name: &TopicName) -> Result<(), RequestError> {
    let topic = NewTopic {
        name: name.to_string(),
        num_partitions: -1,
        replication_factor: -1,
        ..NewTopic::default()
    };
    create(broker, topic).await
}

/// A new cluster waits for its brokers, because a topic does not get more replicas by itself. If the voters are not the brokers,
/// their number is unknown. A cluster with three voters then waits for three brokers, and a smaller one does so only while it forms.
fn brokers_to_wait_for(broker: &Broker) -> usize {
    let config = broker.config.get();
    let expects_more = config.voters.len() >= 3 || broker.clock.since(broker.started) < FORMATION;
    let least = if expects_more && !config.is_voter() {
        3
    } else {
        1
    };
    broker.expected_brokers().max(least)
}

fn is_coordinators(name: &str) -> bool {
    matches!(name, CONSUMER_OFFSETS_TOPIC | TRANSACTION_STATE_TOPIC)
}

/// Creates `__consumer_offsets` with its own settings, unless it exists.
pub(crate) async fn create_consumer_offsets(broker: &Broker) -> Result<(), RequestError> {
    create_internal(broker, CONSUMER_OFFSETS_TOPIC).await
}

/// Creates a coordinators' topic with its own settings, unless it exists.
pub(crate) async fn create_internal(broker: &Broker, name: &str) -> Result<(), RequestError> {
    let image = broker.metadata.image();
    if image.topics().by_name(name).is_some() {
        return Ok(());
    }
    let config = broker.config.get();
    let settings = &config.settings;
    let most = i16::try_from(brokers_to_wait_for(broker)).unwrap_or(i16::MAX);
    let topic = if name == TRANSACTION_STATE_TOPIC {
        let replicas = settings.transaction_state_log_replication_factor.min(most);
        // What is written must stay: but one replica cannot be two.
        let min_isr = settings
            .transaction_state_log_min_isr
            .min(i32::from(replicas));
        let configs = [
            ("cleanup.policy", "compact".to_owned()),
            ("compression.type", "uncompressed".to_owned()),
            ("min.insync.replicas", min_isr.to_string()),
            ("unclean.leader.election.enable", "false".to_owned()),
            (
                "segment.bytes",
                settings.transaction_state_log_segment_bytes.to_string(),
            ),
        ];
        let partitions = settings.transaction_state_log_num_partitions;
        internal(name, partitions, replicas, &configs)
    } else {
        let replicas = settings.offsets_topic_replication_factor.min(most);
        let configs = [
            ("cleanup.policy", "compact".to_owned()),
            ("compression.type", "producer".to_owned()),
            (
                "segment.bytes",
                settings.offsets_topic_segment_bytes.to_string(),
            ),
        ];
        let partitions = settings.offsets_topic_num_partitions;
        internal(name, partitions, replicas, &configs)
    };
    let created = create(broker, topic).await;
    if let Err(error @ RequestError::InvalidReplicationFactor(_)) = &created
        && WAITING.pass(broker.clock.monotonic_ms()).is_some()
    {
        tracing::info!(
            topic = name, %error,
            "groups or transactions wait for more brokers: start them, or lower offsets.topic.replication.factor and \
             transaction.state.log.replication.factor"
        );
    }
    created
}

fn internal(
    name: &str,
    num_partitions: i32,
    replication_factor: i16,
    configs: &[(&str, String)],
) -> NewTopic {
    let configs = configs.iter();
    NewTopic {
        name: name.to_owned(),
        num_partitions,
        replication_factor,
        configs: configs
            .map(|(name, value)| ((*name).to_owned(), Some(value.clone())))
            .collect(),
        ..NewTopic::default()
    }
}

async fn create(broker: &Broker, topic: NewTopic) -> Result<(), RequestError> {
    match broker.create_topic(topic).await {
        // Somebody else was faster: just as good.
        Err(RequestError::TopicAlreadyExists(_)) => Ok(()),
        other => other.map(|_| ()),
    }
}
