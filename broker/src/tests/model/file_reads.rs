//! Tests of the bytes that fetches read from the files, and of their memory (H-14).

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::SystemTime;

use strandline_hosting::{LocalRead, PartitionError};
use strandline_log::{FetchPart, LogRead};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{Offset, TimestampType};

use crate::file_reads::{CheckedAhead, FileReads};
use crate::tests::model::client::Deadline;
use crate::tests::model::plan::{PLAIN, Setup};
use crate::tests::model::world::World;

const BATCHES: Offset = 30;
/// Each fetch gets three batches.
const FETCH_BYTES: usize = 350_000;

/// Returns a broker whose records are only in a file, and the size of each batch.
async fn filled() -> (World, usize) {
    let setup = Setup {
        segment_bytes: 1 << 30,
        retention_ms: -1,
        retention_bytes: -1,
        local_retention_bytes: -1,
    };
    let mut world = World::new(setup.clone()).await;
    world.create_topics(&setup).await;
    let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
    let value = vec![7; 100_000];
    builder
        .append(world.now_ms(), None, Some(&value), &[])
        .unwrap();
    let batch = builder.build().unwrap().to_bytes();
    for _ in 0..BATCHES {
        assert_eq!(world.produce(9, None, PLAIN, batch.clone()).await.0, 0);
    }
    world.restart().await;
    // Two writes within a tick of the kernel's clock could have the same time.
    let old = SystemTime::UNIX_EPOCH;
    segment(&world).set_modified(old).unwrap();
    (world, batch.len())
}

fn segment(world: &World) -> File {
    let folder = world.partition(PLAIN).log.folder();
    let path = folder.join(format!("{:020}.log", 0));
    File::options().write(true).open(path).unwrap()
}

fn bytes_read_by_this_thread() -> usize {
    let counts = fs::read_to_string("/proc/thread-self/io").unwrap();
    counts.split_whitespace().nth(1).unwrap().parse().unwrap()
}

/// A connection that reads on the test's thread.
struct Consumer<'w> {
    world: &'w World,
    needs_bytes: bool,
    ahead: CheckedAhead,
    /// The bytes that were read before the responses, and after them.
    read_bytes: [usize; 2],
}

impl<'w> Consumer<'w> {
    fn new(world: &'w World, needs_bytes: bool) -> Self {
        Self {
            world,
            needs_bytes,
            ahead: CheckedAhead::default(),
            read_bytes: [0; 2],
        }
    }

    async fn fetch(&mut self, offset: Offset) -> Result<LogRead, PartitionError> {
        let broker = self.world.broker();
        let deadline = Deadline::begin();
        while broker.io.is_busy() {
            assert!(!deadline.is_over());
            tokio::task::yield_now().await;
        }
        let mut files = FileReads::new(broker, self.needs_bytes, Some(&self.ahead)).await;
        let wanted = LocalRead {
            offset,
            max_bytes: FETCH_BYTES,
            upper: BATCHES,
            min_one: true,
            may_hold: true,
        };
        let began = bytes_read_by_this_thread();
        let read = files.read(&self.world.partition(PLAIN), wanted);
        let responded = bytes_read_by_this_thread();
        files.check_ahead();
        self.read_bytes[0] += responded - began;
        self.read_bytes[1] += bytes_read_by_this_thread() - responded;
        read.map(|(read, _)| read)
    }

    /// Fetches from `offset` until the response for `end`.
    async fn consume(&mut self, mut offset: Offset, end: Offset) {
        while offset < end {
            let read = self.fetch(offset).await.unwrap();
            let has_bytes = matches!(read.parts[..], [FetchPart::Bytes(_)]);
            assert_eq!(has_bytes, self.needs_bytes);
            offset = read.end_offset;
        }
    }
}

#[tokio::test]
async fn reader_that_catches_up_gets_ranges_that_were_checked_once_before_its_fetch() {
    let (world, size) = filled().await;
    for needs_bytes in [false, true] {
        let mut consumer = Consumer::new(&world, needs_bytes);
        consumer.consume(0, BATCHES).await;
        let batches = consumer.read_bytes.map(|bytes| (bytes / size).min(16));
        assert!(batches.iter().all(|count| *count >= 15), "{batches:?}");
        let all: usize = consumer.read_bytes.iter().sum();
        assert!(all < 33 * size, "{all}");
        assert_eq!(world.broker().network.memory.used_bytes(), 0);
    }
}

#[tokio::test]
async fn damage_after_an_early_check_is_never_sent() {
    for (needs_bytes, good_end) in [(false, 19), (true, 21)] {
        let (world, size) = filled().await;
        let mut consumer = Consumer::new(&world, needs_bytes);
        consumer.consume(0, 18).await;
        for batch in [19, 22] {
            let position = (batch * size + 1000) as u64;
            segment(&world).write_all_at(&[0], position).unwrap();
        }
        // The bytes in memory are still intact.
        let read = consumer.fetch(18).await.unwrap();
        assert_eq!(read.end_offset, good_end);
        for batch in read.batches().unwrap() {
            batch.verify_crc().unwrap();
        }
        assert_eq!(consumer.fetch(21).await.unwrap().end_offset, 22);
        let damaged = consumer.fetch(22).await;
        assert!(matches!(damaged, Err(PartitionError::Storage)));
    }
}

#[tokio::test]
async fn early_read_of_a_reader_that_stops_releases_its_memory() {
    let (world, _) = filled().await;
    let network = Arc::clone(&world.broker().network);
    let mut consumer = Consumer::new(&world, true);
    consumer.consume(0, 18).await;
    assert!(network.memory.used_bytes() > 0);
    let deadline = Deadline::begin();
    while network.memory.used_bytes() > 0 {
        assert!(!deadline.is_over());
        world.advance(1);
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn records_stay_in_the_files_without_spare_memory() {
    let (world, _) = filled().await;
    let _all = world.broker().network.memory.try_for_response(1 << 50);
    let read = Consumer::new(&world, true).fetch(0).await.unwrap();
    assert!(matches!(read.parts[..], [FetchPart::File(_)]));
}

#[tokio::test]
async fn large_response_ends_with_the_spare_memory() {
    let (world, size) = filled().await;
    let broker = world.broker();
    let _all = broker.network.memory.try_for_response(1 << 50);
    let wanted = LocalRead {
        offset: 0,
        max_bytes: 10 * size,
        upper: BATCHES,
        min_one: false,
        may_hold: true,
    };
    for (min_bytes, expected_batches) in [(1, (4 << 20) / size), (60 * size, 60)] {
        let mut files = FileReads::new(broker, true, None).await;
        files.stop_at_spare_memory(min_bytes);
        let read = |_| {
            files
                .read(&world.partition(PLAIN), wanted)
                .unwrap()
                .0
                .size_in_bytes
        };
        assert_eq!((0..10).map(read).sum::<usize>() / size, expected_batches);
    }
}

#[tokio::test]
async fn reader_that_needs_the_bytes_makes_no_early_read_without_memory() {
    let (world, size) = filled().await;
    let _all = world.broker().network.memory.try_for_response(1 << 50);
    let mut consumer = Consumer::new(&world, true);
    for offset in (0..BATCHES).step_by(3) {
        consumer.fetch(offset).await.unwrap();
    }
    assert!(consumer.read_bytes[1] < size, "{:?}", consumer.read_bytes);
}
