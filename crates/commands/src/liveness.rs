//! Makes sure that a cluster no longer writes to the bucket. Rules: H-6.

use strandline_cut::{CutError, Liveness, LivenessCheck};

use crate::exit::print_error;

/// Waits until the cluster's last sign of life has expired. Returns `false` if it gives another one.
pub(crate) async fn has_stopped(liveness_check: &LivenessCheck) -> Result<bool, CutError> {
    let wait = liveness_check.remaining();
    if !wait.is_zero() {
        print_error(&format!(
            "waiting {} s to be sure that the cluster has stopped",
            wait.as_secs() + 1
        ));
    }
    Ok(liveness_check.decide().await? == Liveness::Stopped)
}
