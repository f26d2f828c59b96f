//! The log of all processes, and the short history that a failure prints.

use std::cell::RefCell;
use std::fmt;
use std::fs::File;
use std::sync::Arc;

use tracing::Level;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::prelude::*;

use crate::oracle::complaints::Complaints;
use crate::world::{DAY, scheduler, system};

/// The exit code of a history that has failed.
const FAILED: i32 = 1;

thread_local! {
    static HISTORY: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

fn moment() -> String {
    let days = system::leapt().div_duration_f64(DAY);
    format!("{:8.3} s, day {days:4.1}", system::passed().as_secs_f64())
}

/// Adds an event to the history.
pub(crate) fn note(event: impl fmt::Display) {
    tracing::info!("* {event}");
    HISTORY.with_borrow_mut(|history| history.push(format!("{}  {event}", moment())));
}

/// Logs to this file. Any panic then ends the program with the history, also one that a node would survive.
pub(crate) fn begin(file: File, level: Level) {
    let prefix: fn(&mut Writer<'_>) -> fmt::Result =
        |line| write!(line, "{} {}", moment(), scheduler::running());
    let lines = tracing_subscriber::fmt::layer()
        .with_timer(prefix)
        .with_ansi(false);
    let wanted = Targets::new()
        .with_default(level)
        .with_target("openraft", LevelFilter::OFF);
    let log = tracing_subscriber::registry().with(wanted);
    log.with(lines.with_writer(Arc::new(file)))
        .with(Complaints)
        .init();
    std::panic::set_hook(Box::new(|panic| {
        HISTORY.with_borrow(|history| eprintln!("{}", history.join("\n")));
        eprintln!("{}  {} {panic}", moment(), scheduler::running());
        std::process::exit(FAILED);
    }));
}
