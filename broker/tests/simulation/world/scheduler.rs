//! Runs all processes on one thread. Each has its own runtime, and runs until that is idle. Time passes
//! only when all are idle.

use std::cell::{Cell, RefCell};
use std::os::fd::RawFd;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use strandline_bucket::testing::{self, FaultyStore};
use strandline_env::simulation;
use tokio::runtime::{Builder, LocalOptions, LocalRuntime};

use super::machine::{Attached, Machine};
use super::{one_of, system};

/// More turns than this without any time between them show an endless loop.
const MAX_TURNS_AT_ONCE: u32 = 1_000_000;

thread_local! {
    static PROCESSES: RefCell<Vec<&'static Process>> = const { RefCell::new(Vec::new()) };
    static RUNNING: Cell<&'static str> = const { Cell::new("") };
}

/// A program on a machine. It is never dropped, because a killed process runs no destructors.
pub(crate) struct Process {
    runtime: LocalRuntime,
    attached: Rc<Attached>,
    store: Arc<FaultyStore>,
    /// It is `None` before the first turn.
    epoll: Cell<Option<RawFd>>,
    /// The next timer, on the process's own clock.
    due: Cell<Option<Duration>>,
    /// The process gets no turns.
    pub(crate) is_frozen: Cell<bool>,
}

impl Process {
    pub(crate) fn start(
        machine: &Rc<Machine>,
        store: Arc<FaultyStore>,
        main: impl Future<Output = ()> + 'static,
    ) -> &'static Self {
        let mut builder = Builder::new_current_thread();
        // A runtime's timers count from its creation, on its own clock.
        let feels_leaps = system::set_feels_leaps(machine.is_node());
        let runtime = builder.enable_all().build_local(LocalOptions::default());
        system::set_feels_leaps(feels_leaps);
        let process = Box::leak(Box::new(Self {
            runtime: runtime.unwrap(),
            attached: Rc::new(Attached::to(machine)),
            store,
            epoll: Cell::new(None),
            due: Cell::new(Some(Duration::ZERO)),
            is_frozen: Cell::new(false),
        }));
        process.runtime.spawn_local(main);
        PROCESSES.with_borrow_mut(|all| all.push(process));
        process
    }

    /// Ends the process at once, and closes its files and connections.
    pub(crate) fn kill(&self) {
        PROCESSES.with_borrow_mut(|all| all.retain(|other| !std::ptr::eq(*other, self)));
        self.attached.detach();
    }

    fn leapt(&self) -> Duration {
        match self.attached.machine.is_node() {
            true => system::leapt(),
            false => Duration::ZERO,
        }
    }

    /// Returns the value of [`system::passed`] at the next timer.
    fn next_timer(&self) -> Option<Duration> {
        Some(self.due.get()?.saturating_sub(self.leapt()))
    }

    fn take_turn(&self) {
        RUNNING.set(self.attached.machine.name);
        system::set_feels_leaps(self.attached.machine.is_node());
        system::set_skew_ms(self.attached.machine.skew_ms.get());
        simulation::enter(Rc::clone(&self.attached) as _);
        testing::enter(Arc::clone(&self.store));
        let idle = self.runtime.block_on(system::idle());
        let now = system::passed() + self.leapt();
        self.epoll.set(Some(idle.epoll));
        self.due.set(idle.timeout.map(|timeout| now + timeout));
    }
}

/// Returns the name of the machine whose process runs.
pub(crate) fn running() -> &'static str {
    RUNNING.get()
}

/// Runs the processes until `is_done`. The seed chooses among those that have work.
pub(crate) fn run(is_done: impl Fn() -> bool) {
    let mut turns = 0;
    while !is_done() {
        let mut all = PROCESSES.with_borrow(Vec::clone);
        all.retain(|process| !process.is_frozen.get());
        let descriptors = all.iter().map(|process| process.epoll.get().unwrap_or(-1));
        let has_events = system::are_readable(descriptors);
        let is_due =
            |process: &Process| (process.next_timer()).is_some_and(|at| at <= system::passed());
        if !has_events.contains(&true) && !all.iter().any(|process| is_due(process)) {
            let next = all.iter().filter_map(|process| process.next_timer()).min();
            system::advance_to(next.unwrap());
            turns = 0;
        }
        let ready = (0..all.len()).filter(|at| has_events[*at] || is_due(all[*at]));
        one_of(&Vec::from_iter(ready.map(|at| all[at]))).take_turn();
        turns += 1;
        assert!(turns < MAX_TURNS_AT_ONCE, "no time passes");
    }
}
