//! The thread that saves the resume points of a directory. It is not the janitor, because a flush
//! can take seconds, in which the logs grow.

use std::ops::ControlFlow;
use std::sync::{Arc, Weak};

use strandline_env::Next;

use crate::dir::DirShared;
use crate::dir_log::{DirLog, PointRequest};
use crate::error::LogError;
use crate::resume::file::NewPoints;

/// A log gets a new point if that spares a start this many times the point's size. This limits the
/// share of the points in the written bytes.
pub(crate) const MIN_GAIN: u64 = 8;

/// Returns the step that runs the next round. The steps end when the directory stops.
pub(crate) fn step(dir: Arc<DirShared>) -> impl FnMut() -> Next {
    let mut has_lost_points = false;
    move || {
        let written = match dir.resume_schedule.begin_round() {
            ControlFlow::Continue(written) => written,
            ControlFlow::Break(next) => return next,
        };
        let mut logs: Vec<_> = written.iter().filter_map(Weak::upgrade).collect();
        if has_lost_points {
            logs.extend(dir.all_logs());
        }
        logs.sort_unstable_by_key(|log| log.number());
        logs.dedup_by_key(|log| log.number());
        match save(&dir, &logs, MIN_GAIN) {
            Ok(is_saved) => has_lost_points = !is_saved,
            Err(error) => dir.fail(error),
        }
        Next::Step
    }
}

/// Replaces the points of the last run with those of the loaded logs. Call it before a log can change.
pub(crate) fn begin_run(dir: &DirShared) -> Result<(), LogError> {
    save(dir, &dir.all_logs(), MIN_GAIN)?;
    let mut file = dir.resume_file.lock();
    if file.is_empty() {
        file.remove()?;
    }
    Ok(())
}

/// Saves the points of these logs in one write. Returns `false` if it had to remove all points instead,
/// and fails if it cannot do that either.
pub(crate) fn save(
    dir: &DirShared,
    logs: &[Arc<dyn DirLog>],
    min_gain: u64,
) -> Result<bool, LogError> {
    // A log first stops giving points, and then takes this lock to void its last one.
    let mut file = dir.resume_file.lock();
    let mut new = NewPoints::default();
    for log in logs {
        let request = PointRequest {
            dir: &dir.path,
            saved: file.position_of(log.partition()),
            min_gain,
        };
        if let Some(point) = log.resume_point(request) {
            new.add(log.partition(), &point);
        }
    }
    // On a full disk, the remaining space is reserved for operations that free space.
    let saved = dir.check_space().and_then(|()| file.save(new));
    // A failed directory has removed the file, and this round may have written it again.
    let Err(error) = saved.and_then(|()| dir.check_online()) else {
        return Ok(true);
    };
    tracing::debug!(%error, "cannot save resume points; a start after a kill would read all unflushed records");
    file.remove().map(|()| false)
}
