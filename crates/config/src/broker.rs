//! The resolved broker configuration: typed values, listeners and directories. The unparsed values
//! of each layer (default, static, dynamic) are kept for DescribeConfigs and topic defaults.
//!
//! Rules: D-33.

pub(crate) mod bootstrap_servers;
mod derived;
pub(crate) mod directories;
pub(crate) mod kafka_variables;
pub(crate) mod names;
pub(crate) mod no_effect;
pub(crate) mod refusals;
pub(crate) mod services;
pub(crate) mod settings;
pub(crate) mod topic_defaults;
pub(crate) mod unsupported;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use crate::broker::derived::Machine;
use crate::broker::derived::{derive, derive_from_cluster};
use crate::broker::directories::{
    DATA_DIR, HasData, absolute, absolute_url, derive_data_dir, metadata_dir,
};
use crate::broker::services::remove_unsafe_urls;
use crate::broker::settings::BrokerSettings;
use crate::def::Setting;
use crate::dynamic_value::{check_dynamic, remove_zero_limits};
use crate::error::{ConfigError, ConfigErrors, ConfigWarning, conflict};
use crate::group::consumer::ConsumerGroupSettings;
use crate::group::share::ShareGroupSettings;
use crate::layers::{DynamicConfigs, Layers};
use crate::listeners::{HostPort, Listener, ListenerSettings};
use crate::memory::PoolSizes;
use crate::policy::limits::Limits;
use crate::quorum::read_quorum;
use crate::reader::{Given, Reader};
use crate::rules::{check_broker, check_inter_broker_listener};
use crate::sasl::SaslSettings;
use crate::sources::referenced_logins::{ChangedLogin, ReferencedLogins};
use crate::sources::{Merged, PLACES, Sources};
use crate::ssl::SslSettings;
use crate::storage_class;
use crate::strandline::StrandlineSettings;
use strandline_types::VoterAddress;

/// The name under which the HTTP listener finds its `ssl.*` settings.
pub const HTTP_LISTENER: &str = "HTTP";

/// The broker's immutable settings. [`BrokerConfig::with_dynamic`] creates an updated copy. Clones
/// share the layers but copy the typed values.
#[derive(Debug, Clone)]
pub struct BrokerConfig {
    /// Typed settings that have Kafka's names.
    pub settings: BrokerSettings,
    /// Typed Strandline-specific settings.
    pub strandline: StrandlineSettings,
    /// The settings for consumer groups.
    pub consumer_groups: ConsumerGroupSettings,
    /// The settings for share groups.
    pub share_groups: ShareGroupSettings,
    /// Client listeners. A broker has at least one, and a controller-only node has none.
    pub listeners: Vec<Listener>,
    /// Addresses advertised to clients: one per entry of `listeners`, in the same order. Port 0
    /// stands for the port that was bound.
    pub advertised_listeners: Vec<Listener>,
    /// Address that other nodes connect to, or `None` for a standalone node.
    pub controller_listener: Option<HostPort>,
    /// Name of the controller listener if connections to and from it use TLS. A node that is not a
    /// voter only connects to that listener.
    pub controller_tls_listener: Option<String>,
    /// Name of the controller listener if connections to and from it use SASL.
    pub controller_sasl_listener: Option<String>,
    /// The voters of the metadata quorum, which need not include this node. Empty for a standalone
    /// node. The ids of other nodes may be [`VoterAddress::UNKNOWN_ID`].
    pub voters: Vec<VoterAddress>,
    /// Address of the metrics and health endpoints, or `None` if they are disabled.
    pub http_listener: Option<HostPort>,
    /// Parent of the default directories. All directories in this struct are absolute.
    pub data_dir: PathBuf,
    /// The log directories. There is at least one.
    pub log_dirs: Vec<PathBuf>,
    /// Directory of the cluster metadata.
    pub metadata_log_dir: PathBuf,
    /// Directory of the chunk cache.
    pub cache_dir: PathBuf,
    /// URL of the bucket. A `file://` URL has an absolute path.
    pub store_url: String,
    /// Host name for advertised listeners that have no host.
    pub host_name: String,
    /// What keeps this node out of a cluster with the [`OlderReading`](crate::OlderReading), as lines for
    /// the operator. The caller that has read the settings fills it.
    pub older_cluster_objections: Vec<String>,
    pub(crate) layers: Arc<Layers>,
    logins: Arc<ReferencedLogins>,
}

