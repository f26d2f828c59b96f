//! Lets a follower fetch its other partitions while a truncation or a deletion waits for the disk.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use strandline_env::Clock;

use crate::replication::followed::Key;

/// The follower waits this long for a step, and then checks it at this interval.
pub(super) const STEP_WAIT: Duration = Duration::from_millis(25);
/// Each step takes an I/O thread, and a hanging disk must not take all.
const MAX_STEPS_PER_DIR: usize = 4;

/// The wait for a job of the I/O pool.
type Step = BoxFuture<'static, Result<(), String>>;

/// The steps that the follower no longer waits for, and their log directories.
#[derive(Default)]
pub(super) struct DiskSteps(HashMap<Key, (PathBuf, Step)>);

impl DiskSteps {
    /// Returns the result of a quick step. Returns `None` if the step continues in the background,
    /// or was not started because its directory is busy.
    pub(super) async fn run(
        &mut self,
        key: Key,
        dir: &Path,
        mut step: Step,
        clock: &Clock,
    ) -> Option<Result<(), String>> {
        if self.0.values().filter(|running| running.0 == dir).count() >= MAX_STEPS_PER_DIR {
            return None;
        }
        let result = clock.timeout(STEP_WAIT, &mut step).await.ok();
        if result.is_none() {
            self.0.insert(key, (dir.to_owned(), step));
        }
        result
    }

    /// Returns `true` if the partition must not be fetched yet.
    pub(super) fn has(&self, key: &Key) -> bool {
        self.0.contains_key(key)
    }

    /// Forgets the steps that have ended, and returns their errors.
    pub(super) fn take_failures(&mut self) -> Vec<(Key, String)> {
        let mut failures = Vec::new();
        self.0.retain(|key, (_, step)| {
            let Some(result) = step.now_or_never() else {
                return true;
            };
            failures.extend(result.err().map(|error| (*key, error)));
            false
        });
        failures
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn stuck_steps_delay_only_their_own_directory() {
        let mut steps = DiskSteps::default();
        let clock = Clock::system();
        let key = |index: usize| (uuid::Uuid::nil(), index as i32);
        let bad = Path::new("bad");
        let good = Path::new("good");
        let mut ends = Vec::new();
        for index in 0..=MAX_STEPS_PER_DIR {
            let (end, ended) = oneshot::channel();
            let step = ended.map(Result::unwrap).boxed();
            assert_eq!(steps.run(key(index), bad, step, &clock).await, None);
            assert_eq!(steps.has(&key(index)), index < MAX_STEPS_PER_DIR);
            ends.push(end);
        }
        let quick = steps.run(key(9), good, ready(Ok(())).boxed(), &clock);
        assert_eq!(quick.await, Some(Ok(())));

        ends.remove(0).send(Err("EIO".to_owned())).unwrap();
        assert_eq!(steps.take_failures(), [(key(0), "EIO".to_owned())]);
        assert!(!steps.has(&key(0)) && steps.has(&key(1)));
    }
}
