//! The workers of a simulation. Each is a task. Code that blocks keeps those tasks from running, so it
//! takes their steps itself.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Instant;

use futures::future::OptionFuture;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::wakeup::{Next, Wakeup};
use crate::blocking::change_thread;
use crate::clock::Clock;
use crate::simulation;
use crate::tasks::spawn;

/// After this many rounds in which no worker did anything, a blocking wait cannot end.
const MAX_IDLE_ROUNDS: u32 = 1000;

type Step = Box<dyn FnMut() -> Next + Send>;

thread_local! {
    static WORKERS: RefCell<Vec<Weak<Steps>>> = const { RefCell::new(Vec::new()) };
    static IDLE_ROUNDS: Cell<u32> = const { Cell::new(0) };
}

pub(super) struct Steps {
    process_id: Option<u64>,
    /// It is locked during a step, and `None` after the last one.
    step: Mutex<Option<Step>>,
    /// Tells the task that its wait is outdated.
    was_stepped: Notify,
}

impl Steps {
    pub(super) fn start(name: &'static str, clock: Clock, wakeup: Wakeup, step: Step) -> Arc<Self> {
        let steps = Arc::new(Self {
            process_id: process_id(),
            step: Mutex::new(Some(step)),
            was_stepped: Notify::new(),
        });
        WORKERS.with_borrow_mut(|all| {
            all.retain(|worker| worker.strong_count() > 0);
            all.push(Arc::downgrade(&steps));
        });
        spawn(name, Arc::clone(&steps).run(clock, wakeup));
        steps
    }

    async fn run(self: Arc<Self>, clock: Clock, wakeup: Wakeup) {
        loop {
            IDLE_ROUNDS.set(0);
            match self.step() {
                Some(Next::Step) => tokio::task::yield_now().await,
                Some(Next::Wait(until)) => {
                    self.wait(&clock, &wakeup, until).await;
                    change_thread().await;
                }
                Some(Next::End) | None => return,
            }
        }
    }

    async fn wait(&self, clock: &Clock, wakeup: &Wakeup, until: Option<Instant>) {
        let timer = OptionFuture::from(until.map(|at| clock.sleep_until(at)));
        tokio::select! {
            biased;
            () = wakeup.woken() => {}
            () = self.was_stepped.notified() => {}
            Some(()) = timer => {}
        }
    }

    /// Returns `None` if the worker has ended, or if the caller is within its step.
    fn step(&self) -> Option<Next> {
        let mut step = self.step.try_lock()?;
        let next = step.as_mut()?();
        if next == Next::End {
            *step = None;
        }
        Some(next)
    }

    pub(super) fn has_ended(&self) -> bool {
        self.step.try_lock().is_some_and(|step| step.is_none())
    }

    pub(super) fn join(&self) {
        while !self.step.is_locked() && !self.has_ended() {
            step_others();
        }
    }
}

fn process_id() -> Option<u64> {
    simulation::ask(|machine| machine.process_id())
}

/// Takes one step of each worker of this process that is not within a step.
pub(super) fn step_others() {
    let workers: Vec<_> = WORKERS.with_borrow(|all| all.iter().filter_map(Weak::upgrade).collect());
    let mut idle_rounds = IDLE_ROUNDS.get() + 1;
    let own = process_id();
    for worker in workers.iter().filter(|worker| worker.process_id == own) {
        if matches!(worker.step(), Some(Next::Step | Next::End)) {
            idle_rounds = 0;
        }
        worker.was_stepped.notify_one();
    }
    assert!(
        idle_rounds < MAX_IDLE_ROUNDS,
        "the simulation's thread blocks for something that no worker does"
    );
    IDLE_ROUNDS.set(idle_rounds);
}

impl fmt::Debug for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Steps").finish_non_exhaustive()
    }
}
