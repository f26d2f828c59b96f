//! Finds what a plan's source has that the import does not copy, or that does not work here.
//!
//! No finding prevents an import. A request that fails or is refused makes its subject "not checked".
//! The checks run one at a time, because a source may close the connection at a request that it dislikes.

mod clients;
mod groups;
mod settings;

use std::collections::BTreeSet;
use std::time::Duration;

use strandline_calls::import::{Finding, Report, Subject};
use strandline_client::{quotas, users};
use strandline_config::{TopicKind, describe_topic, validate_group};
use strandline_metadata::{ConfigResource, ConfigResourceType, ImportRecord};
use strandline_types::is_internal_topic;

use crate::backend::Node;
use crate::manage::selection::Selection;
use crate::manage::survey::Survey;
use crate::source::acls::Listed;
use crate::source::configs::{self, RESOURCES_PER_REQUEST};
use crate::source::connections::{Result, Source, describing, explain_optional};
use crate::source::topics::{self, INCOMPLETE};
use crate::source::{self, tokens};

/// For each check. Together with the forecast, they must end before the command's timeout.
const TIME_LIMIT: Duration = Duration::from_secs(25);

/// What a plan knows about both sides.
pub(super) struct Inventory<'a> {
    pub(super) node: &'a Node,
    pub(super) source: &'a Source,
    pub(super) import: &'a ImportRecord,
    pub(super) scope: &'a Selection,
    pub(super) survey: &'a Survey,
    pub(super) acls: &'a Listed,
}

