//! What a file wants, and what a cluster has.

use std::collections::{BTreeMap, BTreeSet};

use strandline_client::quotas::{self, Entity};
use strandline_types::{Acl, ResourceType, TopicId};

/// The keys that name an ACL's resource.
pub(super) const RESOURCES: [(&str, ResourceType); 6] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("cluster", ResourceType::Cluster),
    ("transactional_id", ResourceType::TransactionalId),
    ("delegation_token", ResourceType::DelegationToken),
    ("user", ResourceType::User),
];
/// The keys that name a quota's entity, with Kafka's types.
pub(super) const ENTITIES: [(&str, &str); 3] = [
    ("user", quotas::USER),
    ("client_id", quotas::CLIENT_ID),
    ("ip", quotas::IP),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Section {
    Cluster,
    Topics,
    Groups,
    Acls,
    Quotas,
}

/// A value and its line.
pub(super) type Lined<T> = (T, usize);
/// Kafka's values, without units.
pub(super) type Settings = BTreeMap<String, Lined<String>>;

#[derive(Default)]
pub(super) struct Wanted {
    /// The sections that the file has, with their lines. It says nothing about the others.
    pub(super) sections: BTreeMap<Section, usize>,
    pub(super) cluster_id: Option<Lined<String>>,
    pub(super) cluster: Option<Lined<Settings>>,
    pub(super) topics: BTreeMap<String, Lined<Topic>>,
    pub(super) groups: BTreeMap<String, Lined<Settings>>,
    pub(super) acls: BTreeMap<Acl, usize>,
    pub(super) quotas: BTreeMap<Entity, Lined<Settings>>,
}

pub(super) struct Topic {
    pub(super) partitions: Option<Lined<i32>>,
    pub(super) replicas: Option<Lined<i16>>,
    pub(super) settings: Settings,
}

#[derive(Default)]
pub(super) struct Live {
    pub(super) cluster_id: String,
    pub(super) cluster: Described,
    /// The settings of each running broker. Empty if the user may not read them.
    pub(super) brokers: Vec<Described>,
    pub(super) topics: BTreeMap<String, LiveTopic>,
    pub(super) groups: BTreeMap<String, Described>,
    /// `None` without an authorizer.
    pub(super) acls: Option<BTreeSet<Acl>>,
    pub(super) quotas: BTreeMap<Entity, Described>,
}

pub(super) struct LiveTopic {
    pub(super) id: TopicId,
    pub(super) partitions: i32,
    pub(super) replicas: i16,
    pub(super) may_delete: bool,
    pub(super) settings: Described,
}

pub(super) type Described = BTreeMap<String, Setting>;

#[derive(Default)]
pub(super) struct Setting {
    pub(super) value: String,
    pub(super) is_own: bool,
    /// What would apply without the own value, if that is known.
    pub(super) inherited: Option<String>,
    /// Whether the value is free text, and not a number, a boolean or a list.
    pub(super) is_text: bool,
}

impl Section {
    pub(super) const ALL: [Self; 5] = [
        Self::Cluster,
        Self::Topics,
        Self::Groups,
        Self::Acls,
        Self::Quotas,
    ];

    pub(super) fn key(self) -> &'static str {
        ["cluster", "topics", "groups", "acls", "quotas"][self as usize]
    }
}

impl Setting {
    /// The cluster returns values in its own spelling.
    pub(super) fn equals(&self, other: &str) -> bool {
        let a = self.value.trim();
        let b = other.trim();
        let items = |text: &str| {
            BTreeSet::from_iter(text.split(',').map(|part| part.trim().to_lowercase()))
        };
        if self.is_text {
            a == b
        } else if let Ok(a) = a.parse::<i64>()
            && let Ok(b) = b.parse::<i64>()
        {
            a == b
        } else {
            items(a) == items(b) || a.parse::<f64>().is_ok_and(|number| Ok(number) == b.parse())
        }
    }
}

/// Returns the settings that belong in a file. A replica move sets and removes its own throttles.
pub(super) fn managed(all: &Described) -> impl Iterator<Item = (&String, &Setting)> {
    all.iter()
        .filter(|setting| setting.1.is_own && !setting.0.contains(".replication.throttled."))
}