/// A loaded configuration and its warnings.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// The settings.
    pub config: BrokerConfig,
    /// Warnings to log once at startup.
    pub warnings: Vec<ConfigWarning>,
}

impl BrokerConfig {
    /// Merges the sources and resolves all settings for an empty node. Reports all errors together.
    pub fn load(sources: &Sources, machine: &Machine<'_>) -> Result<Loaded, ConfigErrors> {
        let (loaded, errors) = Self::read(sources, machine, &|_| false);
        errors.into_result(loaded)
    }

    /// Like [`Self::load`], for any node. `has_data` says whether an earlier run has left metadata or
    /// objects in a directory. If there are errors, use the settings only to find the node's directories.
    pub fn read(
        sources: &Sources,
        machine: &Machine<'_>,
        has_data: &dyn Fn(&Path) -> bool,
    ) -> (Loaded, ConfigErrors) {
        Self::resolve(sources.merge(), machine, has_data)
    }

    pub(crate) fn resolve(
        merged: Merged,
        machine: &Machine<'_>,
        has_data: HasData<'_>,
    ) -> (Loaded, ConfigErrors) {
        let mut layers = merged.layers;
        let mut warnings = merged.warnings;
        let mut errors = merged.errors;
        warnings.extend(derive_data_dir(
            &mut layers,
            &machine.current_dir,
            has_data,
            &mut errors,
        ));
        derive(&mut layers, machine);
        let (settings, strandline, consumer_groups, share_groups, read_errors) = read(&layers);
        errors.0.extend(read_errors.0);
        errors.0.extend(check_broker(&layers, &settings));
        errors.0.extend(storage_class::check(
            &strandline.tier_storage_class,
            &strandline.store_url,
        ));
        errors.0.extend(crate::strandline::check_role(&strandline));
        let listeners = ListenerSettings::of(&settings, &machine.host_name).resolve();
        let (voters, wrong) = read_quorum(&settings, &listeners, &machine.host_name);
        errors.0.extend(wrong);
        if settings.is_broker() {
            let unreachable = check_inter_broker_listener(&settings, &listeners);
            errors.0.extend(unreachable);
        }
        warnings.extend(listeners.warnings);
        errors.0.extend(listeners.errors.0);
        let absolute = |path: &str| absolute(&machine.current_dir, path);
        // `check_broker` has already reported an error if the list is empty.
        let log_dirs = settings.log_dirs.as_ref().unwrap_or(&settings.log_dir);
        let log_dirs: Vec<_> = log_dirs.iter().map(|dir| absolute(dir)).collect();
        let data_dir = absolute(layers.derived.get(DATA_DIR).unwrap_or(&strandline.data_dir));
        let config = Self {
            listeners: listeners.listeners,
            advertised_listeners: listeners.advertised,
            controller_listener: listeners.controller,
            controller_tls_listener: listeners.controller_tls,
            controller_sasl_listener: listeners.controller_sasl,
            voters,
            http_listener: HostPort::parse(&strandline.http_listener),
            metadata_log_dir: metadata_dir(
                absolute(&settings.metadata_log_dir),
                &log_dirs,
                has_data,
            ),
            log_dirs,
            older_cluster_objections: Vec::new(),
            cache_dir: data_dir.join("cache"),
            data_dir,
            store_url: absolute_url(&machine.current_dir, &strandline.store_url),
            host_name: machine.host_name.clone(),
            settings,
            strandline,
            consumer_groups,
            share_groups,
            layers: Arc::new(layers),
            logins: Arc::new(merged.logins),
        };
        if config.has_https() && config.tls_listeners().any(|name| name == HTTP_LISTENER) {
            let reason = "another listener with TLS has the name HTTP: rename it";
            errors
                .0
                .push(conflict(&[("strandline.http.ssl.enable", &true)], reason));
        }
        errors.0.extend(config.share_groups.limits().check_broker());
        let joined = config.joined_lines(&warnings, !errors.0.is_empty(), has_data);
        errors.0.extend(joined);
        (Loaded { config, warnings }, errors)
    }

