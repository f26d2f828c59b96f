//! The `strandline import` command.

mod left;
mod lines;
mod source_login;
mod text;
mod verify;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use strandline_calls::commands::Import;
use strandline_calls::import::{Command, Promote, Report, Restart, Start, State};
use strandline_client::{RequestMode, Router, To};
use strandline_config::HostPort;
use strandline_config::units::{rate_bytes, spell_duration, spell_size};
use strandline_env::Clock;
use strandline_types::SourceAccess;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::import::source_login::SourceLogin;
use crate::admin::import::verify::VerifyOptions;
use crate::admin::options::{ConnectOptions, address};
use crate::admin::requests;
use crate::admin::session::{note_duration, output, show};
use crate::admin::undo::call::note_final;
use crate::admin::user_text::note;
use crate::exit::Output;

const CALL_TIMEOUT: RequestMode = RequestMode::Long(Duration::from_secs(300));
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const LINE_INTERVAL: Duration = Duration::from_secs(3);
const MIN_RATE: u64 = 1000;

/// The arguments of `strandline import`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline import plan --from kafka:9092 --topics 'orders.*' --bootstrap-server ours:9092
  strandline import start --from kafka:9093 --topics '.*' --source-config kafka.properties --rate 50MB
  strandline import status --wait
  strandline import promote
  strandline import verify --from kafka:9092 --topics 'orders.*'
  strandline import restart orders --partition 0,3
  strandline import cancel --topics 'orders.*'")]
pub struct ImportOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Shows what start would copy, what it leaves behind, how long it takes, and what prevents it. Changes nothing.
    Plan(StartOptions),
    /// Starts to copy. Run it again to add topics, to resume cancelled ones, or to change the rate or the credentials.
    Start(StartOptions),
    /// Shows the progress. The exit code is 1 if a partition waits or has stopped.
    Status {
        /// Waits until all partitions have reached the source's end, or one has stopped.
        #[arg(long)]
        wait: bool,
        /// Stops waiting after this time, with exit code 1.
        #[arg(long, value_name = "SECONDS", requires = "wait")]
        timeout: Option<u64>,
    },
    /// Makes the topics writable once they equal the source's. First stop the clients, and deny writes at the source.
    Promote(PromoteOptions),
    /// Compares the committed records of both clusters, also after a promotion. The exit code is 1 if they differ.
    Verify(VerifyOptions),
    /// Lets partitions that the source's deletions have stopped start again at its first offset. They lose their older records here.
    Restart {
        /// The topic.
        topic: String,
        /// Its stopped partitions, separated by commas.
        #[arg(long, value_name = "INDEX", required = true, value_delimiter = ',')]
        partition: Vec<i32>,
    },
    /// Stops copying. The topics stay read-only, so that you can resume, promote or delete them.
    Cancel {
        /// Cancels only the topics that match. Without it, the import ends.
        #[arg(long, value_name = "REGEX")]
        topics: Option<String>,
    },
}

#[derive(Debug, Args)]
struct StartOptions {
    /// The source's brokers, separated by commas. All brokers of this cluster must reach all of the source's.
    #[arg(long, value_name = "HOST:PORT", required = true, value_delimiter = ',', value_parser = address)]
    from: Vec<HostPort>,
    /// A regular expression for whole topic names. Later topics that match are copied too.
    #[arg(long, value_name = "REGEX")]
    topics: String,
    /// Leaves out the topics that match.
    #[arg(long, value_name = "REGEX")]
    exclude: Option<String>,
    /// Properties file of a client of the source. The command sends its login and its stores to this cluster.
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Copies and follows the ACLs of these topics, and those of all groups and transactional ids.
    #[arg(long)]
    acls: bool,
    /// Copies no group offsets.
    #[arg(long)]
    no_groups: bool,
    /// Copies the group offsets after an earlier --no-groups.
    #[arg(long, conflicts_with = "no_groups")]
    groups: bool,
    /// The most bytes per second for the whole cluster, such as 50MB. 0 removes the limit.
    #[arg(long, value_name = "SIZE", value_parser = rate)]
    rate: Option<u64>,
}

