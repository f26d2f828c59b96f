//! Makes sure that a cluster no longer writes to the bucket. Rules: H-6.

use strandline_recovery::{Life, Pulse, RecoveryError};

use crate::exit::print_error;

/// Waits until the cluster's last sign of life has expired. Returns `false` if it gives another one.
pub(crate) async fn has_stopped(pulse: &Pulse) -> Result<bool, RecoveryError> {
    let wait = pulse.remaining();
    if !wait.is_zero() {
        print_error(&format!(
            "waiting {} s to be sure that the cluster has stopped",
            wait.as_secs() + 1
        ));
    }
    Ok(pulse.decide().await? == Life::Stopped)
}
