//! Validates, describes and applies the dynamic settings stored in the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_config::{
    BrokerConfig, CLIENT_MATCH_KEYS, ConfigEntry, ConfigErrors, ConfigSource, ConfigType,
    DynamicFor, LiveConfig, Overrides, Scope, TopicConfig, TopicKind, settings_of,
    validate_broker_dynamic, validate_client_metrics, validate_group,
};
use strandline_env::Clock;
use strandline_group_coordinator::TopicPattern;
use strandline_metadata::redundancy::MIN_IN_SYNC;
use strandline_metadata::{
    ConfigMap, ConfigResource, ConfigResourceType, ConfigValidator, ConfigsImage, Image,
    ReplicaRules, RequestError, UndoWindow, dynamic_configs,
};
use strandline_types::{BrokerId, TopicName};

use crate::broker::Broker;

/// Validates settings for the controller (D-4, D-43, D-44). A broker also uses it to check changes
/// to its own settings before it sends them to the controller.
#[derive(Debug)]
pub(crate) struct Validator {
    config: Arc<LiveConfig>,
    /// Only the controller's validator has one, to time the undo windows.
    clock: Option<Clock>,
}

impl Validator {
    pub(crate) fn new(config: Arc<LiveConfig>) -> Self {
        Self {
            config,
            clock: None,
        }
    }

    pub(crate) fn for_controller(config: Arc<LiveConfig>, clock: Clock) -> Self {
        Self {
            config,
            clock: Some(clock),
        }
    }
}

/// Validates a topic's new settings, and returns those to store.
fn validate_topic(
    name: &str,
    previous: Option<&ConfigMap>,
    wanted: &ConfigMap,
    broker: &BrokerConfig,
) -> Result<ConfigMap, ConfigErrors> {
    let wanted = &TopicConfig::with_place_of_compaction(previous, wanted, broker, kind(name));
    // If the topic only inherits its tiering, the handler has asked the leaders whether records would go.
    let compared = previous.filter(|settings| TopicConfig::asks_for_tiering(settings));
    let after = TopicConfig::resolve_change(compared, wanted, broker, kind(name))?;
    let mut stored = wanted.clone();
    // H-1: only the topic's own settings let tiered records go.
    if compared.is_some()
        && !after.remote_storage_enable
        && TopicConfig::confirms_deletion(wanted)
        && !TopicConfig::ends_tiering(wanted)
        && !TopicConfig::compacts_in_bucket(wanted)
    {
        stored.insert("remote.storage.enable".to_owned(), "false".to_owned());
    }
    Ok(stored)
}

fn join_errors(errors: &ConfigErrors) -> String {
    errors
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("; ")
}

/// Checks that each item of `match` is a known key and a regular expression.
fn check_client_match(overrides: &ConfigMap) -> Result<(), RequestError> {
    const MAX_BYTES: usize = 4096;
    let list = overrides.get("match").map_or("", |list| list.trim());
    let is_valid = |item: &str| {
        item.split_once('=').is_some_and(|(key, expression)| {
            CLIENT_MATCH_KEYS.contains(&key.trim()) && TopicPattern::new(expression.trim()).is_ok()
        })
    };
    if list.is_empty() || (list.len() <= MAX_BYTES && list.split(',').all(is_valid)) {
        return Ok(());
    }
    Err(RequestError::InvalidConfig(format!(
        "match must list up to {MAX_BYTES} bytes of KEY=REGULAR_EXPRESSION, where KEY is one of {}",
        CLIENT_MATCH_KEYS.join(", ")
    )))
}

/// Rejects a new `min.insync.replicas` for one broker, as Kafka does. Leaders and the controller must
/// agree on it. A tool may write back the current value (D-42).
fn without_own_min_in_sync(
    mut wanted: ConfigMap,
    broker: &BrokerConfig,
) -> Result<ConfigMap, RequestError> {
    if wanted.get(MIN_IN_SYNC) == broker.dynamic().broker.get(MIN_IN_SYNC) {
        return Ok(wanted);
    }
    let current = strandline_config::describe_broker(broker, Some(&[MIN_IN_SYNC.to_owned()]));
    match wanted.remove(MIN_IN_SYNC) {
        Some(value)
            if !current
                .iter()
                .any(|setting| setting.value.as_deref() == Some(value.trim())) =>
        {
            Err(RequestError::InvalidConfig(format!(
                "{MIN_IN_SYNC} cannot be set for one broker: set it cluster-wide or on a topic"
            )))
        }
        _ => Ok(wanted),
    }
}

fn kind(name: &str) -> TopicKind {
    TopicName::new(name).map_or(TopicKind::User, |name| TopicKind::of(&name))
}

