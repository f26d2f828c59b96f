//! Runs one history of the model, request by request.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use object_store::ObjectStore;
use parking_lot::Mutex;
use strandline_bucket::{Bucket, BucketOptions, RetryPolicies};
use strandline_env::Clock;
use strandline_tiering::{Leadership, RemoteTier, TieringError};

use super::actor::{Operation, Script};
use super::checker::Checker;
use super::schedule::Schedule;
use super::store::{ACTOR, GatedStore};
use crate::support::{Leader, id, lead, small, tier};

/// The partitions that the actors have opened.
type Opened = Arc<Mutex<Vec<Arc<Leader>>>>;

/// Prints the steps of a history if it fails.
struct Trace(Vec<String>);

impl Drop for Trace {
    #[expect(clippy::print_stderr, reason = "a failed test prints its history")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.0.join("\n"));
        }
    }
}

/// Opens a tier without grace periods and with a stopped clock. No invariant may depend on time.
fn open_tier(store: Arc<dyn ObjectStore>) -> RemoteTier {
    let mut retry = RetryPolicies::once();
    for policy in [&mut retry.write, &mut retry.conditional, &mut retry.delete] {
        policy.attempts = 2;
        policy.first_backoff = Duration::ZERO;
        policy.max_backoff = Duration::ZERO;
    }
    let options = BucketOptions {
        retry,
        clock: Clock::manual(0).0,
        ..BucketOptions::default()
    };
    let mut options = small(&Bucket::over_plain_store(store, options));
    options.manifest_grace = Duration::ZERO;
    options.keep_manifests = 0;
    options.cache_memory_bytes = 0;
    options.read_ahead_max_bytes = 0;
    options.seal_segments = 4;
    options.inline_segments = 2;
    tier(options)
}

async fn act(tier: RemoteTier, script: Script, opened: Opened) {
    let leadership = Leadership::default();
    leadership.begin(script.epoch);
    let Ok(partition) = tier.open_partition(id(0), leadership.clone()).await else {
        return;
    };
    let leader = Arc::new(Leader {
        partition,
        leadership,
    });
    opened.lock().push(Arc::clone(&leader));
    for operation in script.operations {
        if let Err(error) = operation.run(&leader, script.now_ms).await {
            assert!(!error.is_corruption(), "{operation:?}: {error}");
        }
    }
}

/// Checks that the newest leader can upload once the store works, whatever has failed before.
async fn check_uploads_continue(leader: &Leader, store: &GatedStore, checker: &mut Checker) {
    store.is_open.store(true, Ordering::Relaxed);
    let mut result = Ok(());
    // One attempt may find a stale manifest, and one may discard an object of an earlier upload.
    for _ in 0..3 {
        result = Operation::Upload.run(leader, 0).await;
        checker.check_bucket().await;
        if matches!(result, Ok(()) | Err(TieringError::Deleted)) {
            return;
        }
    }
    panic!("uploads do not continue: {result:?}");
}

/// Runs the scripts on a partition that starts with `segments` segments. Returns the length of the
/// chain.
#[tokio::main(flavor = "current_thread", start_paused = true)]
pub(super) async fn run(
    scripts: &[Script],
    segments: usize,
    schedule: &mut dyn Schedule,
    name: &str,
) -> u64 {
    let mut trace = Trace(vec![format!("{name}: {scripts:?}")]);
    let store = GatedStore::default();
    let opened = Opened::default();
    let direct = open_tier(Arc::clone(&store.objects) as _);
    let mut checker = Checker::new(
        lead(&direct, id(0), i32::MAX).await,
        Arc::clone(direct.bucket()),
    );
    let first = lead(&direct, id(0), 0).await;
    for _ in 0..segments {
        Operation::Upload.run(&first, 0).await.unwrap();
        checker.check_bucket().await;
    }
    let mut brokers = HashMap::new();
    let mut tasks = tokio::task::JoinSet::new();
    for (actor, script) in scripts.iter().enumerate() {
        if script.operations.contains(&Operation::Clear) {
            checker.clearing_epochs.push(script.epoch);
        }
        let tier = brokers
            .entry(script.epoch)
            .or_insert_with(|| open_tier(Arc::new(store.clone())));
        tasks.spawn(ACTOR.scope(
            actor,
            act(tier.clone(), script.clone(), Arc::clone(&opened)),
        ));
    }
    let mut current = 0;
    let mut has_written = false;
    loop {
        // Tokio advances its paused clock only when all tasks are waiting.
        tokio::time::sleep(Duration::from_millis(1)).await;
        while let Some(finished) = tasks.try_join_next() {
            finished.unwrap();
        }
        if has_written {
            checker.check_bucket().await;
        }
        for partition in &*opened.lock() {
            checker.check_view(partition.view().manifest());
        }
        let mut waiting = store.waiting.lock();
        if waiting.is_empty() {
            break;
        }
        waiting.sort_by_key(|request| (request.actor != current, request.actor));
        let (index, outcome) = schedule.choose(waiting.len());
        let request = waiting.remove(index);
        current = request.actor;
        has_written = ["PUT", "DELETE"]
            .iter()
            .any(|method| request.description.starts_with(method));
        trace.0.push(format!(
            "actor {current}: {}: {outcome:?}",
            request.description
        ));
        assert!(trace.0.len() < 1000, "the history does not end");
        // The actor may have cancelled the request.
        let _ = request.outcome.send(outcome);
    }
    // The remaining actors have crashed.
    tasks.shutdown().await;
    let newest = opened
        .lock()
        .iter()
        .max_by_key(|l| l.leadership.epoch())
        .cloned();
    if let Some(leader) = newest {
        check_uploads_continue(&leader, &store, &mut checker).await;
    }
    checker.check_cleanup().await;
    checker.newest().number
}
