//! Tests that read-ahead follows what a consumer does: it looks, seeks, pauses, goes back or leaves.
//! The clock is paused, and all sizes are scaled.

use std::time::Duration;

use futures::future::join_all;
use strandline_tiering::{ColdConnection, ColdFetch, RemotePartition};
use strandline_types::Offset;
use tokio::time::{Instant, sleep};

use crate::downloads::{Broker, log_with, read, stored};
use crate::scaled::{MIB, log_of};
use crate::support::Log;

const MS: Duration = Duration::from_millis(1);
/// The offsets of a MiB in [`log_of`].
const PER_MIB: Offset = 4;

/// Reads `from..to` on one connection, and needs `per_fetch` to process each response.
async fn consume(
    connection: &ColdConnection,
    partition: &RemotePartition,
    log: &Log,
    offsets: std::ops::Range<Offset>,
    per_fetch: Duration,
) {
    let mut offset = offsets.start;
    while offset < offsets.end {
        let fetch = ColdFetch::new(Some(connection), 1);
        read(partition, log, &mut offset, &fetch).await;
        sleep(per_fetch).await;
    }
}

/// Returns the requests of a new connection that replays the first 256 MiB.
async fn requests_of_replay(broker: &Broker, log: &Log) -> u64 {
    let before = broker.requests();
    let connection = ColdConnection::default();
    consume(
        &connection,
        &broker.partitions[0],
        log,
        0..256 * PER_MIB,
        MS,
    )
    .await;
    broker.requests() - before
}

#[tokio::test(start_paused = true)]
async fn window_grows_with_the_consumed_bytes() {
    let log = log_of(1, 256);
    let store = stored(&log, 1).await;
    let mut downloaded_mib = Vec::new();
    for consumed_mib in [1, 2, 4] {
        let broker = Broker::open(&store, 1, MS * 40).await;
        let connection = ColdConnection::default();
        let offsets = 0..consumed_mib * PER_MIB;
        consume(&connection, &broker.partitions[0], &log, offsets, MS).await;
        sleep(MS * 5000).await;
        downloaded_mib.push(broker.downloaded_batch_bytes(1) / MIB);
    }
    let [look, second, busy] = downloaded_mib[..] else {
        unreachable!()
    };
    assert!(look <= 3 && second <= 6, "{downloaded_mib:?}");
    assert!((16..=36).contains(&busy), "{downloaded_mib:?}");
}

#[tokio::test(start_paused = true)]
async fn closed_connections_leave_the_memory_to_a_later_replay() {
    let log = log_of(8, 128);
    let store = stored(&log, 1).await;
    let unused = requests_of_replay(&Broker::open(&store, 1, MS * 40).await, &log).await;
    let broker = Broker::open(&store, 1, MS * 40).await;
    for from in (2048..log.next).step_by(256) {
        let connection = ColdConnection::default();
        let offsets = from..from + 8 * PER_MIB;
        consume(&connection, &broker.partitions[0], &log, offsets, MS).await;
        sleep(MS * 500).await;
    }
    assert!(requests_of_replay(&broker, &log).await <= unused + 1);
}