    /// Returns the joined lines that may explain the other errors, or that would put a secret into
    /// the name of a new directory or prefix.
    fn joined_lines(
        &self,
        warnings: &[ConfigWarning],
        has_errors: bool,
        has_data: HasData<'_>,
    ) -> Vec<ConfigError> {
        let is_new_place = |name: &str| match name {
            "log.dir" | "log.dirs" => !self.log_dirs.iter().all(|dir| has_data(dir)),
            "strandline.store.url" if self.store_url.starts_with("file://") => {
                !has_data(Path::new(self.store_url.trim_start_matches("file://")))
            }
            _ => PLACES.contains(&name) && !has_data(&self.metadata_log_dir),
        };
        let errors = warnings.iter().filter_map(|warning| match warning {
            ConfigWarning::Joined(error @ ConfigError::Joined { name, .. }) => {
                (has_errors || is_new_place(name)).then(|| error.clone())
            }
            _ => None,
        });
        errors.collect()
    }

    /// Returns a copy with different dynamic settings. Stored values that are no longer valid are
    /// skipped and reported, so they cannot stop a broker.
    pub fn with_dynamic(&self, dynamic: &DynamicConfigs) -> (Self, ConfigErrors) {
        let mut errors = ConfigErrors::default();
        let mut layers = Layers::clone(&self.layers);
        layers.dynamic = DynamicConfigs {
            cluster: usable(self, &dynamic.cluster, &mut errors),
            broker: usable(self, &dynamic.broker, &mut errors),
            ..dynamic.clone()
        };
        errors.0.extend(remove_unsafe_urls(&mut layers));
        derive_from_cluster(&mut layers);
        let (settings, strandline, consumer_groups, share_groups, read_errors) = read(&layers);
        errors.0.extend(read_errors.0);
        let mut next = Self {
            settings,
            strandline,
            consumer_groups,
            share_groups,
            layers: Arc::new(layers),
            ..self.clone()
        };
        let listeners = ListenerSettings::of(&next.settings, &self.host_name).resolve();
        if listeners.errors.0.is_empty() {
            next.listeners = listeners.listeners;
            next.advertised_listeners = listeners.advertised;
        }
        errors.0.extend(listeners.errors.0);
        if next.refuses_all_connections() {
            let mut rest = next.dynamic().clone();
            let mut removed = remove_zero_limits(&mut rest.cluster);
            removed.extend(remove_zero_limits(&mut rest.broker));
            if !removed.is_empty() {
                errors.0.extend(removed);
                next = self.with_dynamic(&rest).0;
            }
        }
        (next, errors)
    }

    /// Returns `true` if a static JAAS entry has a reference, such as `${file:path:key}`.
    pub fn has_referenced_logins(&self) -> bool {
        !self.logins.is_empty()
    }

    /// Reads the files that JAAS entries refer to, and returns the entries that have changed or cannot be
    /// read. It omits those of the controller listener, which need a restart. Blocks on the disk.
    pub fn reread_logins(&self) -> Vec<Result<ChangedLogin, ConfigError>> {
        let controller = self.controller_sasl_listener.as_deref();
        self.logins.reread(&self.layers, controller)
    }

    /// Returns a copy with the new value of a JAAS entry.
    pub fn with_login(&self, changed: &ChangedLogin) -> Self {
        let mut next = self.clone();
        changed.apply(Arc::make_mut(&mut next.layers));
        next
    }