#[derive(Debug, Args)]
struct PromoteOptions {
    /// Promotes only the topics that match. Without it, the import ends.
    #[arg(long, value_name = "REGEX")]
    topics: Option<String>,
    /// For how long the source must have received no record.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = humantime::parse_duration)]
    quiet_period: Duration,
    /// Gives up after this time, with exit code 1. The import continues.
    #[arg(long, value_name = "SECONDS", default_value_t = 120)]
    timeout: u64,
    /// Does not wait for the members of the source's groups. They may read some records again here.
    #[arg(long)]
    allow_consumers: bool,
    /// Promotes now, even without the source. Records that are not copied stay out, and open transactions are aborted.
    #[arg(long)]
    force: bool,
    /// Does without the source's denials for this principal that match nothing here, such as Role:guest. Repeat it for others.
    #[arg(long, value_name = "PRINCIPAL")]
    waive: Vec<String>,
}

pub(crate) fn import(options: &ImportOptions) -> Result<Output, AdminError> {
    let is_change = !matches!(options.action, Action::Status { .. } | Action::Verify(_));
    with_change(&options.connect, is_change, async |router| {
        let mut report = match &options.action {
            Action::Plan(plan) => plan.send(router, Command::Plan).await?,
            Action::Start(start) => start.send(router, Command::Start).await?,
            Action::Status { wait: false, .. } => ask(router, Command::Status).await?,
            Action::Status { timeout, .. } => wait(router, timeout.unwrap_or(u64::MAX)).await?,
            Action::Promote(promotion) => promote(router, promotion).await?,
            Action::Verify(verification) => {
                return verify::run(router, verification, &options.connect).await;
            }
            Action::Restart { topic, partition } => {
                let topic = topic.clone();
                let partitions = partition.clone();
                ask(router, Command::Restart(Restart { topic, partitions })).await?
            }
            Action::Cancel { topics } => ask(router, Command::Cancel(topics.clone())).await?,
        };
        if !matches!(
            options.action,
            Action::Restart { .. } | Action::Cancel { .. }
        ) {
            left::complete(&mut report, &options.connect);
        }
        match &options.action {
            Action::Restart { .. } if report.is_applied => {
                note_final("the deletion of the partitions' older records")
            }
            Action::Promote(_) if report.is_applied => {
                note_final("the promotion, after which these topics copy no more records,")
            }
            Action::Plan(_) | Action::Start(_) => note(
                "the import has only the topics and groups that its login may describe in the source",
            ),
            _ => {}
        }
        let outcome = match (&options.action, report.is_applied) {
            (Action::Plan(_), _) => "this is a plan: nothing was changed",
            (Action::Start(_), true) => {
                "the import is running: follow it with 'strandline import status --wait'"
            }
            (Action::Start(_), false) => "nothing was started or changed",
            (Action::Promote(_), true) => {
                "the promoted topics accept producers: start the clients with this cluster's address"
            }
            (Action::Promote(_), false) => "nothing was promoted, and the import continues",
            _ => "",
        };
        let has_problems =
            !report.problems.is_empty() || !report.is_applied && !report.partitions.is_empty();
        output(
            &options.connect,
            &report,
            text::report(&report, outcome),
            has_problems,
        )
    })
}

impl StartOptions {
    async fn send(
        &self,
        router: &Router,
        command: fn(Start) -> Command,
    ) -> Result<Report, AdminError> {
        let login = SourceLogin::read(self.source_config.as_deref())?;
        let request = self.request(login.access.clone());
        login.add_warnings(ask(router, command(request)).await)
    }

    fn request(&self, access: Option<SourceAccess>) -> Start {
        match self.rate {
            Some(0) => note("--rate is unlimited"),
            Some(bytes) => note(&format!(
                "--rate is {} per second",
                spell_size(bytes as i64)
            )),
            None => {}
        }
        Start {
            servers: Vec::from_iter(self.from.iter().map(ToString::to_string)).join(","),
            access,
            topics: self.topics.clone(),
            exclude: self.exclude.clone(),
            copies_acls: self.acls,
            copies_groups: (self.groups || self.no_groups).then_some(self.groups),
            bytes_per_second: self.rate,
        }
    }
}

