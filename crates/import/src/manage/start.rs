//! Plans and starts an import. A plan with a problem starts nothing.

use strandline_calls::import::{Finding, Report, Start, State, Subject, TopicReport};
use strandline_client::partitions::{EARLIEST, LATEST};
use strandline_metadata::{ChangeImport, ImportRecord};
use strandline_types::{Acl, TopicName};

use crate::backend::Node;
use crate::copy::batches::MAX_OFFSET;
use crate::manage::inventory::Inventory;
use crate::manage::left_acls::Target;
use crate::manage::round::{self, Memory, Round};
use crate::manage::selection::Selection;
use crate::manage::survey::{self, Survey};
use crate::manage::{self, forecast, hidden_groups, review};
use crate::source::acls::{self, Listed};
use crate::source::connections::{Result, Source};
use crate::source::topics;

const MAX_PATTERNS: usize = 1000;

pub(super) struct Plan {
    pub(super) round: Round,
    import: ImportRecord,
    scope: Selection,
    acls: Vec<Acl>,
}

impl Plan {
    /// With `is_forecast`, it also reads from each new topic, and finds what the import leaves behind.
    pub(super) async fn make(node: &Node, request: &Start, is_forecast: bool) -> Result<Self> {
        let (import, scope) = merged(node, request)?;
        let mut plan = Self {
            round: Round::default(),
            import,
            scope,
            acls: Vec::new(),
        };
        plan.round.report.source = Some(request.servers.clone());
        if let Err(why) = Box::pin(plan.read_source(node, request, is_forecast)).await {
            let report = &mut plan.round.report;
            report.problems.push(why);
            let reason = "the problem has ended the plan";
            report
                .not_checked
                .push(Finding::about_all(Subject::Other, reason));
        }
        Ok(plan)
    }

    pub(super) async fn start(self, node: &Node, memory: &mut Memory) -> Result<Report> {
        let planned = self.round.report;
        let image = node.metadata.image();
        if !planned.problems.is_empty() {
            return Ok(planned);
        }
        // Later ones follow in the rounds.
        let are_first =
            self.import.copies_acls && !image.import().is_some_and(|import| import.copies_acls);
        let resumed = image
            .topics()
            .iter()
            .filter(|topic| topic.import().is_some() && self.scope.has(topic.name()))
            .map(|topic| topic.id())
            .collect();
        node.metadata
            .change_import(ChangeImport::Start(Box::new(self.import), resumed))
            .await
            .map_err(|error| error.to_string())?;
        if are_first {
            manage::acls::begin(node, &self.acls, image.copied_acls().is_some()).await?;
        }
        tracing::info!(
            source = planned.source,
            topics = planned.topics.len(),
            "started an import"
        );
        memory.hidden_groups = hidden_groups::Watch::default();
        let mut round = Round::run(node, memory, &self.scope, false).await;
        Box::pin(review::add(node, memory, &mut round)).await;
        let mut report = round.report;
        report.notes.retain(|note| !planned.notes.contains(note));
        // The import is running, and retries these.
        report
            .notes
            .extend(planned.notes.into_iter().chain(report.problems.drain(..)));
        Ok(Report {
            acls: planned.acls,
            is_applied: true,
            ..report
        })
    }

    async fn read_source(&mut self, node: &Node, request: &Start, is_forecast: bool) -> Result<()> {
        let earlier = std::mem::take(&mut self.import.cluster_id);
        let source = Source::new(&self.import, node).await?;
        // The list of all topics omits those that the login may not describe.
        let literal = request.topics.split('|').filter(|name| {
            TopicName::new(name).is_ok() && !name.contains('.') && self.scope.has(name)
        });
        let named = Vec::from_iter(
            literal
                .map(str::to_owned)
                .filter(|name| !self.import.ended.contains(name)),
        );
        let metadata = source.metadata(Some(&named), false).await?;
        self.import.cluster_id = metadata
            .cluster_id
            .as_deref()
            .unwrap_or_default()
            .to_owned();
        let image = node.metadata.image();
        let is_ours = |host: &str, port| {
            image
                .cluster()
                .brokers()
                .flat_map(|broker| &broker.listeners)
                .any(|listener| listener.host == host && i32::from(listener.port) == port)
        };
        // A new cluster may have taken over the source's id.
        if self.import.cluster_id == image.cluster_id()
            && metadata
                .brokers
                .iter()
                .any(|broker| is_ours(&broker.host, broker.port))
        {
            return Err("the source is this cluster".to_owned());
        }
        if !earlier.is_empty() && earlier != self.import.cluster_id {
            return Err(format!(
                "an import from cluster {earlier} is running: promote or cancel it first"
            ));
        }
        let round = &mut self.round;
        round.survey = Survey::take(node, &source, &self.import, &self.scope, true).await?;
        round.report.problems = round.survey.problems.clone();
        round.report.problems.extend(
            topics::of(metadata)
                .into_iter()
                .filter_map(|(name, topic)| Some(format!("topic {name}: {}", topic.err()?))),
        );
        if round.survey.topics.is_empty() && round.report.problems.is_empty() {
            return Err("no topic matches: the pattern is a regular expression for whole names, and the source's login needs DESCRIBE on the topics".to_owned());
        }
        round.read_groups(&source, &self.import, false).await;
        self.list_topics(node, &source, is_forecast).await;
        let listed = acls::read(&source, None).await;
        review::add_hidden_groups(&source, &self.import, &listed, &mut self.round.report).await;
        if request.copies_acls {
            self.choose_acls(node, &listed);
        }
        self.list_left_acls(node, &listed);
        if is_forecast {
            let inventory = Inventory {
                node,
                source: &source,
                import: &self.import,
                scope: &self.scope,
                survey: &self.round.survey,
                acls: &listed,
            };
            Box::pin(inventory.add_to(&mut self.round.report)).await;
        }
        Ok(())
    }

