//! Tests that a replay downloads each byte once, with little memory and no cache. The clock is
//! paused, and all sizes are scaled.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_bucket::testing::FaultyStore;
use strandline_bucket::{Bucket, Op};
use strandline_tiering::{ColdConnection, ColdFetch, RemotePartition, RemoteTierOptions};
use strandline_types::Offset;
use tokio::time::{Instant, sleep, timeout};

use crate::replay::open;
use crate::scaled::{MIB, consume, distant, log_of, scaled};
use crate::support::{Log, Spec, assert_reads, faulty, id, lead, tier};

const MS: Duration = Duration::from_millis(1);
/// A default fetch has room for this many partitions.
const PER_FETCH: usize = 50;

/// Returns the defaults of a container with 1 GiB.
fn options(bucket: &Arc<Bucket>) -> RemoteTierOptions {
    RemoteTierOptions {
        read_ahead_budget_bytes: 128 * MIB,
        fill_budget_bytes: 32 * MIB,
        index_interval_bytes: MIB / 32,
        ..scaled(bucket)
    }
}

pub(crate) async fn stored(log: &Log, partitions: i32) -> Arc<FaultyStore> {
    let (store, bucket) = faulty();
    let tier = tier(options(&bucket));
    for index in 0..partitions {
        log.upload(&lead(&tier, id(index), 0).await).await;
    }
    store
}

/// The partitions of a broker.
pub(crate) struct Broker {
    bucket: Arc<Bucket>,
    pub(crate) partitions: Vec<Arc<RemotePartition>>,
    opening_bytes: u64,
}

impl Broker {
    pub(crate) async fn open(store: &Arc<FaultyStore>, partitions: i32, latency: Duration) -> Self {
        let bucket = distant(store, latency);
        Self {
            partitions: open(options(&bucket), partitions).await,
            opening_bytes: bucket.metrics().bytes(Op::Get),
            bucket,
        }
    }

    fn downloaded_bytes(&self) -> u64 {
        self.bucket.metrics().bytes(Op::Get) - self.opening_bytes
    }

    pub(crate) fn requests(&self) -> u64 {
        self.bucket.metrics().requests(Op::Get, "ok")
    }

    /// Returns the downloads without the indexes of the first `segments`.
    pub(crate) fn downloaded_batch_bytes(&self, segments: usize) -> u64 {
        let view = self.partitions[0].view();
        let entries = view.manifest().inline.iter().take(segments);
        let indexes: u64 = entries
            .map(|entry| entry.object_bytes - entry.log_bytes)
            .sum();
        self.downloaded_bytes() - indexes
    }

    /// Returns the downloads as a multiple of the batches. Each object's indexes count only from
    /// their second download, because they do not shrink with the scale.
    pub(crate) async fn ratio(&self) -> f64 {
        let mut batches = 0;
        let mut indexes = 0;
        let mut offset = 0;
        let view = self.partitions[0].view();
        let count = self.partitions.len() as u64;
        while let Some(entry) = view.segment_for_offset(offset).await.unwrap() {
            batches += count * entry.log_bytes;
            indexes += count * (entry.object_bytes - entry.log_bytes);
            offset = entry.next_offset();
        }
        (self.downloaded_bytes() - indexes) as f64 / batches as f64
    }

    /// Replays all partitions with a group, whose members need `per_mib` to process a MiB.
    async fn replay(&self, log: &Log, client: Client, members: usize, per_mib: Duration) {
        let group = (0..members).map(async |member| {
            let own = self.partitions.iter().skip(member).step_by(members);
            let mut queue: VecDeque<_> = own.map(|partition| (partition, 0)).collect();
            let connection = ColdConnection::default();
            while !queue.is_empty() {
                let fetch = &ColdFetch::new(Some(&connection), queue.len());
                let first = queue.iter_mut().take(PER_FETCH);
                let sizes =
                    join_all(first.map(|(partition, at)| read(partition, log, at, fetch))).await;
                for (partition, at) in queue.iter().skip(PER_FETCH).take(PER_FETCH) {
                    partition.reader().start_download(*at, MIB as usize, fetch);
                }
                match client {
                    Client::Librdkafka => queue.rotate_left(1),
                    Client::Java => {
                        for at in (0..sizes.len()).rev().filter(|at| sizes[*at] > 0) {
                            let served = queue.remove(at).unwrap();
                            queue.push_back(served);
                        }
                    }
                }
                queue.retain(|(_, offset)| *offset < log.next);
                sleep(MS + per_mib * sizes.iter().sum::<u32>() / MIB as u32).await;
            }
        });
        join_all(group).await;
    }
}