async fn ask(router: &Router, command: Command) -> Result<Report, AdminError> {
    let call = Import(Box::new(command));
    let step = async || Box::pin(requests::send(router, To::Any, &call, CALL_TIMEOUT)).await;
    Ok(match *call.0 {
        Command::Promote(_) | Command::Cancel(_) | Command::Restart(_) => {
            router.change(step).await?
        }
        _ => router.retry(step).await?,
    })
}

async fn wait(router: &Router, seconds: u64) -> Result<Report, AdminError> {
    let mut polls = Polls::new(seconds);
    loop {
        let mut report = ask(router, Command::Status).await?;
        if report.source.is_none() {
            report
                .problems
                .push("there is no import to wait for".to_owned());
        }
        if report.has(State::Stopped) || !report.has(State::Copying) && !report.has(State::Waiting)
        {
            return Ok(report);
        }
        if !polls.pause(&report).await {
            report
                .problems
                .push("the timeout has passed, and the import continues".to_owned());
            return Ok(report);
        }
    }
}

async fn promote(router: &Router, options: &PromoteOptions) -> Result<Report, AdminError> {
    note_duration("--quiet-period", options.quiet_period);
    note_duration("--timeout", Duration::from_secs(options.timeout));
    let mut request = Promote {
        topics: options.topics.clone(),
        ends: None,
        allows_consumers: options.allow_consumers,
        is_forced: options.force,
        waived: options.waive.clone(),
    };
    let mut polls = Polls::new(options.timeout);
    let mut ends = None;
    let mut writing = Vec::new();
    let mut quiet_since = polls.clock.instant();
    loop {
        let mut report = ask(router, Command::Promote(request.clone())).await?;
        if report.is_applied || report.has(State::Stopped) || !report.void_denials.is_empty() {
            return Ok(report);
        }
        let earlier = ends.replace(report.ends());
        let is_ready = report.problems.is_empty();
        if earlier != ends {
            let old = |name| earlier.as_ref().and_then(|ends| *ends.get(name)?);
            let grown = report
                .topics
                .iter()
                .filter(|topic| old(&topic.topic).is_some_and(|end| Some(end) < topic.source_end));
            writing = grown
                .map(|topic| {
                    format!(
                        "topic {}: producers still write to it at the source",
                        topic.topic
                    )
                })
                .collect();
            quiet_since = polls.clock.instant();
        }
        let is_quiet = polls.clock.since(quiet_since) >= options.quiet_period;
        if !is_quiet {
            report.problems.splice(0..0, writing.iter().cloned());
        }
        if report.problems.is_empty() {
            report.problems.push(format!(
                "the source must receive no record for {}",
                spell_duration(
                    options
                        .quiet_period
                        .as_millis()
                        .try_into()
                        .unwrap_or(i64::MAX)
                )
            ));
        }
        let is_due = is_ready && is_quiet && request.ends.is_none();
        request.ends = ends.clone().filter(|_| is_due);
        if !is_due && !polls.pause(&report).await {
            return Ok(report);
        }
    }
}

/// Paces the questions of a command that waits, and shows its progress.
struct Polls {
    clock: Clock,
    until: Duration,
    next_line: Duration,
}

impl Polls {
    fn new(seconds: u64) -> Self {
        let clock = Clock::system();
        Self {
            until: clock
                .monotonic()
                .saturating_add(Duration::from_secs(seconds)),
            next_line: Duration::ZERO,
            clock,
        }
    }

    /// Returns `false` after the timeout.
    async fn pause(&mut self, report: &Report) -> bool {
        let now = self.clock.monotonic();
        if now >= self.until {
            return false;
        }
        if now >= self.next_line {
            show(&text::progress(report));
            self.next_line = now + LINE_INTERVAL;
        }
        // Each question makes a broker read the whole source.
        let is_far = report.seconds_left.is_some_and(|seconds| seconds > 60);
        self.clock
            .sleep(if is_far { LINE_INTERVAL } else { POLL_INTERVAL })
            .await;
        true
    }
}

fn rate(text: &str) -> Result<u64, String> {
    u64::try_from(rate_bytes(text)?)
        .ok()
        .filter(|rate| *rate == 0 || *rate >= MIN_RATE)
        .ok_or_else(|| "must be 0, or at least 1kB".to_owned())
}
