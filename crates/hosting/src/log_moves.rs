//! Moves logs between the log directories of this broker, one at a time (AlterReplicaLogDirs).
//!
//! **Crash safety**: requests are kept in memory only. After a restart, each log is complete in one
//! directory, and the operator repeats the request.

use std::sync::Arc;

use strandline_env::Shutdown;
use strandline_log::{LogError, LogMove};
use strandline_types::Allowance;

use crate::disks::requested_moves::RequestedMove;
use crate::host::Host;
use crate::replication::throttles::{Throttles, copy_rate};

/// The most that one step copies. The last step delays the log's writes, so it must be short.
const STEP_BYTES: i64 = 4 << 20;

#[derive(Debug, thiserror::Error)]
enum MoveError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("the log would take the target's disk above strandline.disk.watermark.percent")]
    Watermark,
}

/// Starts the task that moves the logs until shutdown.
pub fn start(host: &Host, shutdown: &Shutdown) {
    host.tasks
        .spawn_until("move logs", shutdown, run(host.clone()));
}

async fn run(host: Host) {
    let moves = host.log_dirs.moves();
    let mut quota = Allowance::default();
    loop {
        let next = moves.next().await;
        let partition = next.log.partition();
        let from = next.log.log_dir();
        let from = from.display();
        let to = next.target.path().display();
        if !next.log.is_in(next.target.path()) {
            tracing::info!(%partition, %from, %to, "moving a log to another log directory");
            match move_log(&host, &next, &mut quota).await {
                Ok(true) => tracing::info!(%partition, %to, "the log has moved"),
                Ok(false) | Err(MoveError::Log(LogError::Deleted(_))) => {
                    tracing::info!(%partition, "the move of the log was cancelled");
                }
                Err(error) => {
                    tracing::error!(%partition, %from, %to, %error, once = tracing::field::Empty, "cannot move the log: it stays in its directory until you repeat the request");
                }
            }
        }
        moves.remove(&next);
    }
}

/// Returns `false` if the request was replaced or the broker is stopping.
async fn move_log(
    host: &Host,
    request: &RequestedMove,
    quota: &mut Allowance,
) -> Result<bool, MoveError> {
    let log = Arc::clone(&request.log);
    let target = Arc::clone(&request.target);
    let Ok(started) = host.io.run(move || LogMove::start(log, target)).await else {
        return Ok(false);
    };
    let mut running = started?;
    let mut progress = request.progress;
    while host.log_dirs.moves().report(request, progress) {
        if progress.is_caught_up {
            let finished = host.io.run(move || running.finish()).await;
            return Ok(finished.map_or(Ok(false), |finished| finished.map(|()| true))?);
        }
        let config = host.config.get();
        // Above its watermark, the target would refuse writes or drop the records of other topics.
        let missing = request
            .log
            .segments()
            .size_in_bytes()
            .saturating_sub(progress.log_bytes);
        if !request
            .target
            .has_room_for(missing, config.strandline.disk_watermark_percent)
        {
            return Err(MoveError::Watermark);
        }
        let rate = config
            .settings
            .replica_alter_log_dirs_io_max_bytes_per_second;
        if quota.pace(0, copy_rate(rate), host.clock.monotonic_ms()) > 0 {
            host.clock.sleep(Throttles::RETRY).await;
            continue;
        }
        let max_bytes = rate.clamp(1, STEP_BYTES).unsigned_abs();
        let step = move || (running.step(max_bytes), running);
        let Ok((stepped, returned)) = host.io.run(step).await else {
            break;
        };
        running = returned;
        progress = stepped?;
        quota.pace(
            progress.step_bytes,
            copy_rate(rate),
            host.clock.monotonic_ms(),
        );
        if progress.step_bytes == 0 && !progress.is_caught_up {
            host.clock.sleep(Throttles::RETRY).await;
        }
    }
    Ok(false)
}