#[derive(Debug, Clone, Copy)]
enum Client {
    /// Each fetch starts one partition later.
    Librdkafka,
    /// Partitions that have returned records move to the end.
    Java,
}

/// Reads one partition as a fetch does, checks the batches, and returns their size.
pub(crate) async fn read(
    partition: &RemotePartition,
    log: &Log,
    offset: &mut Offset,
    fetch: &ColdFetch,
) -> u32 {
    let read = partition
        .reader()
        .prepare_read(*offset..Offset::MAX, MIB as usize, false, fetch);
    let Some(read) = timeout(MS * 500, read).await.ok().and_then(Result::unwrap) else {
        return 0;
    };
    fetch.cutoff.trigger();
    let read = read.take();
    assert!(
        (read.parts.concat(), read.end_offset) == log.expected(*offset, read.size_in_bytes, false)
    );
    *offset = read.end_offset;
    read.size_in_bytes as u32
}

/// Returns a log whose batches do not end at the ends of chunks.
pub(crate) fn log_with(segments: usize, segment_mib: usize, batch_kib: usize) -> Log {
    let batch = Spec::plain(1, batch_kib * 4 - 73, 0);
    Log::new(&vec![vec![batch; segment_mib * 1024 / batch_kib]; segments])
}

async fn assert_downloads_once(partitions: i32, log: &Log) {
    let store = stored(log, partitions).await;
    for (client, members, per_mib) in [
        (Client::Librdkafka, 1, MS * 500),
        (Client::Java, 1, MS),
        (Client::Librdkafka, 30, MS),
        (Client::Java, 30, MS * 2000),
    ] {
        let broker = Broker::open(&store, partitions, MS * 40).await;
        broker.replay(log, client, members, per_mib).await;
        let ratio = broker.ratio().await;
        let case = format!("{partitions} partitions, {members} × {client:?}, {per_mib:?} per MiB");
        assert!((1.0..=1.2).contains(&ratio), "{case}: {ratio}");
    }
}

#[tokio::test(start_paused = true)]
async fn few_partitions_are_downloaded_once() {
    assert_downloads_once(6, &log_with(1, 64, 100)).await;
    assert_downloads_once(64, &log_with(1, 16, 980)).await;
    assert_downloads_once(64, &log_with(2, 8, 300)).await;
}

#[tokio::test(start_paused = true)]
async fn more_partitions_than_the_memory_has_windows_for_are_downloaded_once() {
    assert_downloads_once(512, &log_with(1, 6, 980)).await;
}

// Almost half of each read's limit belongs to a batch that the read does not return.
#[tokio::test(start_paused = true)]
async fn many_small_objects_with_large_batches_are_downloaded_once() {
    assert_downloads_once(512, &log_with(2, 2, 550)).await;
}

// F-60
#[tokio::test(start_paused = true)]
async fn reads_that_time_out_keep_their_downloads() {
    let log = log_with(1, 4, 300);
    let broker = Broker::open(&stored(&log, 200).await, 200, MS * 700).await;
    let replay = broker.replay(&log, Client::Librdkafka, 30, MS);
    timeout(MS * 200_000, replay).await.unwrap();
    let ratio = broker.ratio().await;
    assert!(ratio < 1.05, "{ratio}");
}

#[tokio::test(start_paused = true)]
async fn reader_keeps_its_window_during_a_long_pause() {
    let log = log_of(1, 64);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    consume(&broker.partitions, 0, 40).await;
    sleep(Duration::from_mins(5)).await;
    consume(&broker.partitions, 40, log.next).await;
    assert!(broker.ratio().await < 1.001);
}

