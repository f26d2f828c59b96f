//! The health checks `/readyz` and `/may-stop`; see `docs/operations/health.md`.

use std::time::Duration;

use axum::http::StatusCode;
use strandline_env::Clock;
use tokio::sync::Mutex;

use crate::health::{Findings, Health, Node, Phase};

/// The pause between two checks while a request waits.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
const MAX_WAIT_SECONDS: u64 = 3600;

type Response = (StatusCode, String);

/// `with_names` says whether the client may see topic names.
pub(super) fn readyz(health: &Health, node: Option<&Node>, with_names: bool) -> Response {
    let broker = node.and_then(|node| node.broker.as_ref());
    let text = match health.phase() {
        Phase::Starting(step) => format!("starting\n{step}\n"),
        Phase::Stopping => "stopping\n".to_owned(),
        _ if broker.is_some_and(|broker| broker.log_dirs.is_offline()) => {
            "every log directory is offline\n".to_owned()
        }
        Phase::CatchingUp(missing) => format!("catching up\n{}", missing.lines(with_names)),
        Phase::Ready => return (StatusCode::OK, "ready\n".to_owned()),
    };
    (StatusCode::SERVICE_UNAVAILABLE, text)
}

/// Serves `/may-stop`.
#[derive(Debug)]
pub(super) struct StopChecks {
    health: Health,
    clock: Clock,
    /// The path needs no login, so run one check at a time to protect the controller.
    running: Mutex<()>,
}

impl StopChecks {
    pub(super) fn new(health: &Health, clock: &Clock) -> Self {
        Self {
            health: health.clone(),
            clock: clock.clone(),
            running: Mutex::default(),
        }
    }

    /// Responds as soon as the node may stop, or with the reasons after `wait` seconds.
    pub(super) async fn respond<'n>(
        &self,
        node: impl Fn() -> Option<&'n Node>,
        wait: Option<&str>,
        with_names: bool,
    ) -> Response {
        let Ok(wait @ ..=MAX_WAIT_SECONDS) = wait.map_or(Ok(0), str::parse) else {
            let text = format!("wait must be a number of seconds up to {MAX_WAIT_SECONDS}\n");
            return (StatusCode::BAD_REQUEST, text);
        };
        let deadline = self.clock.after(Duration::from_secs(wait));
        loop {
            let reasons = self.check(node()).await;
            if reasons.is_empty() {
                return (StatusCode::OK, "yes\n".to_owned());
            }
            if self.clock.instant() >= deadline {
                let text = format!("no\n{}", reasons.lines(with_names));
                return (StatusCode::SERVICE_UNAVAILABLE, text);
            }
            self.clock.sleep(CHECK_INTERVAL).await;
        }
    }

    async fn check(&self, node: Option<&Node>) -> Findings {
        let _running = self.running.lock().await;
        let mut reasons = Findings::default();
        match (self.health.phase(), node) {
            (Phase::Stopping, _) => {}
            (_, Some(node)) => return node.reasons_to_stay(&self.clock).await,
            (_, None) => reasons.add("the node is starting, and cannot check the cluster yet"),
        }
        reasons
    }
}
