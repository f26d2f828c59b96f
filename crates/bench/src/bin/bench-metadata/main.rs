//! Measures the metadata of a large simulated cluster: memory, failover and snapshots.
//!
//! `bench-metadata [--partitions 1000000] [--per-topic 100] [--brokers 30]` runs three real voters.
//! The brokers are only registered, and hold no logs. One of them is a child process with a copy of
//! the metadata. It reports its memory, and is then killed. Each partition has three replicas.
#![forbid(unsafe_code)]
#![allow(
    clippy::disallowed_methods,
    reason = "benchmarks may use the real time"
)]

mod nodes;
mod options;

use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use clap::Parser;
use futures::future::try_join_all;
use strandline_bench::Outcome;
use strandline_metadata::{CreateTopics, Image, MAX_RECORDS_PER_USER_OP, NewTopic};
use strandline_types::{BrokerId, TopicId, VoterAddress};

use nodes::{Layout, Node, SNAPSHOT_ENTRIES};
use options::{Mode, Options};

/// The broker that runs in the child process. The other brokers have higher ids.
const VICTIM: BrokerId = BrokerId(4);

#[tokio::main]
async fn main() -> Outcome<()> {
    let options = Options::parse();
    if let Some(Mode::Victim { root, voters }) = options.mode {
        return run_victim(&Layout { root, voters }).await;
    }
    let root = tempfile::tempdir()?;
    let layout = Layout {
        root: root.path().to_owned(),
        voters: free_addresses()?,
    };
    let mut nodes = try_join_all((1..=3).map(|id| layout.open(BrokerId(id)))).await?;
    let probed = TcpListener::bind("127.0.0.1:0")?;
    let mut epoch = 0;
    for id in (VICTIM.0..VICTIM.0 + options.brokers).rev() {
        epoch = nodes[0]
            .register(BrokerId(id), probed.local_addr()?)
            .await?;
    }
    create(&nodes[0], options.partitions, options.per_topic).await?;
    write_snapshot(&nodes[0], &layout.dir(BrokerId(1)), epoch).await?;
    nodes.remove(0).stop().await;
    let began = Instant::now();
    nodes.push(layout.open(BrokerId(1)).await?);
    report("a voter loaded its snapshot and rejoined", began)?;
    kill_victim(&layout, &nodes).await?;
    for node in nodes {
        node.stop().await;
    }
    Ok(())
}

fn free_addresses() -> Outcome<Vec<VoterAddress>> {
    let mut reserved = Vec::new();
    let address = |id| {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = format!("{id}@{}", listener.local_addr()?);
        reserved.push(listener);
        Ok(address.parse()?)
    };
    (1..=3).map(address).collect()
}

fn report(what: &str, began: Instant) -> Outcome<()> {
    let seconds = began.elapsed().as_secs_f64();
    Ok(writeln!(io::stdout(), "{what} in {seconds:.3} s")?)
}

async fn create(node: &Node, partitions: usize, per_topic: u16) -> Outcome<()> {
    let began = Instant::now();
    let topic = |at| NewTopic {
        name: format!("simulated-topic-{at}"),
        num_partitions: per_topic.into(),
        replication_factor: 3,
        assignments: Vec::new(),
        configs: Vec::new(),
        id: TopicId::ZERO,
    };
    let per_topic = usize::from(per_topic.max(1));
    let topics: Vec<_> = (0..partitions / per_topic).map(topic).collect();
    for some in topics.chunks((MAX_RECORDS_PER_USER_OP / (per_topic + 1)).max(1)) {
        let request = CreateTopics {
            topics: some.to_vec(),
            ..CreateTopics::default()
        };
        for created in node.metadata.create_topics(request).await? {
            created?;
        }
    }
    let created = node.metadata.image().topics().partition_count();
    report(&format!("created {created} partitions"), began)
}

/// Commits small changes until a snapshot is due, and waits for its file.
async fn write_snapshot(node: &Node, dir: &Path, epoch: i64) -> Outcome<()> {
    let due = loop {
        let due = newest_snapshot(dir)?.0 + SNAPSHOT_ENTRIES as i64;
        if node.metadata.image().offset() >= due {
            break due;
        }
        node.metadata
            .allocate_producer_ids(VICTIM, epoch, 0)
            .await?;
    };
    let began = Instant::now();
    loop {
        let (offset, bytes) = newest_snapshot(dir)?;
        if offset >= due {
            return report(&format!("wrote a snapshot of {bytes} bytes"), began);
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Returns the offset and the size of the newest snapshot.
fn newest_snapshot(dir: &Path) -> Outcome<(i64, u64)> {
    let describe = |entry: io::Result<std::fs::DirEntry>| {
        let entry = entry.ok()?;
        let name = entry.file_name().into_string().ok()?;
        let (offset, _) = name.strip_suffix(".snapshot")?.split_once('-')?;
        Some((offset.parse().ok()?, entry.metadata().ok()?.len()))
    };
    let snapshots = std::fs::read_dir(dir.join("snapshots"))?.filter_map(describe);
    Ok(snapshots.max().unwrap_or((-1, 0)))
}

/// Starts the child process, kills it, and waits until every voter knows the new leaders.
async fn kill_victim(layout: &Layout, nodes: &[Node]) -> Outcome<()> {
    let voters = layout.voters.iter();
    let mut child = Command::new(std::env::current_exe()?)
        .arg("victim")
        .arg(&layout.root)
        .args(voters.map(|voter| format!("{}@{}", voter.node_id, voter.address)))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut lines = BufReader::new(child.stdout.take().ok_or("no pipe")?).lines();
    let line = lines.next().ok_or("the child process failed")??;
    writeln!(io::stdout(), "{line}")?;
    let led = count_led_by(&nodes[0].metadata.image(), Some(VICTIM));
    let began = Instant::now();
    child.kill()?;
    for node in nodes {
        let mut images = node.metadata.subscribe();
        // One log entry fences the broker and elects all new leaders.
        let fenced = images.wait_for(|image| !image.cluster().is_alive(VICTIM));
        fenced.await?;
    }
    report(
        &format!("replaced the {led} leaders of a killed broker"),
        began,
    )?;
    child.wait()?;
    let image = nodes[0].metadata.image();
    if count_led_by(&image, Some(VICTIM)) + count_led_by(&image, None) > 0 {
        return Err("some partitions have no new leader".into());
    }
    Ok(())
}

fn count_led_by(image: &Image, leader: Option<BrokerId>) -> usize {
    let partitions = image.topics().iter().flat_map(|topic| topic.partitions());
    partitions.filter(|each| each.leader == leader).count()
}

/// Joins the cluster, prints one line, and waits for its end.
async fn run_victim(layout: &Layout) -> Outcome<()> {
    let before = resident_bytes()?;
    let began = Instant::now();
    let node = layout.open(VICTIM).await?;
    let seconds = began.elapsed().as_secs_f64();
    let image = node.metadata.image();
    let each = resident_bytes()?.saturating_sub(before) / image.topics().partition_count().max(1);
    let listener = TcpListener::bind("127.0.0.1:0")?;
    node.take_over(VICTIM, listener.local_addr()?).await?;
    writeln!(
        io::stdout(),
        "a new broker received the metadata in {seconds:.3} s, and holds {each} bytes per partition"
    )?;
    // The input ends if the parent fails.
    io::stdin().read_line(&mut String::new())?;
    Ok(())
}

fn resident_bytes() -> Outcome<usize> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:"));
    let kib = line.and_then(|line| line.split_whitespace().next());
    Ok(kib
        .ok_or("the process reports no RssAnon")?
        .parse::<usize>()?
        << 10)
}
