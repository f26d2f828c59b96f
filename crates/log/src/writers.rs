//! The threads that write a directory's logs. The standby starts a writer whenever the queue needs
//! one. `write_queue/writer_pool.rs` decides when that is.

pub(crate) mod short_turn;

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use crate::dir::DirShared;
use crate::disk_operations::Operation;
use crate::pending_writes::WriteItem;
use crate::write_queue::Turn;

/// Pause after a thread could not be started.
const START_RETRY: Duration = Duration::from_millis(100);

thread_local! {
    /// The address of the directory that this thread writes, or 0.
    static WRITES: Cell<usize> = const { Cell::new(0) };
}

/// Runs the standby until the queue is stopped and all writers have ended.
pub(crate) fn run(dir: &Arc<DirShared>) {
    std::thread::scope(|scope| {
        let mut is_logged = false;
        while dir.queue.wait_for_vacancy() {
            let writer = std::thread::Builder::new().name("log-writer".into());
            let started = writer.spawn_scoped(scope, || write_logs(dir));
            if let Err(error) = started {
                if !std::mem::replace(&mut is_logged, true) {
                    tracing::error!(dir = %dir.path.display(), %error, "cannot start a writer thread: appends may wait; raise the limit of processes");
                }
                strandline_env::Clock::system().block_for(START_RETRY);
                dir.queue.cancel_writer();
            }
        }
    });
    dir.queue.wait_for_borrowed_turns();
}

/// Serves logs until the queue no longer needs this writer.
fn write_logs(dir: &Arc<DirShared>) {
    // Dropping a log between two turns may drop its directory too.
    WRITES.set(Arc::as_ptr(dir).addr());
    let mut items = Vec::new();
    let mut last = None;
    while let Some(turn) = dir.queue.next_turn(last.take()) {
        write_turn(dir, last.insert(turn), &mut items);
    }
}

/// Writes one turn on the calling thread. `items` is its reusable buffer.
pub(crate) fn write_turn(dir: &Arc<DirShared>, turn: &Turn, items: &mut Vec<WriteItem>) {
    let before = WRITES.replace(Arc::as_ptr(dir).addr());
    let _running = dir.operations.begin(Operation::Write);
    if dir.reserve.is_full() {
        dir.reserve.refresh();
    }
    turn.log.write_turn(items);
    WRITES.set(before);
}

/// Returns `true` if the calling thread is a writer of `dir`.
pub(crate) fn is_writer_of(dir: &Arc<DirShared>) -> bool {
    WRITES.get() == Arc::as_ptr(dir).addr()
}
