//! The threads that write a directory's logs. The standby starts a writer whenever the queue needs
//! one. `write_queue/writer_pool.rs` decides when that is.

pub(crate) mod short_turn;

use std::cell::Cell;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use strandline_env::{Clock, Next, Worker};

use crate::dir::DirShared;
use crate::disk_operations::Operation;
use crate::pending_writes::WriteItem;
use crate::write_queue::{Turn, WriterState};

/// Pause after a thread could not be started.
const START_RETRY: Duration = Duration::from_millis(100);

thread_local! {
    /// The address of the directory that this thread writes, or 0.
    static WRITES: Cell<usize> = const { Cell::new(0) };
}

/// Starts the writers of a directory. It ends once the queue is stopped and all turns have ended.
pub(crate) struct Standby {
    dir: Arc<DirShared>,
    writers: Vec<Worker>,
    is_watching: bool,
    has_logged_failure: bool,
}

impl Standby {
    pub(crate) fn new(dir: Arc<DirShared>) -> Self {
        Self {
            dir,
            writers: Vec::new(),
            is_watching: false,
            has_logged_failure: false,
        }
    }

    pub(crate) fn step(&mut self) -> Next {
        let was_watching = std::mem::take(&mut self.is_watching);
        match self.dir.queue.check_turns(was_watching) {
            ControlFlow::Continue(()) => {
                self.start_writer();
                Next::Step
            }
            ControlFlow::Break(Next::End) => {
                self.writers.drain(..).for_each(Worker::join);
                match self.dir.queue.has_borrowed_turns() {
                    true => Next::Wait(None),
                    false => Next::End,
                }
            }
            ControlFlow::Break(next) => {
                self.is_watching = next != Next::Wait(None);
                next
            }
        }
    }

    fn start_writer(&mut self) {
        let dir = &self.dir;
        let ended = self.writers.extract_if(.., |writer| writer.has_ended());
        ended.for_each(Worker::join);
        let step = writer_step(Arc::clone(dir));
        match Worker::start(
            "log-writer",
            dir.clock.clone(),
            dir.queue.ready.clone(),
            step,
        ) {
            Ok(writer) => self.writers.push(writer),
            Err(error) => {
                if !std::mem::replace(&mut self.has_logged_failure, true) {
                    tracing::error!(dir = %dir.path.display(), %error, "cannot start a writer thread: appends may wait; raise the limit of processes");
                }
                Clock::system().block_for(START_RETRY);
                dir.queue.cancel_writer();
            }
        }
    }
}

/// Returns the step that writes the next turn. The steps end when the queue no longer needs this writer.
fn writer_step(dir: Arc<DirShared>) -> impl FnMut() -> Next {
    let mut items = Vec::new();
    let mut state = WriterState::Starting;
    move || {
        // Dropping a log between two turns may drop its directory too.
        let before = WRITES.replace(Arc::as_ptr(&dir).addr());
        let last = std::mem::replace(&mut state, WriterState::Idle);
        let next = match dir.queue.next_turn(last) {
            ControlFlow::Continue(turn) => {
                write_turn(&dir, &turn, &mut items);
                state = WriterState::Writing(turn);
                Next::Step
            }
            ControlFlow::Break(next) => next,
        };
        WRITES.set(before);
        next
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
