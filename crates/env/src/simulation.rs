//! Lets a simulation run several processes on one thread, so that a seed decides the order of their work.
//!
//! Each process needs a single-threaded runtime. In it, pools, workers, background runtimes and blocking
//! work start no threads, and become tasks of that runtime. Its connections and flushes go to its [`Machine`].

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::rc::Rc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::mpsc;

use crate::disk_space::DiskSpace;

thread_local! {
    static IS_ACTIVE: Cell<bool> = const { Cell::new(false) };
    static MACHINE: RefCell<Option<Rc<dyn Machine>>> = const { RefCell::new(None) };
}

/// A simulated machine, as one of its processes sees it.
///
/// Its files are real ones, and a connection is a Unix socket whose other end the simulation holds. Reads
/// and writes therefore run the same code as in production, without asking the machine.
pub trait Machine {
    /// Returns a number that no other process of the simulation has.
    fn process_id(&self) -> u64;

    /// Returns a text that changes when the machine loses its power.
    fn boot_id(&self) -> String;

    /// Returns the connections that arrive at `address`, until the receiver is dropped.
    fn listen(&self, address: SocketAddr) -> io::Result<mpsc::Receiver<Incoming>>;

    /// Opens a connection. The socket does not block.
    fn connect(&self, to: SocketAddr) -> BoxFuture<'static, io::Result<UnixStream>>;

    /// Makes the content of a file, or the entries of a directory, survive a power cut.
    fn flush(&self, file: &File) -> io::Result<()>;

    /// Makes everything on the disk survive a power cut.
    fn flush_disk(&self) -> io::Result<()>;

    /// Returns the space on the machine's disk.
    fn disk_space(&self) -> DiskSpace;

    /// Returns how long the next piece of work waits for its thread.
    fn thread_delay(&self) -> Duration;
}

/// A connection that waits to be accepted.
#[derive(Debug)]
pub struct Incoming {
    /// It does not block.
    pub socket: UnixStream,
    /// The address of the other end.
    pub peer: SocketAddr,
}

/// Makes the calling thread run a process of this machine, until the next call.
pub fn enter(machine: Rc<dyn Machine>) {
    IS_ACTIVE.set(true);
    MACHINE.set(Some(machine));
}

#[cfg(test)]
pub(crate) fn enter_without_machine() {
    IS_ACTIVE.set(true);
}

#[inline]
pub(crate) fn is_active() -> bool {
    IS_ACTIVE.get()
}

/// Asks the simulated machine. Returns `None` outside a simulation.
pub(crate) fn ask<T>(question: impl FnOnce(&dyn Machine) -> T) -> Option<T> {
    let machine = is_active().then(|| MACHINE.with_borrow(Option::clone))??;
    Some(question(&*machine))
}
