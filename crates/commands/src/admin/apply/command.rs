//! The `strandline apply` command: its arguments, its phases and its output.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use strandline_client::{Client, Retry, Router, acls};
use strandline_config::setting_text;
use strandline_text::printable;

use crate::admin::apply::plan::{Action, Plan, Request};
use crate::admin::apply::state::{Section, Wanted};
use crate::admin::apply::yaml::Mistake;
use crate::admin::apply::{execute, file, live, way_back};
use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::options::ConnectOptions;
use crate::admin::session::output;
use crate::admin::user_text::{note, read_lossy_text};
use crate::admin::visibility::{Sight, Subject, Visibility};
use crate::exit::Output;
use crate::progress::count;

/// How long the brokers may need to report the changes.
const SPREAD_TIME: Duration = Duration::from_secs(10);
const MAX_KEPT_LINES: usize = 20;

/// The arguments of `strandline apply`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline apply cluster.yaml --dry-run
  strandline apply cluster.yaml --prune=acls,quotas

A file, in which each section is optional:
  cluster:
    settings: {log.retention.ms: 30d}
  topics:
    orders: {partitions: 6, replication_factor: 3, settings: {retention.ms: 90d}}
  groups:
    workers: {settings: {share.auto.offset.reset: earliest}}
  acls:
    - {principal: alice, topic: orders, allow: [read, write]}
  quotas:
    - {user: alice, producer_byte_rate: 10MiB}")]
pub struct ApplyOptions {
    /// A file in YAML or JSON, or - for standard input.
    file: PathBuf,
    /// Changes nothing. Shows the plan, and lets the cluster validate it.
    #[arg(long, alias = "plan")]
    dry_run: bool,
    /// Like --dry-run, but the exit code is 1 if the plan has a change.
    #[arg(long)]
    check: bool,
    /// Allows entries that remove data or access, such as a lower retention or an ACL that denies.
    #[arg(long)]
    allow_removal: bool,
    /// Deletes what the file's sections do not list, or only what these sections do not list.
    #[arg(long, value_name = "SECTIONS", num_args = 0..=1, require_equals = true, value_delimiter = ',', default_missing_value = "topics,groups,acls,quotas")]
    prune: Vec<Section>,
    #[command(flatten)]
    connect: ConnectOptions,
}

pub(crate) fn apply(options: &ApplyOptions) -> Result<Output, AdminError> {
    let wanted = file::parse(&read_lossy_text(&options.file)?)
        .map_err(|mistakes| options.refusal(mistakes))?;
    for section in options
        .prune
        .iter()
        .filter(|section| !wanted.sections.contains_key(section))
    {
        note(&format!(
            "the file has no section {}, so none are pruned",
            section.key()
        ));
    }
    with_change(&options.connect, true, async |router| {
        let live = live::read(router, &wanted, &options.prune).await?;
        let mut plan = Plan::new(&wanted, &live, &options.prune);
        plan.mistakes
            .extend(execute::validate(router, &plan.steps).await?);
        if !plan.mistakes.is_empty() {
            return Err(options.refusal(plan.mistakes));
        }
        readings(&plan)
            .into_iter()
            .for_each(|(line, reading)| note(&options.at(line, &reading)));
        if !options.connect.json {
            let shown = std::io::stdout().write_all(text(&plan).as_bytes());
            shown.map_err(|error| {
                AdminError::Refused(format!(
                    "cannot show the plan, so nothing was changed: {error}"
                ))
            })?;
        }
        let is_dry_run = options.dry_run || options.check;
        let total = count(plan.steps.len() as u64, "change");
        let lacks_flag =
            !options.allow_removal && plan.steps.iter().any(|step| !step.removals.is_empty());
        let (done, problem) = if lacks_flag {
            (
                0,
                Some("the plan can remove data or access, so it needs --allow-removal".to_owned()),
            )
        } else if is_dry_run || plan.steps.is_empty() {
            (0, None)
        } else {
            carry_out(router, options, &wanted, &plan).await
        };
        way_back::note_steps(router, &options.connect, &live, &plan.steps[..done]).await;
        problem.iter().for_each(|problem| note(problem));
        let misses_topics = misses_topics(router, options, &wanted).await;
        let (summary, has_problems) = match &problem {
            _ if plan.steps.is_empty() && misses_topics => (
                "nothing to change in the topics that this user may describe".to_owned(),
                options.check,
            ),
            _ if plan.steps.is_empty() => ("nothing to change".to_owned(), false),
            _ if is_dry_run => (format!("dry run: would have made {total}"), options.check),
            Some(_) => (format!("made {done} of {total}"), true),
            None => (format!("made {total}"), false),
        };
        let json = json!({"changes": plan.steps, "kept": plan.kept, "applied": done, "dry_run": is_dry_run, "problem": problem});
        output(&options.connect, &json, summary, has_problems)
    })
}

