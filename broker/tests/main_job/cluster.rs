//! Three broker processes on loopback, with a directory as their bucket.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use bytes::Bytes;
use strandline_wire::{Decodable, HeaderVersion, Request, encode_request};
use tempfile::TempDir;

pub(crate) const NODES: [i32; 3] = [1, 2, 3];
/// Time limit for any wait.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

struct Ports {
    clients: u16,
    controller: u16,
}

/// The processes are killed on drop. A failed test prints their logs.
pub(crate) struct Cluster {
    dir: TempDir,
    ports: BTreeMap<i32, Ports>,
    running: BTreeMap<i32, Child>,
}

impl Cluster {
    pub(crate) fn start() -> Self {
        // Below the ephemeral range, no outgoing connection can take a port before its broker does.
        let first = 2_000 + (std::process::id() % 1_000) as u16 * 6;
        let mut free =
            (first..12_000).filter(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
        let ports = NODES.map(|node| {
            let clients = free.next().unwrap();
            let controller = free.next().unwrap();
            (
                node,
                Ports {
                    clients,
                    controller,
                },
            )
        });
        let mut cluster = Self {
            dir: tempfile::tempdir().unwrap(),
            ports: ports.into(),
            running: BTreeMap::new(),
        };
        for node in NODES {
            cluster.start_node(node);
        }
        cluster
    }

    pub(crate) fn start_node(&mut self, node: i32) {
        let voters = NODES.map(|id| format!("{id}@127.0.0.1:{}", self.ports[&id].controller));
        let Ports {
            clients,
            controller,
        } = self.ports[&node];
        let settings = [
            format!("node.id={node}"),
            "process.roles=broker,controller".to_owned(),
            format!(
                "listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controller}"
            ),
            format!("controller.quorum.voters={}", voters.join(",")),
            "strandline.http.listener=127.0.0.1:0".to_owned(),
            format!("strandline.data.dir={}", self.data_dir(node).display()),
            format!("strandline.store.url={}", self.bucket()),
            "log.retention.check.interval.ms=200".to_owned(),
            "remote.log.manager.task.interval.ms=200".to_owned(),
        ];
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.log(node))
            .unwrap();
        let mut server = strandline("server");
        server.args(settings.map(|setting| format!("--set={setting}")));
        server.stdout(log.try_clone().unwrap()).stderr(log);
        self.running.insert(node, server.spawn().unwrap());
    }

    /// Sends SIGKILL.
    pub(crate) fn kill(&mut self, node: i32) {
        let mut process = self.running.remove(&node).unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
    }

    pub(crate) fn running(&self) -> Vec<i32> {
        self.running.keys().copied().collect()
    }

    /// Returns `None` if the node does not respond.
    pub(crate) fn call<R: Request>(
        &self,
        node: i32,
        version: i16,
        request: &R,
    ) -> Option<R::Response> {
        let mut socket = TcpStream::connect(("127.0.0.1", self.ports[&node].clients)).ok()?;
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let frame = encode_request(version, 1, "main-job", request).unwrap();
        socket.write_all(&frame).ok()?;
        let mut length = [0; 4];
        socket.read_exact(&mut length).ok()?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        socket.read_exact(&mut frame).ok()?;
        // The correlation id, and no tagged fields.
        let header = 4 + usize::from(R::Response::header_version(version) >= 1);
        let mut body = Bytes::from(frame).slice(header..);
        Some(R::Response::decode(&mut body, version).unwrap())
    }

    /// Polls until `attempt` returns a value. Fails at once if a broker has panicked.
    pub(crate) fn wait_until<T>(&self, what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            for node in NODES {
                let log = fs::read_to_string(self.log(node)).unwrap();
                assert!(!log.contains("panicked"), "node {node} panicked");
            }
            if let Some(value) = attempt() {
                return value;
            }
            assert!(Instant::now() < deadline, "waited {TIMEOUT:?} for {what}");
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the base offset of the oldest `.log` file of a partition.
    pub(crate) fn first_local_offset(&self, node: i32, partition: &str) -> Option<i64> {
        let files = fs::read_dir(self.data_dir(node).join("log").join(partition)).ok()?;
        let names = files.filter_map(|file| file.ok()?.file_name().into_string().ok());
        names
            .filter_map(|name| name.strip_suffix(".log")?.parse().ok())
            .min()
    }

    pub(crate) fn verify_bucket(&self) {
        let output = strandline("verify").arg(self.bucket()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    fn bucket(&self) -> String {
        format!("file://{}/bucket", self.dir.path().display())
    }

    fn data_dir(&self, node: i32) -> PathBuf {
        self.dir.path().join(node.to_string())
    }

    fn log(&self, node: i32) -> PathBuf {
        self.data_dir(node).with_extension("txt")
    }
}

impl Drop for Cluster {
    #[allow(clippy::print_stderr, reason = "the logs explain a failure")]
    fn drop(&mut self) {
        for node in self.running() {
            self.kill(node);
        }
        if std::thread::panicking() {
            for node in NODES {
                let log = fs::read_to_string(self.log(node)).unwrap_or_default();
                eprintln!("--- node {node}\n{log}");
            }
        }
    }
}

/// The program gets no settings from the environment of the test run.
fn strandline(command: &str) -> Command {
    let mut program = Command::new(env!("CARGO_BIN_EXE_strandline"));
    program.env_clear().arg(command);
    program.env("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://127.0.0.1:9");
    program
}