    fn choose_acls(&mut self, node: &Node, listed: &Listed) {
        let image = node.metadata.image();
        let names = self.round.survey.names();
        let report = &mut self.round.report;
        match listed {
            Ok(None) => {}
            Ok(Some(theirs)) => self.acls = manage::denials::first(&image, theirs, &names),
            Err(unlisted) if unlisted.is_refused => {
                let problem = unlisted.problem();
                report
                    .problems
                    .push(format!("{problem}; only --acls needs them"));
            }
            Err(unlisted) => report.problems.push(unlisted.problem()),
        }
        report.acls = self.acls.iter().map(acls::describe).collect();
        report
            .notes
            .extend(manage::acls::forecast(&image, &self.acls, &names));
        let config = node.host.config.get();
        if config.settings.authorizer_class_name.is_empty() {
            report.problems.push("this cluster would not enforce the ACLs: set authorizer.class.name, or leave out --acls".to_owned());
        }
    }

    fn list_left_acls(&mut self, node: &Node, listed: &Listed) {
        let image = node.metadata.image();
        let report = &mut self.round.report;
        let theirs = match listed {
            Ok(theirs) => theirs.clone().unwrap_or_default(),
            Err(unlisted) => {
                let finding = Finding::about_all(Subject::Acls, &unlisted.why);
                return report.not_checked.push(finding);
            }
        };
        let mut target = Target {
            acls: manage::acls::local(&image),
            topics: [manage::acls::running(&image), self.round.survey.names()].concat(),
            copies_acls: self.import.copies_acls,
        };
        if target.copies_acls {
            target
                .acls
                .extend(manage::acls::expected(node, &theirs, &target.topics));
        }
        review::add_acls(node, &theirs, &target, &mut self.round);
    }

    async fn list_topics(&mut self, node: &Node, source: &Source, is_forecast: bool) {
        let Round { survey, report, .. } = &mut self.round;
        let new = survey.new_names(node);
        let image = node.metadata.image();
        let starts = survey.offsets(source, &new, EARLIEST).await;
        let ends = survey.offsets(source, &new, LATEST).await;
        for (name, (topic, settings)) in &survey.topics {
            let failure = ends
                .get(name)
                .into_iter()
                .flatten()
                .find_map(|end| end.as_ref().err());
            report
                .problems
                .extend(failure.map(|why| format!("topic {name}: {why}")));
            let highest = starts.get(name).into_iter().flatten().flatten().max();
            let is_too_high = highest.is_some_and(|offset| *offset > MAX_OFFSET);
            report.problems.extend(is_too_high.then(|| {
                format!("topic {name}: a partition starts above the limit of {MAX_OFFSET}")
            }));
            let source_end = survey::sum(&ends, name);
            report.topics.push(TopicReport {
                topic: name.clone(),
                state: if image.topics().by_name(name).is_some() {
                    State::Copying
                } else {
                    State::New
                },
                partitions: topic.leaders.len(),
                remaining: source_end
                    .zip(survey::sum(&starts, name))
                    .map(|(end, start)| end.wrapping_sub(start)),
                settings: settings.clone(),
                source_end,
                bytes: None,
            });
        }
        report.remaining = round::total(&report.topics);
        if is_forecast {
            let rate = self.import.bytes_per_second;
            let clock = &node.host.clock;
            Box::pin(forecast::add(
                source,
                survey,
                [&starts, &ends],
                rate,
                clock,
                report,
            ))
            .await;
        }
        let config = node.host.config.get();
        if !config.strandline.remote_storage_enable
            && report.topics.iter().any(|row| {
                row.settings
                    .get("cleanup.policy")
                    .is_some_and(|policy| policy.contains("compact"))
            })
        {
            report
                .notes
                .push("compacted topics must fit on the disks, unless you set remote.storage.enable=true on them".to_owned());
        }
    }
}

/// Adds the request to the running import.
fn merged(node: &Node, request: &Start) -> Result<(ImportRecord, Selection)> {
    let image = node.metadata.image();
    let mut import = image.import().map_or_else(
        || ImportRecord {
            copies_groups: true,
            ..ImportRecord::default()
        },
        |import| (**import).clone(),
    );
    // Stored credentials never go to another address.
    if request.access.is_some() || import.servers != request.servers {
        import.servers = request.servers.clone();
        import.access = Some(request.access.clone().unwrap_or_default());
    }
    let except = import.patterns.entry(request.topics.clone()).or_default();
    if let Some(new) = &request.exclude {
        except.clone_from(new);
    }
    let scope = Selection::new(Some(&request.topics), except)?;
    if import.patterns.len() > MAX_PATTERNS {
        return Err(format!("an import has at most {MAX_PATTERNS} patterns"));
    }
    import.ended.retain(|name| {
        !scope.has(name)
            || image
                .topics()
                .by_name(name)
                .is_some_and(|topic| topic.import().is_none())
    });
    import.copies_acls |= request.copies_acls;
    import.copies_groups = request.copies_groups.unwrap_or(import.copies_groups);
    import.bytes_per_second = request.bytes_per_second.unwrap_or(import.bytes_per_second);
    Ok((import, scope))
}