impl ConfigValidator for Validator {
    fn validate(
        &self,
        resource: &ConfigResource,
        overrides: &ConfigMap,
        configs: &ConfigsImage,
    ) -> Result<ConfigMap, RequestError> {
        let broker = self.config.get();
        match resource.kind {
            ConfigResourceType::Topic => {
                let previous = configs.get(resource).map(|map| &**map);
                validate_topic(&resource.name, previous, overrides, &broker)
                    .map_err(|e| RequestError::InvalidConfig(join_errors(&e)))
            }
            ConfigResourceType::Group => {
                validate_group(overrides, &broker.consumer_groups, &broker.share_groups)
                    .map(|()| overrides.clone())
                    .map_err(|e| RequestError::InvalidConfig(join_errors(&e)))
            }
            ConfigResourceType::ClientMetrics => {
                // Kafka has different codes for a value of the wrong type and for all other faults.
                let interval = overrides.get("interval.ms");
                if interval.is_some_and(|text| text.trim().parse::<i32>().is_err()) {
                    return Err(RequestError::InvalidConfig(
                        "interval.ms must be a number".into(),
                    ));
                }
                validate_client_metrics(overrides)
                    .map_err(|e| RequestError::InvalidRequest(join_errors(&e)))?;
                check_client_match(overrides).map(|()| overrides.clone())
            }
            ConfigResourceType::Broker => {
                let target = match resource.name.parse::<i32>() {
                    Ok(id) if id == broker.settings.node_id => DynamicFor::Broker,
                    Ok(_) => DynamicFor::OtherBroker,
                    Err(_) => DynamicFor::Cluster,
                };
                let valid = validate_broker_dynamic(overrides, &broker, target)
                    .map_err(|e| RequestError::InvalidRequest(join_errors(&e)))?;

                match target {
                    DynamicFor::Broker => without_own_min_in_sync(valid, &broker),
                    DynamicFor::Cluster | DynamicFor::OtherBroker => Ok(valid),
                }
            }
        }
    }

    fn replica_rules(&self) -> ReplicaRules {
        let broker = self.config.get();
        let (config, _) = TopicConfig::resolve_stored(&Overrides::new(), &broker, TopicKind::User);
        ReplicaRules {
            min_in_sync: usize::try_from(config.min_insync_replicas).unwrap_or(1),
            allows_unclean_election: config.unclean_leader_election_enable,
        }
    }

    fn now_ms(&self) -> i64 {
        self.clock.as_ref().map_or(0, Clock::now_ms)
    }

    fn has_arrival_grace(&self) -> bool {
        self.config.get().undo_window_ms() > 0
    }

    fn undo_window(&self) -> Option<UndoWindow> {
        let since_ms = self.clock.as_ref()?.now_ms();
        let length_ms = self.config.get().undo_window_ms();
        (length_ms > 0).then(|| UndoWindow {
            since_ms,
            until_ms: since_ms.saturating_add(length_ms),
            is_purging: false,
        })
    }

    fn list_default(&self, resource: &ConfigResource, name: &str) -> Option<String> {
        let scope = match resource.kind {
            ConfigResourceType::Topic => Scope::Topic,
            ConfigResourceType::Broker => Scope::Broker,
            // As in Kafka, the lists of a subscription can only be replaced.
            ConfigResourceType::Group | ConfigResourceType::ClientMetrics => return None,
        };
        let setting = settings_of(scope).into_iter().find(|s| s.name == name)?;
        if setting.config_type != ConfigType::List {
            return None;
        }
        let broker = self.config.get();
        let keys = [name.to_owned()];
        let none = Overrides::new();
        let entries = match scope {
            Scope::Topic => {
                strandline_config::describe_topic(&none, &broker, kind(&resource.name), Some(&keys))
            }
            Scope::Broker => strandline_config::describe_broker(&broker, Some(&keys)),
        };
        Some(
            entries
                .into_iter()
                .next()
                .and_then(|e| e.value)
                .unwrap_or_default(),
        )
    }
}

/// Returns a function that gives the `min.insync.replicas` of any topic in `image`.
pub(crate) fn min_in_sync(config: &Arc<LiveConfig>, image: &Image) -> impl Fn(&str) -> usize {
    let default = Validator::new(Arc::clone(config))
        .replica_rules()
        .min_in_sync;
    move |topic| {
        let overrides = image.configs().topic(topic);
        let value = overrides.and_then(|overrides| overrides.get(MIN_IN_SYNC));
        value
            .and_then(|value| value.trim().parse().ok())
            .unwrap_or(default)
    }
}

/// Describes the settings of a topic with this many `replicas`. If `keys` is `None`, returns all of them.
pub(crate) fn describe_topic(
    broker: &Broker,
    name: &str,
    replicas: usize,
    overrides: &BTreeMap<String, String>,
    keys: Option<&[String]>,
) -> Vec<ConfigEntry> {
    let config = broker.config.get();
    let mut entries = strandline_config::describe_topic(overrides, &config, kind(name), keys);
    // D-17: Kafka's tools compare this value with the ISR, and would report a healthy partition as faulty.
    let is_default_minimum = |entry: &&mut ConfigEntry| {
        entry.name == MIN_IN_SYNC && entry.source == ConfigSource::Default
    };
    if replicas == 1
        && let Some(entry) = entries.iter_mut().find(is_default_minimum)
    {
        entry.value = Some(replicas.to_string());
    }
    entries
}

/// Describes the settings of a group or of a client metrics subscription.
pub(crate) fn describe_named(
    broker: &Broker,
    resource: &ConfigResource,
    keys: Option<&[String]>,
) -> Vec<ConfigEntry> {
    let describe = match resource.kind {
        ConfigResourceType::Group => strandline_config::describe_group,
        _ => strandline_config::describe_client_metrics,
    };
    let overrides = broker.metadata.image().configs().get(resource).cloned();
    describe(&overrides.unwrap_or_default(), &broker.config.get(), keys)
}

/// Applies the dynamic settings that `image` holds for a broker. Returns `false` if nothing
/// changed.
pub(crate) fn follow(config: &LiveConfig, image: &Image, id: BrokerId) -> bool {
    let errors = config.set_dynamic(dynamic_configs(image, id));
    for error in errors.iter().flat_map(ConfigErrors::iter) {
        tracing::warn!(%error, "ignoring an invalid dynamic broker setting: change or delete it");
    }
    errors.is_some()
}