impl Inventory<'_> {
    pub(super) async fn add_to(&self, report: &mut Report) {
        let mut groups = BTreeSet::new();
        let ended = self.in_time(self.users(report)).await;
        note_failure(report, Subject::Users, ended);
        let ended = self.in_time(self.quotas(report)).await;
        note_failure(report, Subject::Quotas, ended);
        let ended = self.in_time(self.tokens(report)).await;
        note_failure(report, Subject::DelegationTokens, ended);
        let ended = self.in_time(self.groups(&mut groups, report)).await;
        note_failure(report, Subject::Groups, ended);
        let ended = self.in_time(self.group_settings(groups, report)).await;
        note_failure(report, Subject::GroupSettings, ended);
        let ended = self.in_time(self.topics(report)).await;
        note_failure(report, Subject::Topics, ended);
        let ended = self.in_time(self.topic_settings(report)).await;
        note_failure(report, Subject::TopicSettings, ended);
    }

    /// The findings until the timeout stay in the report.
    async fn in_time(&self, check: impl Future<Output = Result<()>>) -> Result<()> {
        let timed = self.node.host.clock.timeout(TIME_LIMIT, Box::pin(check));
        timed.await.unwrap_or_else(|_| {
            self.source.router.disconnect();
            let seconds = TIME_LIMIT.as_secs();
            Err(format!(
                "the source has not listed all within {seconds} seconds"
            ))
        })
    }

    /// Returns `true` unless the source is known to have no authorizer.
    fn may_hide(&self) -> bool {
        !matches!(self.acls, Ok(None))
    }

    async fn users(&self, report: &mut Report) -> Result<()> {
        let reason = "no request lists the logins with PLAIN, certificates, OAuth, Kerberos or IAM";
        report
            .not_checked
            .push(Finding::about_all(Subject::Users, reason));
        let theirs = users::describe(&self.source.router).await;
        let theirs = theirs.map_err(|error| explain_optional(error, "DESCRIBE"))?;
        let image = self.node.metadata.image();
        report
            .left_behind
            .extend(clients::users(&theirs, image.scram()));
        Ok(())
    }

    async fn quotas(&self, report: &mut Report) -> Result<()> {
        let theirs = quotas::describe(&self.source.router).await;
        let theirs = theirs.map_err(|error| explain_optional(error, "DESCRIBE_CONFIGS"))?;
        let image = self.node.metadata.image();
        let ours = clients::own_quotas(image.quotas());
        report.left_behind.extend(clients::quotas(&theirs, &ours));
        Ok(())
    }

    async fn tokens(&self, report: &mut Report) -> Result<()> {
        let Some(theirs) = tokens::list(self.source).await? else {
            return Ok(());
        };
        report.left_behind.extend(theirs.iter().map(clients::token));
        if self.may_hide() {
            let reason = "the source hides the tokens that its login may not describe";
            report
                .not_checked
                .push(Finding::about_all(Subject::DelegationTokens, reason));
        }
        Ok(())
    }

    /// Also adds the names of all groups to `names`.
    async fn groups(&self, names: &mut BTreeSet<String>, report: &mut Report) -> Result<()> {
        let mut unknown = Vec::new();
        if let Err(unlisted) = self.acls {
            unknown.push(format!("some may be hidden, because {}", unlisted.why));
        }
        if self
            .survey
            .coordinators
            .iter()
            .any(|route| route.broker < 0)
        {
            unknown.push("some have no coordinator at the source".to_owned());
        }
        let unknown = unknown.into_iter();
        report
            .not_checked
            .extend(unknown.map(|why| Finding::about_all(Subject::Groups, why)));
        let image = self.node.metadata.image();
        let copies = image.topics().iter();
        let copies =
            copies.filter(|topic| topic.import().is_some() || topic.promoted_ms().is_some());
        let mut imported = BTreeSet::from_iter(self.survey.names());
        imported.extend(copies.map(|topic| topic.name().to_string()));
        let mut ended = Ok(());
        for broker in self.source.router.brokers() {
            let found = source::groups::summarize(self.source, broker).await;
            let found = found.inspect_err(|why| ended = Err(format!("broker {broker}: {why}")));
            let mut found = found.unwrap_or_default();
            found.sort_by(|first, second| first.name.cmp(&second.name));
            for group in found {
                groups::add(&group, &imported, self.import.copies_groups, report);
                names.insert(group.name);
            }
        }
        ended
    }

    async fn group_settings(&self, mut names: BTreeSet<String>, report: &mut Report) -> Result<()> {
        let is_offered = configs::offers_group_settings(self.source).await;
        if !is_offered.map_err(describing)? {
            return Err("the source does not offer them".to_owned());
        }
        match configs::configured_groups(self.source).await {
            Ok(configured) => names.extend(configured),
            Err(error) => {
                let why = explain_optional(error, "DESCRIBE_CONFIGS");
                let reason =
                    format!("those of groups that are hidden or do not exist, because {why}");
                report
                    .not_checked
                    .push(Finding::about_all(Subject::GroupSettings, reason));
            }
        }
        let image = self.node.metadata.image();
        let config = self.node.host.config.get();
        let validate = |all: &_| validate_group(all, &config.consumer_groups, &config.share_groups);
        for some in Vec::from_iter(names).chunks(RESOURCES_PER_REQUEST) {
            let mut described =
                configs::describe(self.source, ConfigResourceType::Group, some, None).await?;
            for name in some {
                let ours = image.configs().get(&ConfigResource::group(name));
                let ours = ours.cloned().unwrap_or_default();
                match described
                    .remove(name)
                    .unwrap_or_else(|| Err(INCOMPLETE.to_owned()))
                {
                    Ok(theirs) => report
                        .left_behind
                        .extend(settings::of_group(name, &theirs, &ours, validate)),
                    Err(why) => {
                        report
                            .not_checked
                            .push(Finding::about(Subject::GroupSettings, name, why))
                    }
                }
            }
        }
        Ok(())
    }

    async fn topics(&self, report: &mut Report) -> Result<()> {
        if self.may_hide() {
            let reason = "the source hides those that its login may not describe, and the groups' offsets in them";
            report
                .not_checked
                .push(Finding::about_all(Subject::Topics, reason));
        }
        for name in topics::of(self.source.metadata(None, false).await?).keys() {
            if self.scope.matches(name) && !self.scope.has(name) && !is_internal_topic(name) {
                let reason = "a topic whose name starts with __ is not copied";
                report
                    .left_behind
                    .push(Finding::about(Subject::Topics, name, reason));
            }
        }
        Ok(())
    }

    async fn topic_settings(&self, report: &mut Report) -> Result<()> {
        let image = self.node.metadata.image();
        let config = self.node.host.config.get();
        for some in self.survey.names().chunks(RESOURCES_PER_REQUEST) {
            let mut described =
                configs::describe(self.source, ConfigResourceType::Topic, some, None).await?;
            let topics = some
                .iter()
                .filter_map(|name| self.survey.topics.get_key_value(name));
            for (name, (_, copied)) in topics {
                let overrides = image.configs().topic(name).map_or(copied, |own| &**own);
                let ours = describe_topic(overrides, &config, TopicKind::User, None);
                match described
                    .remove(name)
                    .unwrap_or_else(|| Err(INCOMPLETE.to_owned()))
                {
                    Ok(theirs) => report
                        .left_behind
                        .extend(settings::of_topic(name, &theirs, copied, &ours)),
                    Err(why) => {
                        report
                            .not_checked
                            .push(Finding::about(Subject::TopicSettings, name, why))
                    }
                }
            }
        }
        Ok(())
    }
}

fn note_failure(report: &mut Report, subject: Subject, ended: Result<()>) {
    let failure = ended.err().map(|why| Finding::about_all(subject, why));
    report.not_checked.extend(failure);
}