    /// Returns how long after a cut the next one counts as late, in ms.
    pub fn cut_timeout_ms(&self) -> i64 {
        let interval_ms = self.strandline.recovery_interval_ms.cast_signed();
        (2 * interval_ms).max(20_000)
    }

    /// Returns the interval of the heartbeats in the bucket, in ms. They continue while the cuts are disabled.
    pub fn heartbeat_interval_ms(&self) -> u64 {
        match self.strandline.recovery_interval_ms {
            0 => 30_000,
            interval_ms => interval_ms,
        }
    }

    /// Returns how long after a heartbeat in the bucket the cluster counts as lost, in ms.
    pub fn heartbeat_timeout_ms(&self) -> i64 {
        // Another broker continues once the controller has fenced this one.
        let failover_ms = match self.is_in_cluster() {
            true => self.settings.broker_session_timeout_ms.into(),
            false => 0,
        };
        // Some stores report times in whole seconds.
        2 * self.heartbeat_interval_ms().cast_signed() + failover_ms + 2000
    }

    /// Returns the sizes of the pools that follow from `strandline.memory.bytes`.
    pub fn pool_sizes(&self) -> PoolSizes {
        let ours = &self.strandline;
        PoolSizes::of(ours.memory_bytes, ours.read_ahead_memory_bytes)
    }

    /// Returns `true` if `log.cleaner.threads` is set.
    pub fn has_cleaner_threads(&self) -> bool {
        self.layers.value("log.cleaner.threads").is_some()
    }

    /// Returns `false` for a standalone node.
    pub fn is_in_cluster(&self) -> bool {
        let votes = |voter: &VoterAddress| voter.node_id.0 == self.settings.node_id;
        // A single voter without a controller listener is standalone.
        !self.voters.is_empty()
            && (self.controller_listener.is_some() || !self.voters.iter().any(votes))
    }

    /// Returns the effective `default.replication.factor` for this number of brokers.
    pub fn replication_factor_for(&self, brokers: usize) -> i16 {
        let is_given = self.layers.given.contains_key("default.replication.factor");
        let configured = i16::try_from(self.settings.default_replication_factor);
        let least = i16::try_from(Limits::of(&self.layers).min_replicas_among(brokers));
        match brokers {
            0..=2 if !is_given => least.unwrap_or(i16::MAX),
            _ => configured.unwrap_or(i16::MAX),
        }
    }

    /// Returns the minimum number of brokers that are expected to register. A broker that is a
    /// voter assumes that the other voters are brokers too.
    pub fn expected_brokers(&self) -> usize {
        match self.is_voter() {
            true => self.voters.len().max(1),
            false => 1,
        }
    }

    /// Returns `true` if this node is a voter of the metadata quorum.
    pub fn is_voter(&self) -> bool {
        let votes = |voter: &VoterAddress| voter.node_id.0 == self.settings.node_id;
        self.voters.is_empty() || self.voters.iter().any(votes)
    }

    /// Returns the TLS settings of a listener, including its `listener.name.<name>.ssl.*` overrides.
    pub fn ssl(&self, listener: &str) -> SslSettings {
        SslSettings::of(&self.ssl_lookup(listener))
    }

    pub(crate) fn ssl_lookup(&self, listener: &str) -> impl Fn(&Setting) -> Option<Given> {
        let is_http = self.has_https() && listener == HTTP_LISTENER;
        let is_controller = self.controller_tls_listener.as_deref() == Some(listener);
        let has_login = is_http || self.has_sasl(listener);
        SslSettings::lookup(
            &self.layers,
            listener,
            has_login,
            !is_http && !is_controller,
        )
    }

    /// Returns `true` if the HTTP listener is enabled and uses TLS.
    pub fn has_https(&self) -> bool {
        self.http_listener.is_some() && self.strandline.http_ssl_enable
    }

    /// Returns the SASL settings of a listener, including the overrides for one of its mechanisms.
    pub fn sasl(&self, listener: &str, mechanism: Option<&str>) -> SaslSettings {
        let is_controller = self.controller_sasl_listener.as_deref() == Some(listener);
        SaslSettings::of_listener(&self.layers, listener, mechanism, is_controller)
    }