// After a rebalance, the new owner of a partition starts before the end of the old owner's last fetch.
#[tokio::test(start_paused = true)]
async fn new_reader_uses_the_window_of_its_predecessor() {
    let log = log_of(1, 64);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    consume(&broker.partitions, 0, 40).await;
    sleep(MS * 3000).await;
    consume(&broker.partitions, 37, log.next).await;
    assert!(broker.ratio().await < 1.02);
}

#[tokio::test(start_paused = true)]
async fn read_ahead_ends_where_the_local_log_starts() {
    let log = log_of(4, 32);
    for (local_start, max_mib) in [(128, 35), (160, 45), (80, 23)] {
        let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
        let mut offset = 0;
        while offset < local_start {
            let read =
                broker.partitions[0]
                    .reader()
                    .read_range(offset..local_start, MIB as usize, true);
            offset = read.await.unwrap().end_offset;
        }
        sleep(MS * 5000).await;
        assert!(broker.downloaded_bytes() < max_mib * MIB, "{local_start}");
    }
}

#[tokio::test(start_paused = true)]
async fn abandoned_reads_stay_within_the_memory_and_do_not_block_others() {
    let log = log_of(1, 4);
    let broker = Broker::open(&stored(&log, 300).await, 300, MS * 40).await;
    let fetch = ColdFetch::default();
    let reads = broker.partitions.iter().map(async |partition| {
        let read = partition
            .reader()
            .prepare_read(0..log.next, MIB as usize, true, &fetch);
        drop(timeout(MS * 5000, read).await);
    });
    join_all(reads).await;
    // The two budgets hold 160 MiB. The rest are the indexes.
    let mib = broker.downloaded_bytes() / MIB;
    assert!((160..260).contains(&mib), "{mib}");
    let read = assert_reads(&broker.partitions[299], &log, 0, usize::MAX, true);
    timeout(MS * 10_000, read).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn busy_reader_gets_the_memory_of_readers_that_have_left() {
    let log = log_of(4, 128);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    let half = log.next / 2;
    for from in (half..log.next).step_by(128) {
        consume(&broker.partitions, from, from + 20).await;
        sleep(MS * 12_000).await;
    }
    let began = Instant::now();
    consume(&broker.partitions, 0, half).await;
    // Without read-ahead, each MiB takes 52 ms.
    assert!(began.elapsed() < MS * 256 * 26, "{:?}", began.elapsed());
}

// A consumer repeats each fetch that a quota has emptied, and abandons a reader each time.
#[tokio::test(start_paused = true)]
async fn readers_that_were_overtaken_release_their_memory_soon() {
    let log = log_of(2, 128);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    for from in (0..512).step_by(64) {
        consume(&broker.partitions, from, from + 68).await;
        sleep(MS * 12_000).await;
    }
    let before = broker.requests();
    consume(&broker.partitions, 516, log.next).await;
    let requests = broker.requests() - before;
    assert!(requests < 8, "{requests}");
}

// F-60
#[tokio::test(start_paused = true)]
async fn fetch_that_has_records_waits_for_its_downloads_but_not_for_read_ahead() {
    let log = log_of(1, 32);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    let fetch = ColdFetch::default();
    let mut offset = 0;
    fetch.cutoff.trigger();
    let mut next = async || read(&broker.partitions[0], &log, &mut offset, &fetch).await;
    // The second read returns only the chunk that the first one has left.
    assert_eq!([next().await, next().await, next().await], [4096, 1024, 0]);
    sleep(MS * 200).await;
    assert_eq!(next().await, 4096);
}

// F-60
#[tokio::test(start_paused = true)]
async fn first_read_that_times_out_keeps_its_download_for_a_late_retry() {
    let log = log_of(1, 32);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 700).await;
    let partition = &broker.partitions[0];
    let fetch = ColdFetch::default();
    assert_eq!(read(partition, &log, &mut 0, &fetch).await, 0);
    sleep(MS * 30_000).await;
    assert_eq!(read(partition, &log, &mut 0, &fetch).await, 4096);
}
