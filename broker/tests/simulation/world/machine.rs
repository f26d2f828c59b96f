//! A machine with its disk and its address, and what a process sees of it.

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::net::UnixStream;
use std::rc::Rc;
use std::time::Duration;

use futures::future::BoxFuture;
use strandline_env::DiskSpace;
use strandline_env::simulation::{self, Incoming};
use strandline_env::{Shutdown, random};
use tokio::sync::mpsc;

use super::disk::Disk;
use super::network::{Endpoint, Network};
use super::{chance, draw, one_of};

pub(crate) struct Machine {
    pub(crate) name: &'static str,
    pub(crate) address: IpAddr,
    /// The clients' machine has none.
    disk: Option<Disk>,
    network: Rc<Network>,
    boots: Cell<u64>,
    /// Its threads wait for the disk or for a processor.
    pub(crate) is_slow: Cell<bool>,
    /// Its wall clock is ahead by this much.
    pub(crate) skew_ms: Cell<i64>,
}

impl Machine {
    pub(crate) fn new(
        name: &'static str,
        address: IpAddr,
        disk: Option<Disk>,
        network: &Rc<Network>,
    ) -> Rc<Self> {
        Rc::new(Self {
            name,
            address,
            disk,
            network: Rc::clone(network),
            boots: Cell::new(0),
            is_slow: Cell::new(false),
            skew_ms: Cell::new(0),
        })
    }

    pub(crate) fn is_node(&self) -> bool {
        self.disk.is_some()
    }

    pub(crate) fn disk(&self) -> &Disk {
        self.disk.as_ref().unwrap()
    }

    /// Its process must be dead.
    pub(crate) fn lose_power(&self) {
        self.boots.update(|boots| boots + 1);
        self.disk().lose_unflushed();
    }
}

/// A machine, as one process sees it.
pub(super) struct Attached {
    pub(super) machine: Rc<Machine>,
    process_id: u64,
    ended: Shutdown,
}

impl Attached {
    pub(super) fn to(machine: &Rc<Machine>) -> Self {
        Self {
            machine: Rc::clone(machine),
            process_id: random(),
            ended: Shutdown::new(),
        }
    }

    /// Does what the kernel does at the end of a process.
    pub(super) fn detach(&self) {
        self.ended.cancel();
        self.machine.disk().close_files();
    }

    fn endpoint(&self) -> Endpoint {
        Endpoint {
            address: self.machine.address,
            ended: self.ended.clone(),
        }
    }
}

impl simulation::Machine for Attached {
    fn process_id(&self) -> u64 {
        self.process_id
    }

    fn boot_id(&self) -> String {
        format!("{}-{}", self.machine.name, self.machine.boots.get())
    }

    fn listen(&self, address: SocketAddr) -> io::Result<mpsc::Receiver<Incoming>> {
        self.machine.network.listen(self.endpoint(), address.port())
    }

    fn connect(&self, to: SocketAddr) -> BoxFuture<'static, io::Result<UnixStream>> {
        self.machine.network.connect(self.endpoint(), to)
    }

    fn flush(&self, file: &File) -> io::Result<()> {
        self.machine.disk().flush(file)
    }

    fn flush_disk(&self) -> io::Result<()> {
        self.machine.disk().flush_all();
        Ok(())
    }

    fn disk_space(&self) -> DiskSpace {
        Disk::SPACE
    }

    fn thread_delay(&self) -> Duration {
        Duration::from_millis(match self.machine.is_slow.get() {
            true if chance(50) => draw(0..one_of(&[20, 200, 1500])),
            false if chance(3) => draw(0..20),
            _ => 0,
        })
    }
}
