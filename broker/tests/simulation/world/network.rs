//! Carries the bytes between machines, with delays. A cut link holds them back, as TCP does.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::net::UnixStream;
use std::rc::Rc;
use std::time::Duration;

use futures::future::BoxFuture;
use strandline_env::Shutdown;
use strandline_env::simulation::Incoming;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::unix::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot, watch};

use super::{chance, one_of, pause, system};

/// Congestion delays a packet by at most this time.
pub(crate) const MAX_DELAY_MS: u64 = 40_000;
const BACKLOG: usize = 1024;
/// TCP gives up bytes that it could not deliver for this long.
const RETRANSMISSION_TIME: Duration = Duration::from_mins(15);

/// One end of a connection.
#[derive(Debug, Clone)]
pub(super) struct Endpoint {
    pub(super) address: IpAddr,
    /// Its process has ended.
    pub(super) ended: Shutdown,
}

/// Stops the traffic between a machine and another one, or all others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Block {
    pub(crate) machine: IpAddr,
    pub(crate) other: Option<IpAddr>,
}

impl Block {
    fn separates(self, one: IpAddr, other: IpAddr) -> bool {
        let stops = |from, to| self.machine == from && self.other.is_none_or(|other| other == to);
        one != other && (stops(one, other) || stops(other, one))
    }
}

#[derive(Clone)]
struct Listening {
    server: Endpoint,
    backlog: mpsc::Sender<Incoming>,
}

impl Listening {
    fn is_open(&self) -> bool {
        !self.backlog.is_closed() && !self.server.ended.is_cancelled()
    }
}

struct Attempt {
    client: Endpoint,
    to: SocketAddr,
    reply: oneshot::Sender<UnixStream>,
}

pub(crate) struct Network {
    listeners: RefCell<BTreeMap<SocketAddr, Listening>>,
    blocks: watch::Sender<Vec<Block>>,
    attempts: mpsc::Sender<Attempt>,
    last_port: Cell<u16>,
    /// Some packets take seconds, or their connection is reset.
    pub(crate) is_congested: Cell<bool>,
}

impl Network {
    /// Also returns the network's work, which the clients' process must run.
    pub(crate) fn new() -> (Rc<Self>, impl Future<Output = ()>) {
        let (attempts, mut arrivals) = mpsc::channel(BACKLOG);
        let network = Rc::new(Self {
            listeners: RefCell::default(),
            blocks: watch::Sender::default(),
            attempts,
            last_port: Cell::new(0),
            is_congested: Cell::new(false),
        });
        let own = Rc::clone(&network);
        let work = async move {
            while let Some(attempt) = arrivals.recv().await {
                tokio::task::spawn_local(Rc::clone(&own).carry(attempt));
            }
        };
        (network, work)
    }

    pub(crate) fn block(&self, block: Block) {
        self.blocks.send_modify(|all| all.push(block));
    }

    pub(crate) fn unblock(&self, block: Block) {
        self.blocks.send_modify(|all| {
            all.remove(all.iter().position(|other| *other == block).unwrap());
        });
    }

    pub(super) fn listen(
        &self,
        server: Endpoint,
        port: u16,
    ) -> io::Result<mpsc::Receiver<Incoming>> {
        let address = SocketAddr::new(server.address, port);
        let mut listeners = self.listeners.borrow_mut();
        if listeners.get(&address).is_some_and(Listening::is_open) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        let (backlog, incoming) = mpsc::channel(BACKLOG);
        listeners.insert(address, Listening { server, backlog });
        Ok(incoming)
    }

    pub(super) fn connect(
        &self,
        client: Endpoint,
        to: SocketAddr,
    ) -> BoxFuture<'static, io::Result<UnixStream>> {
        let (reply, answer) = oneshot::channel();
        let attempt = Attempt { client, to, reply };
        self.attempts.try_send(attempt).unwrap();
        Box::pin(async { (answer.await).map_err(|_| io::ErrorKind::ConnectionRefused.into()) })
    }

    /// Waits for as long as a packet travels. Fails if that is too long.
    async fn travel(&self, from: IpAddr, to: IpAddr) -> io::Result<()> {
        pause(1..4).await;
        let sent = system::wall_time();
        if self.is_congested.get() && chance(3) {
            if chance(20) {
                return Err(io::ErrorKind::ConnectionReset.into());
            }
            pause(0..one_of(&[200, 3000, MAX_DELAY_MS])).await;
        }
        let is_open = |all: &Vec<Block>| !all.iter().any(|block| block.separates(from, to));
        self.blocks.subscribe().wait_for(is_open).await.unwrap();
        match system::wall_time() - sent < RETRANSMISSION_TIME {
            true => Ok(()),
            false => Err(io::ErrorKind::TimedOut.into()),
        }
    }

    /// Opens or refuses a connection, and carries its bytes until it ends.
    async fn carry(self: Rc<Self>, Attempt { client, to, reply }: Attempt) {
        let _ = self.travel(client.address, to.ip()).await;
        let listening = self.listeners.borrow().get(&to).cloned();
        let Some(Listening { server, backlog }) = listening.filter(Listening::is_open) else {
            return;
        };
        let (socket, mut near) = socket_pair();
        if reply.send(socket).is_err() {
            return;
        }
        let (socket, mut far) = socket_pair();
        self.last_port.update(|port| port.wrapping_add(1));
        let peer = SocketAddr::new(client.address, self.last_port.get());
        if backlog.try_send(Incoming { socket, peer }).is_err() {
            return;
        }
        let (requests, to_client) = near.split();
        let (responses, to_server) = far.split();
        let forth = self.pump(requests, to_server, client.address, server.address);
        let back = self.pump(responses, to_client, server.address, client.address);
        tokio::select! {
            _ = async { tokio::try_join!(forth, back) } => {}
            () = client.ended.cancelled() => {}
            () = server.ended.cancelled() => {}
        }
        // The other end learns of it only over the link.
        let _ = self.travel(client.address, server.address).await;
    }

    async fn pump(
        &self,
        mut input: ReadHalf<'_>,
        mut output: WriteHalf<'_>,
        from: IpAddr,
        to: IpAddr,
    ) -> io::Result<()> {
        let mut bytes = Vec::with_capacity(64 << 10);
        loop {
            bytes.clear();
            let count = input.read_buf(&mut bytes).await?;
            self.travel(from, to).await?;
            if count == 0 {
                return output.shutdown().await;
            }
            output.write_all(&bytes).await?;
        }
    }
}

/// Returns a process's socket, and the network's end of it.
fn socket_pair() -> (UnixStream, tokio::net::UnixStream) {
    let (socket, end) = UnixStream::pair().unwrap();
    socket.set_nonblocking(true).unwrap();
    end.set_nonblocking(true).unwrap();
    (socket, tokio::net::UnixStream::from_std(end).unwrap())
}
