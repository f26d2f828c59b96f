//! The waits of workers between their steps.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use crate::clock::Clock;
use crate::simulation;

/// What a worker does after a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// It takes another step at once.
    Step,
    /// It waits for its [`Wakeup`], at most until this time. The wait may also end earlier.
    Wait(Option<Instant>),
    /// It ends.
    End,
}

/// Ends the waits of workers. Clones share their workers.
#[derive(Debug, Clone, Default)]
pub struct Wakeup(Arc<Signal>);

#[derive(Debug, Default)]
struct Signal {
    state: Mutex<State>,
    threads: Condvar,
    tasks: Notify,
}

#[derive(Debug, Default)]
struct State {
    is_woken: bool,
    is_closed: bool,
}

impl State {
    fn ends_wait(&mut self) -> bool {
        std::mem::take(&mut self.is_woken) || self.is_closed
    }
}

impl Wakeup {
    /// Makes one worker begin another step. If none waits, the next wait ends at once.
    pub fn wake(&self) {
        self.0.state.lock().is_woken = true;
        match simulation::is_active() {
            true => self.0.tasks.notify_waiters(),
            false => drop(self.0.threads.notify_one()),
        }
    }

    /// Ends all current and later waits. The next step of each worker must end it.
    pub fn close(&self) {
        self.0.state.lock().is_closed = true;
        self.0.threads.notify_all();
        self.0.tasks.notify_waiters();
    }

    pub(super) fn wait(&self, clock: &Clock, until: Option<Instant>) {
        let mut state = self.0.state.lock();
        if state.ends_wait() {
            return;
        }
        match until {
            None => self.0.threads.wait(&mut state),
            Some(until) => drop(clock.wait_until(&self.0.threads, &mut state, until)),
        }
        state.is_woken = false;
    }

    /// Like [`Wakeup::wait`] without a time limit, for a worker of a simulation.
    pub(super) async fn woken(&self) {
        while !self.0.state.lock().ends_wait() {
            self.0.tasks.notified().await;
        }
    }
}