    /// Returns `true` if this node has a listener with this name that uses SASL.
    pub fn has_sasl(&self, listener: &str) -> bool {
        let clients = self
            .listeners
            .iter()
            .filter(|l| l.security_protocol.has_sasl());
        let names = clients.map(|listener| listener.name.as_str());
        let mut names = names.chain(self.controller_sasl_listener.as_deref());
        names.any(|name| name.eq_ignore_ascii_case(listener))
    }

    /// Returns the names of the listeners that use TLS, including the controller listener.
    pub fn tls_listeners(&self) -> impl Iterator<Item = &str> {
        let clients = self.listeners.iter();
        let clients = clients.filter(|l| l.security_protocol.has_tls());
        let names = clients.map(|listener| listener.name.as_str());
        names.chain(self.controller_tls_listener.as_deref())
    }

    /// Returns `true` if this node connects to other nodes through the listener with this name.
    pub fn connects_through(&self, listener: &str) -> bool {
        let first = self.listeners.first().map(|first| first.name.as_str());
        let inter_broker = self.settings.inter_broker_listener().or(first);
        let mut names = inter_broker
            .into_iter()
            .chain(self.controller_tls_listener.as_deref());
        self.is_in_cluster() && names.any(|name| name.eq_ignore_ascii_case(listener))
    }

    /// Returns `true` if the secret identifies the nodes, because a plain controller listener has no
    /// principals.
    pub fn relies_on_cluster_secret(&self) -> bool {
        self.controller_tls_listener.is_none()
            && self.controller_sasl_listener.is_none()
            && self.has_cluster_secret()
    }

    /// Returns `true` if `strandline.cluster.secret` is set and not empty.
    pub fn has_cluster_secret(&self) -> bool {
        let secret = self.strandline.cluster_secret.as_ref();
        secret.is_some_and(|secret| !secret.expose().is_empty())
    }

    /// Returns the log directories that `cordoned.log.dirs` names.
    pub fn cordoned_dirs(&self) -> impl Iterator<Item = &Path> {
        let names = &self.settings.cordoned_log_dirs;
        let dirs = self.log_dirs.iter().map(PathBuf::as_path);
        dirs.filter(|dir| {
            names
                .iter()
                .any(|name| name == "*" || Path::new(name) == *dir)
        })
    }

    /// Returns the dynamic settings in effect.
    pub fn dynamic(&self) -> &DynamicConfigs {
        &self.layers.dynamic
    }
}

/// Returns the stored values that can be applied.
fn usable(
    broker: &BrokerConfig,
    stored: &BTreeMap<String, String>,
    errors: &mut ConfigErrors,
) -> BTreeMap<String, String> {
    let mut usable = BTreeMap::new();
    for (name, value) in stored {
        match check_dynamic(name, value, &broker.settings) {
            Ok(()) => {
                usable.insert(name.clone(), value.clone());
            }
            Err(error) => errors.0.push(error),
        }
    }
    usable
}

fn read(
    layers: &Layers,
) -> (
    BrokerSettings,
    StrandlineSettings,
    ConsumerGroupSettings,
    ShareGroupSettings,
    ConfigErrors,
) {
    let lookup = |setting: &Setting| -> Option<Given> { layers.value(setting.name) };
    let derived = |name: &str| layers.derived.get(name).cloned();
    let mut reader = Reader::new(&lookup, &derived);
    let settings = BrokerSettings::read(&mut reader);
    let strandline = StrandlineSettings::read(&mut reader);
    let consumer_groups = ConsumerGroupSettings::read(&mut reader);
    reader
        .errors
        .0
        .extend(consumer_groups.limits().check_broker());
    let share_groups = ShareGroupSettings::read(&mut reader);
    (
        settings,
        strandline,
        consumer_groups,
        share_groups,
        reader.errors,
    )
}
