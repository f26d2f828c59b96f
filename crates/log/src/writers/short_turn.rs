//! A small write that the event loop does itself, instead of waking a writer (L-27).
//!
//! The log counts as scheduled from the append on, as if it were in the write queue. The job therefore
//! either writes it or puts it there.

use std::sync::Arc;

use strandline_env::{EventLoop, ShortJob};

use crate::dir::DirShared;
use crate::dir_log::DirLog;
use crate::pending_writes::PendingWrites;
use crate::writers;

/// Has the pending items of a log written that was idle.
pub(crate) fn schedule(dir: &Arc<DirShared>, log: Arc<dyn DirLog>, pending: &PendingWrites) {
    if EventLoop::is_current() && pending.is_short_turn() && !log.is_slow() {
        let dir = Arc::clone(dir);
        EventLoop::defer(Box::new(ShortTurn { dir, log }));
    } else {
        dir.queue.push(log);
    }
}

struct ShortTurn {
    dir: Arc<DirShared>,
    log: Arc<dyn DirLog>,
}

impl ShortJob for ShortTurn {
    fn run(self: Box<Self>) {
        let Self { dir, log } = *self;
        // The log may have got more work since the append.
        if dir.reserve.is_full() || !log.has_short_turn() {
            return dir.queue.push(log);
        }
        if let Some(turn) = dir.queue.borrow_turn(log) {
            writers::write_turn(&dir, &turn, &mut Vec::new());
            dir.queue.return_turn(turn);
        }
    }

    fn hand_over(self: Box<Self>) {
        self.dir.queue.push(self.log);
    }
}
