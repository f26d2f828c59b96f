//! The commands `strandline drain`, `undrain` and `balance`, which talk to a running cluster.
//!
//! A command stores a request in the cluster and then only watches, so interrupting it is safe.

mod client;
mod options;
mod status;
mod text;

use std::io::Write;
use std::time::Duration;

use serde::Serialize;
use strandline_balancer::messages::{Command, Query};
use strandline_env::Clock;
use strandline_types::BrokerId;

use crate::admin::client::Client;
use crate::admin::options::{ConnectOptions, WaitOptions};
use crate::admin::status::{BalanceStatus, DrainStatus, Status};
use crate::exit::Output;

pub(crate) use client::AdminError;
pub(crate) use options::{BalanceOptions, DrainOptions, UndrainOptions};

/// Minimum pause between two queries.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum interval between progress lines, unless the reasons for waiting change.
const LINE_INTERVAL: Duration = Duration::from_secs(2);

/// Drains a broker, or only checks whether it is empty.
pub(crate) fn drain(options: &DrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_client(&options.connect, async |client| {
        if !options.check {
            client.command(Command::Drain(id)).await?;
        }
        let query = async || Ok(DrainStatus::of(id, &client.query(Query::Drain).await?.plan));
        let must_wait = !options.check && !options.wait.no_wait;
        let status = watch(query, must_wait.then_some(&options.wait)).await?;
        let has_problems = !status.stays_empty() && !options.wait.no_wait;
        output(&options.connect, &status, status.line(), has_problems)
    })
}

/// Ends the drain of a broker.
pub(crate) fn undrain(options: &UndrainOptions) -> Result<Output, AdminError> {
    let id = BrokerId(options.broker);
    with_client(&options.connect, async |client| {
        client.command(Command::Undrain(id)).await?;
        let status = DrainStatus::of(id, &client.query(Query::Drain).await?.plan);
        let text =
            format!("broker {id} is not draining; 'strandline balance' moves replicas to it");
        output(&options.connect, &status, text, false)
    })
}

/// Balances the cluster, shows the plan, or withdraws the request.
pub(crate) fn balance(options: &BalanceOptions) -> Result<Output, AdminError> {
    with_client(&options.connect, async |client| {
        match (options.plan, options.cancel) {
            (true, _) => {}
            (false, true) => client.command(Command::CancelBalance).await?,
            (false, false) => client.command(Command::Balance).await?,
        }
        let query = async || client.query(Query::Balance).await.map(BalanceStatus::of);
        let must_wait = !options.plan && !options.cancel && !options.wait.no_wait;
        let status = watch(query, must_wait.then_some(&options.wait)).await?;
        let has_problems = must_wait && status.is_working();
        output(
            &options.connect,
            &status,
            text::plan(&status.report),
            has_problems,
        )
    })
}

fn with_client(
    options: &ConnectOptions,
    command: impl AsyncFnOnce(&Client) -> Result<Output, AdminError>,
) -> Result<Output, AdminError> {
    let client = Client::new(options)?;
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build()?.block_on(command(&client))
}

/// Returns the status. With `wait`, it first shows the progress until the work or the timeout ends.
async fn watch<S: Status>(
    query: impl AsyncFn() -> Result<S, AdminError>,
    wait: Option<&WaitOptions>,
) -> Result<S, AdminError> {
    let clock = Clock::system();
    let (started, mut shown) = (clock.instant(), None);
    loop {
        let asked = clock.instant();
        let status = query().await?;
        let Some(wait) = wait.filter(|_| status.is_working()) else {
            return Ok(status);
        };
        let timeout = wait.timeout.map(|it| Duration::from_secs(it.into()));
        if timeout.is_some_and(|timeout| clock.since(started) >= timeout) {
            show("the timeout has passed; the cluster continues");
            return Ok(status);
        }
        let is_due = |(at, waiting): &(_, Vec<String>)| {
            clock.since(*at) >= LINE_INTERVAL || waiting != status.waiting()
        };
        if shown.as_ref().is_none_or(is_due) {
            show(&status.line());
            shown = Some((clock.instant(), status.waiting().to_vec()));
        }
        // Planning a large cluster takes a while, and must not keep the broker busy.
        clock.sleep(POLL_INTERVAL.max(clock.since(asked))).await;
    }
}

fn show(line: &str) {
    // A failure to print must not stop the command.
    let _ = writeln!(std::io::stderr(), "{line}");
}

fn output(
    options: &ConnectOptions,
    status: &impl Serialize,
    text: String,
    has_problems: bool,
) -> Result<Output, AdminError> {
    let text = match options.json {
        true => serde_json::to_string_pretty(status)?,
        false => text,
    };
    Ok(Output { text, has_problems })
}
