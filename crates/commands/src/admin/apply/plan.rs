//! Compares a file with a cluster, and orders the changes. It does no I/O.

use std::collections::HashMap;

use serde::Serialize;
use strandline_client::configs::Resource;
use strandline_client::quotas::Entity;
use strandline_config::CONSOLE_AUTO_ENABLE;
use strandline_types::{Acl, PatternType, TopicId};

use crate::admin::apply::removal;
use crate::admin::apply::state::{
    Described, Live, LiveTopic, Section, Settings, Topic, Wanted, managed,
};
use crate::admin::apply::yaml::Mistake;

#[derive(Default)]
pub(super) struct Plan<'a> {
    pub(super) steps: Vec<Step<'a>>,
    /// What only the cluster has, and is not pruned.
    pub(super) kept: Vec<String>,
    pub(super) mistakes: Vec<Mistake>,
}

#[derive(Serialize)]
pub(super) struct Step<'a> {
    pub(super) action: Action,
    pub(super) subject: String,
    /// For a deletion, the line of its section.
    pub(super) line: usize,
    pub(super) values: Vec<Difference>,
    /// Why it needs `--allow-removal`.
    pub(super) removals: Vec<String>,
    #[serde(skip)]
    pub(super) request: Request<'a>,
}

#[derive(Serialize, Clone, Copy)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Create,
    Change,
    Delete,
}

#[derive(Serialize)]
pub(super) struct Difference {
    pub(super) name: String,
    pub(super) old: Option<String>,
    /// `None` returns it to its default.
    pub(super) new: Option<String>,
    pub(super) line: Option<usize>,
}