#[tokio::test(start_paused = true)]
async fn slow_reader_keeps_its_window_while_others_pass_it() {
    let log = log_of(1, 64);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    let partition = &broker.partitions[0];
    let slow = ColdConnection::default();
    consume(&slow, partition, &log, 0..40, MS).await;
    consume(&ColdConnection::default(), partition, &log, 1..log.next, MS).await;
    sleep(Duration::from_mins(5)).await;
    let began = Instant::now();
    consume(&slow, partition, &log, 40..80, Duration::ZERO).await;
    assert!(began.elapsed() < MS * 40, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn windows_before_a_seek_do_not_slow_down_the_reads_after_it() {
    let log = log_of(16, 128);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    let connection = ColdConnection::default();
    let mut requests = Vec::new();
    for from in (0..16).rev().map(|segment| segment * 128 * PER_MIB) {
        let before = broker.requests();
        let offsets = from..from + 32 * PER_MIB;
        consume(&connection, &broker.partitions[0], &log, offsets, MS * 10).await;
        requests.push(broker.requests() - before);
    }
    // Without read-ahead, each of the 32 fetches takes a request.
    assert!(requests.iter().all(|count| *count <= 16), "{requests:?}");
}

// librdkafka discards its queue at a pause, and fetches those records again.
#[tokio::test(start_paused = true)]
async fn consumer_that_goes_back_a_little_continues_with_its_window() {
    let log = log_of(2, 128);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    let connection = ColdConnection::default();
    for from in (0..log.next).step_by(128) {
        let offsets = from..log.next.min(from + 128 + 2 * PER_MIB);
        consume(&connection, &broker.partitions[0], &log, offsets, MS * 10).await;
        sleep(MS * 15_000).await;
    }
    let ratio = broker.ratio().await;
    assert!(ratio < 1.1, "{ratio}");
}

#[tokio::test(start_paused = true)]
async fn many_readers_of_one_partition_download_their_records_once() {
    let log = log_with(1, 1200, 300);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    let each = log.next / 128;
    let readers = (0..128).map(async |reader| {
        let connection = ColdConnection::default();
        let offsets = reader * each..(reader + 1) * each;
        consume(&connection, &broker.partitions[0], &log, offsets, MS).await;
    });
    join_all(readers).await;
    let ratio = broker.ratio().await;
    assert!(ratio < 1.2, "{ratio}");
}

// F-62
#[tokio::test(start_paused = true)]
async fn partition_that_was_left_out_is_read_without_a_wait() {
    let log = log_of(1, 32);
    let store = stored(&log, 1).await;
    for mut offset in [0, 50] {
        let broker = Broker::open(&store, 1, MS * 40).await;
        let partition = &broker.partitions[0];
        let fetch = ColdFetch::default();
        for _ in 0..2 {
            let reader = partition.reader();
            reader.start_download(offset, MIB as usize, &fetch);
            sleep(MS * 200).await;
        }
        let began = Instant::now();
        assert_eq!(read(partition, &log, &mut offset, &fetch).await, 4096);
        assert_eq!(began.elapsed(), Duration::ZERO);
    }
}

#[tokio::test(start_paused = true)]
async fn left_out_partition_gets_a_whole_object_only_after_much_was_consumed() {
    let log = log_of(8, 6);
    let broker = Broker::open(&stored(&log, 3).await, 3, MS * 40).await;
    let connection = ColdConnection::default();
    let downloaded_mib = async |partition: &RemotePartition| {
        sleep(MS * 1000).await;
        let before = broker.downloaded_batch_bytes(0);
        let fetch = ColdFetch::new(Some(&connection), 3);
        partition.reader().start_download(0, MIB as usize, &fetch);
        sleep(MS * 1000).await;
        (broker.downloaded_batch_bytes(0) - before) / MIB
    };
    assert_eq!(downloaded_mib(&broker.partitions[0]).await, 1);
    consume(&connection, &broker.partitions[1], &log, 0..log.next, MS).await;
    assert_eq!(downloaded_mib(&broker.partitions[2]).await, 6);
}

// F-62
#[tokio::test(start_paused = true)]
async fn expected_size_follows_the_manifest_and_the_last_read() {
    let log = log_of(2, 2);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    let reader = broker.partitions[0].reader();
    let expected = |offsets| reader.expected_read(offsets, None);
    assert_eq!(expected(0..log.next).bytes, 2 * MIB as usize);
    assert_eq!(expected(0..log.next).first_batch_bytes, 0);
    assert_eq!(reader.read(0, 100, false).await.unwrap().size_in_bytes, 0);
    assert_eq!(expected(0..log.next).first_batch_bytes, MIB as usize / 4);
    reader.read(8, MIB as usize, false).await.unwrap();
    assert_eq!(expected(12..log.next).bytes, MIB as usize);
}

#[tokio::test(start_paused = true)]
async fn successor_continues_with_the_window_of_a_closed_connection() {
    let log = log_of(2, 128);
    let broker = Broker::open(&stored(&log, 1).await, 1, MS * 40).await;
    for from in (0..log.next).step_by(128) {
        // The consumer has fetched more than it has committed.
        let offsets = from..log.next.min(from + 128 + 2 * PER_MIB);
        let connection = ColdConnection::default();
        consume(&connection, &broker.partitions[0], &log, offsets, MS * 10).await;
        sleep(MS * 4000).await;
    }
    let ratio = broker.ratio().await;
    assert!(ratio < 1.1, "{ratio}");
}

#[tokio::test(start_paused = true)]
async fn second_fetch_does_not_wait_for_another_round_trip() {
    let log = log_of(1, 32);
    let latency = MS * 400;
    let broker = Broker::open(&stored(&log, 1).await, 1, latency).await;
    let began = Instant::now();
    let connection = ColdConnection::default();
    consume(&connection, &broker.partitions[0], &log, 0..2 * PER_MIB, MS).await;
    assert!(began.elapsed() < latency * 3 / 2, "{:?}", began.elapsed());
}
