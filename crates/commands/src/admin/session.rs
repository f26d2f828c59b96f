//! Shows a command's progress, and formats its result.

use std::io::Write;
use std::time::Duration;

use serde::Serialize;
use strandline_client::Error;
use strandline_config::units::spell_duration;
use strandline_env::Clock;
use strandline_text::printable;

use crate::admin::error::AdminError;
use crate::admin::options::{ConnectOptions, WaitOptions};
use crate::admin::status::Status;
use crate::admin::user_text::note;
use crate::exit::Output;

/// Minimum pause between two queries.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum interval between progress lines, unless the reasons for waiting change.
const LINE_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the status. With `wait`, it first shows the progress until the work or the timeout ends.
pub(super) async fn watch<S: Status>(
    query: impl AsyncFn() -> Result<S, Error>,
    wait: Option<&WaitOptions>,
) -> Result<S, AdminError> {
    if let Some(seconds) = wait.and_then(|wait| wait.timeout) {
        note_duration("--timeout", Duration::from_secs(seconds.into()));
    }
    let clock = Clock::system();
    let started = clock.instant();
    let mut shown = None;
    loop {
        let asked = clock.instant();
        let status = query().await?;
        let Some(wait) = wait.filter(|_| status.is_working()) else {
            return Ok(status);
        };
        let timeout = wait
            .timeout
            .map(|seconds| Duration::from_secs(seconds.into()));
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

/// Says how the command has read a flag.
pub(super) fn note_duration(flag: &str, duration: Duration) {
    let ms = duration.as_millis().try_into().unwrap_or(i64::MAX);
    note(&format!("{flag} is {}", spell_duration(ms)));
}

pub(super) fn show(line: &str) {
    // A failure to print must not stop the command.
    let _ = writeln!(std::io::stderr(), "{line}");
}

pub(super) fn output(
    options: &ConnectOptions,
    status: &impl Serialize,
    text: String,
    has_problems: bool,
) -> Result<Output, AdminError> {
    let text = match options.json {
        true => printable::json(serde_json::to_string_pretty(status)?),
        false => text,
    };
    Ok(Output { text, has_problems })
}
