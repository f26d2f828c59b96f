//! The signals that stop a node or a command.

use tokio::signal::unix::{SignalKind, signal};

/// Returns a future that completes on SIGTERM or SIGINT. The handlers are installed immediately, so
/// no signal is missed.
pub fn stop_signal() -> impl Future<Output = ()> {
    let terminate = signal(SignalKind::terminate());
    let interrupt = signal(SignalKind::interrupt());
    async move {
        match (terminate, interrupt) {
            (Ok(mut terminate), Ok(mut interrupt)) => {
                tokio::select! {
                    _ = terminate.recv() => {}
                    _ = interrupt.recv() => {}
                }
            }
            _ => {
                tracing::warn!(
                    "cannot install the signal handlers: this process cannot shut down cleanly"
                );
                std::future::pending::<()>().await;
            }
        }
    }
}

/// Like [`stop_signal`], and also completes on SIGHUP, unless the process ignores that, as under `nohup`.
pub fn stop_or_hangup_signal() -> impl Future<Output = ()> {
    let stop = stop_signal();
    // A handler would end the ignoring, and only unsafe code could ask for it in another way.
    let status = std::fs::read_to_string("/proc/self/status");
    let is_wanted = status.is_ok_and(|status| !ignores_hangup(&status));
    let hangup = is_wanted.then(|| signal(SignalKind::hangup()));
    async move {
        let Some(Ok(mut hangup)) = hangup else {
            return stop.await;
        };
        tokio::select! {
            () = stop => {}
            _ = hangup.recv() => {}
        }
    }
}

/// SIGHUP is the lowest bit of the mask.
fn ignores_hangup(status: &str) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lowest_bit_of_the_ignored_signals_is_the_hangup() {
        assert!(ignores_hangup(
            "SigBlk:\t0000000000000000\nSigIgn:\t0000000000001001\n"
        ));
        assert!(!ignores_hangup(
            "SigBlk:\t0000000000000001\nSigIgn:\t0000000000001006\n"
        ));
    }
}