impl ApplyOptions {
    fn at(&self, line: usize, text: &str) -> String {
        match self.file.as_os_str() == "-" {
            true => format!("line {line}: {text}"),
            false => format!("{}, line {line}: {text}", self.file.display()),
        }
    }

    fn refusal(&self, mut mistakes: Vec<Mistake>) -> AdminError {
        mistakes.sort();
        mistakes.dedup();
        let lines = mistakes
            .iter()
            .map(|mistake| printable::text(self.at(mistake.line, &mistake.why).as_bytes()));
        AdminError::Settings(lines.chain(["nothing was changed".to_owned()]).collect())
    }
}

/// Returns `true` if the command should prune topics, and ACLs hide some. Warns unless they hide none.
async fn misses_topics(router: &Router, options: &ApplyOptions, wanted: &Wanted) -> bool {
    let section = Section::Topics;
    if !options.prune.contains(&section) || !wanted.sections.contains_key(&section) {
        return false;
    }
    let visibility = Visibility::read(router).await;
    visibility.warn(Subject::Topics);
    visibility.of(Subject::Topics) == Sight::Narrowed
}

/// Returns the number of finished steps, and why the cluster may still differ from the file.
async fn carry_out(
    router: &Router,
    options: &ApplyOptions,
    wanted: &Wanted,
    plan: &Plan<'_>,
) -> (usize, Option<String>) {
    let (done, error) = execute::run(router, &plan.steps).await;
    if let Some((error, step)) = error.zip(plan.steps.get(done)) {
        return (
            done,
            Some(options.at(
                step.line,
                &format!("{error}; run the command again to continue"),
            )),
        );
    }
    let mut retry = Retry::default();
    loop {
        let live = match live::read(router, wanted, &options.prune).await {
            Ok(live) => live,
            // The plan may have removed the command's own rights.
            Err(error) => {
                note(&format!("cannot check the result: {error}"));
                return (done, None);
            }
        };
        let rest = Plan::new(wanted, &live, &options.prune).steps;
        let differs = rest.first().map(|step| {
            options.at(
                step.line,
                &format!(
                    "the cluster took all changes, but still differs: {}",
                    step.subject
                ),
            )
        });
        match retry.next_pause(router.clock().instant(), SPREAD_TIME) {
            Some(pause) if differs.is_some() => router.clock().sleep(pause).await,
            _ => return (done, differs),
        }
    }
}

/// Says how each new duration and size was read, and which entries may not do what was meant.
fn readings(plan: &Plan<'_>) -> Vec<(usize, String)> {
    let mut all = Vec::new();
    for step in plan
        .steps
        .iter()
        .filter(|step| !matches!(step.action, Action::Delete))
    {
        all.extend(step.values.iter().filter_map(|difference| {
            Some((
                difference.line?,
                setting_text::reading(&difference.name, difference.new.as_ref()?)?,
            ))
        }));
        let is_pattern =
            |name: &String| name == "*" || name == "<default>" || name.starts_with("User:");
        let doubt = match step.request {
            Request::AddAcl(acl) => acls::doubts(acl).next().map(|why| format!("this ACL may match nothing, because {why}")),
            Request::Quota(entity) if entity.0.values().flatten().any(is_pattern) => Some("this quota may match nothing: write a name without User:, or 'default: user' for all".to_owned()),
            Request::Grow(..) => Some("with more partitions, new records of a key may go to another one".to_owned()),
            _ => None,
        };
        all.extend(doubt.map(|doubt| (step.line, doubt)));
    }
    all.sort();
    all.dedup();
    all
}

fn text(plan: &Plan<'_>) -> String {
    let mut lines = Vec::new();
    for step in &plan.steps {
        let verb = match step.action {
            Action::Create => "+ create",
            Action::Change => "~ change",
            Action::Delete => "- delete",
        };
        lines.push(format!("{verb} {}", step.subject));
        for difference in &step.values {
            let [old, new] = [&difference.old, &difference.new].map(|value| {
                value.as_ref().map(|value| {
                    setting_text::with_unit(&difference.name, value)
                        .unwrap_or_else(|| value.clone())
                })
            });
            let old = old.map(|value| value + " -> ").unwrap_or_default();
            lines.push(format!(
                "    {}: {old}{}",
                difference.name,
                new.as_deref().unwrap_or("the default")
            ));
        }
        lines.extend(step.removals.iter().map(|removal| format!("  ! {removal}")));
    }
    if !plan.kept.is_empty() {
        lines.push("not in the file, and kept without --prune:".to_owned());
        lines.extend(
            plan.kept
                .iter()
                .take(MAX_KEPT_LINES)
                .map(|subject| format!("    {subject}")),
        );
        let more = plan.kept.len().saturating_sub(MAX_KEPT_LINES);
        lines.extend((more > 0).then(|| format!("    and {more} more, which --json lists")));
    }
    lines
        .iter()
        .map(|line| printable::text(line.as_bytes()) + "\n")
        .collect()
}