#[derive(Clone, Copy)]
pub(super) enum Request<'a> {
    CreateTopic(&'a str, &'a Topic),
    Grow(&'a str, i32),
    DeleteTopic(&'a str, TopicId),
    Configure(Resource<'a>),
    Quota(&'a Entity),
    AddAcl(&'a Acl),
    DeleteAcl(&'a Acl),
}

impl<'a> Plan<'a> {
    pub(super) fn new(wanted: &'a Wanted, live: &'a Live, pruned: &[Section]) -> Self {
        let mut plan = Self::default();
        let none = Described::new();
        plan.check(wanted, live, pruned);
        if let Some((settings, line)) = &wanted.cluster {
            let removes = |difference: &Difference| {
                removal::of_default(live, &difference.name, difference.new.as_deref())
            };
            // U-1: an upgrade stores this setting, so a file can lack it without meaning to open the console.
            let opens_console = |difference: &Difference| {
                difference.name == CONSOLE_AUTO_ENABLE && difference.new.is_none()
            };
            let (late, early) = differences(settings, &live.cluster)
                .into_iter()
                .filter(|difference| !opens_console(difference))
                .partition(|difference| removes(difference).is_some());
            for values in [early, late] {
                plan.change(
                    Request::Configure(Resource::Cluster),
                    *line,
                    values,
                    &removes,
                );
            }
        }
        for (name, (topic, line)) in &wanted.topics {
            match live.topics.get(name) {
                Some(found) => plan.change_topic(name, topic, *line, found),
                None => plan.create_topic(name, topic, *line),
            }
        }
        for (name, (settings, line)) in &wanted.groups {
            let values = differences(settings, live.groups.get(name).unwrap_or(&none));
            plan.change(
                Request::Configure(Resource::Group(name)),
                *line,
                values,
                &|change| {
                    removal::of_group(&change.name, change.old.as_deref(), change.new.as_deref())
                },
            );
        }
        for (entity, (limits, line)) in &wanted.quotas {
            let values = differences(limits, live.quotas.get(entity).unwrap_or(&none));
            plan.change(Request::Quota(entity), *line, values, &|_| None);
        }
        for (acl, line) in &wanted.acls {
            if live.acls.as_ref().is_some_and(|acls| !acls.contains(acl)) {
                let step = plan.push(Action::Create, Request::AddAcl(acl), *line, Vec::new());
                step.removals
                    .extend(removal::of_acl(live, acl).map(|why| format!("this ACL {why}")));
            }
        }
        for (section, line) in &wanted.sections {
            plan.prune(
                unlisted(*section, wanted, live),
                *line,
                pruned.contains(section),
            );
        }
        for step in &mut plan.steps {
            if let Request::DeleteAcl(acl) = step.request {
                step.removals
                    .extend(removal::of_pruned_acl(live, wanted, acl).map(str::to_owned));
            }
        }
        plan.steps.sort_by_key(Step::turn);
        plan
    }

    fn check(&mut self, wanted: &Wanted, live: &Live, pruned: &[Section]) {
        let mut wrong = |line: &usize, why| self.mistakes.push(Mistake { line: *line, why });
        if let Some((id, line)) = wanted
            .cluster_id
            .as_ref()
            .filter(|wanted_id| wanted_id.0 != live.cluster_id)
        {
            wrong(
                line,
                format!(
                    "the file is for cluster {id}, but this is {}",
                    live.cluster_id
                ),
            );
        }
        if live.acls.is_none()
            && let Some(line) = wanted.acls.values().min()
        {
            wrong(
                line,
                "the cluster has no authorizer, so it takes no ACLs: set authorizer.class.name"
                    .to_owned(),
            );
        }
        // The cluster's dry run sees one topic at a time.
        let mut names = HashMap::new();
        for (name, (_, line)) in wanted
            .topics
            .iter()
            .filter(|topic| !live.topics.contains_key(topic.0))
        {
            if let Some(other) = names.insert(name.replace('.', "_"), name) {
                wrong(
                    line,
                    format!(
                        "topic {name} collides with {other}, because . and _ count as the same"
                    ),
                );
            }
        }
        if let Some(line) = wanted
            .sections
            .get(&Section::Topics)
            .filter(|_| pruned.contains(&Section::Topics))
        {
            for (name, _) in unlisted_topics(wanted, live).filter(|topic| !topic.1.may_delete) {
                wrong(line, format!("the ACLs do not allow deleting topic {name}"));
            }
        }
    }

    fn create_topic(&mut self, name: &'a str, topic: &'a Topic, line: usize) {
        let sizes = [
            ("partitions", topic.partitions),
            (
                "replication_factor",
                topic
                    .replicas
                    .map(|replicas| (replicas.0.into(), replicas.1)),
            ),
        ];
        let sizes = sizes
            .into_iter()
            .filter_map(|(name, wanted)| wanted.map(|(count, line)| size(name, None, count, line)));
        let values = sizes
            .chain(differences(&topic.settings, &Described::new()))
            .collect();
        self.push(
            Action::Create,
            Request::CreateTopic(name, topic),
            line,
            values,
        );
    }

    fn change_topic(&mut self, name: &'a str, topic: &Topic, line: usize, live: &LiveTopic) {
        if let Some((_, line)) = topic
            .replicas
            .filter(|replicas| replicas.0 != live.replicas)
        {
            self.mistakes.push(Mistake { line, why: format!("topic {name} has the replication factor {}, and apply moves no replicas: use 'strandline partitions move --replication-factor'", live.replicas) });
        }
        match topic.partitions {
            Some((count, line)) if count < live.partitions => self.mistakes.push(Mistake {
                line,
                why: format!(
                    "topic {name} has {} partitions, and cannot lose any",
                    live.partitions
                ),
            }),
            Some((count, line)) if count > live.partitions => {
                let values = vec![size("partitions", Some(live.partitions), count, line)];
                self.push(Action::Change, Request::Grow(name, count), line, values);
            }
            _ => {}
        }
        let removes = |change: &Difference| {
            let setting = live.settings.get(&change.name);
            let inherited = setting.and_then(|setting| setting.inherited.as_deref());
            let new = change.new.as_deref().or(inherited);
            removal::of_topic(&change.name, change.old.as_deref(), new)
        };
        let values = differences(&topic.settings, &live.settings);
        self.change(
            Request::Configure(Resource::Topic(name)),
            line,
            values,
            &removes,
        );
    }

    fn change(
        &mut self,
        request: Request<'a>,
        line: usize,
        values: Vec<Difference>,
        removes: &dyn Fn(&Difference) -> Option<&'static str>,
    ) {
        if !values.is_empty() {
            let removals = values
                .iter()
                .filter_map(|difference| {
                    Some(format!(
                        "the change of {} {}",
                        difference.name,
                        removes(difference)?
                    ))
                })
                .collect();
            self.push(Action::Change, request, line, values).removals = removals;
        }
    }

    fn prune(
        &mut self,
        unlisted: Vec<(Request<'a>, Vec<Difference>)>,
        line: usize,
        is_pruned: bool,
    ) {
        for (request, values) in unlisted {
            if is_pruned {
                self.push(Action::Delete, request, line, values);
            } else {
                self.kept.push(request.subject());
            }
        }
    }

    fn push(
        &mut self,
        action: Action,
        request: Request<'a>,
        line: usize,
        values: Vec<Difference>,
    ) -> &mut Step<'a> {
        self.steps.push_mut(Step {
            action,
            subject: request.subject(),
            line,
            values,
            removals: Vec::new(),
            request,
        })
    }
}

impl Step<'_> {
    /// A lower default waits until the topics have their own values. Quotas and ACLs may restrict
    /// the command itself, and an ACL's replacement must exist before it goes.
    fn turn(&self) -> u8 {
        match self.request {
            Request::Configure(Resource::Cluster) if !self.removals.is_empty() => 1,
            Request::CreateTopic(..) | Request::Grow(..) | Request::Configure(_) => 0,
            Request::DeleteTopic(..) => 2,
            Request::Quota(_) => 3,
            Request::AddAcl(_) => 4,
            Request::DeleteAcl(_) => 5,
        }
    }
}

impl Request<'_> {
    fn subject(self) -> String {
        match self {
            Self::CreateTopic(name, _) | Self::Grow(name, _) | Self::DeleteTopic(name, _) => {
                format!("topic {name}")
            }
            Self::Configure(resource) => format!("settings of {}", resource.title()),
            Self::Quota(entity) => format!("quota of {entity}"),
            Self::AddAcl(Acl { pattern, entry }) | Self::DeleteAcl(Acl { pattern, entry }) => {
                let prefix = if pattern.pattern_type == PatternType::Prefixed {
                    "prefix "
                } else {
                    ""
                };
                format!(
                    "ACL {} {} {} on {} {prefix}{} from {}",
                    entry.permission.name(),
                    entry.principal,
                    entry.operation.name(),
                    pattern.kind.name(),
                    pattern.name,
                    entry.host
                )
            }
        }
    }
}

/// Returns the requests that delete what only the cluster has.
fn unlisted<'a>(
    section: Section,
    wanted: &'a Wanted,
    live: &'a Live,
) -> Vec<(Request<'a>, Vec<Difference>)> {
    let unset = |all| differences(&Settings::new(), all);
    match section {
        Section::Cluster => Vec::new(),
        Section::Topics => unlisted_topics(wanted, live)
            .map(|topic| (Request::DeleteTopic(topic.0, topic.1.id), Vec::new()))
            .collect(),
        Section::Groups => {
            let all = live
                .groups
                .iter()
                .filter(|group| !wanted.groups.contains_key(group.0));
            all.map(|group| (Request::Configure(Resource::Group(group.0)), unset(group.1)))
                .filter(|change| !change.1.is_empty())
                .collect()
        }
        Section::Acls => {
            let all = live
                .acls
                .iter()
                .flatten()
                .filter(|acl| !wanted.acls.contains_key(acl));
            all.map(|acl| (Request::DeleteAcl(acl), Vec::new()))
                .collect()
        }
        Section::Quotas => {
            let all = live
                .quotas
                .iter()
                .filter(|quota| !wanted.quotas.contains_key(quota.0));
            all.map(|quota| (Request::Quota(quota.0), unset(quota.1)))
                .collect()
        }
    }
}

/// Other programs keep their state in topics such as `_schemas`.
fn unlisted_topics<'a>(
    wanted: &'a Wanted,
    live: &'a Live,
) -> impl Iterator<Item = (&'a String, &'a LiveTopic)> {
    live.topics
        .iter()
        .filter(|topic| !wanted.topics.contains_key(topic.0) && !topic.0.starts_with('_'))
}

fn differences(wanted: &Settings, live: &Described) -> Vec<Difference> {
    let set = wanted.iter().filter(|(name, new)| {
        !live
            .get(*name)
            .is_some_and(|setting| setting.is_own && setting.equals(&new.0))
    });
    let unset = managed(live)
        .map(|setting| setting.0)
        .filter(|name| !wanted.contains_key(*name));
    Vec::from_iter(
        set.map(|setting| setting.0)
            .chain(unset)
            .map(|name| Difference {
                name: name.clone(),
                old: live.get(name).map(|setting| setting.value.clone()),
                new: wanted.get(name).map(|setting| setting.0.clone()),
                line: wanted.get(name).map(|setting| setting.1),
            }),
    )
}

fn size(name: &str, old: Option<i32>, new: i32, line: usize) -> Difference {
    Difference {
        name: name.to_owned(),
        old: old.map(|count| count.to_string()),
        new: Some(new.to_string()),
        line: Some(line),
    }
}
