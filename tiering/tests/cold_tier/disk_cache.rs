//! Tests of the disk cache: it admits chunks on their second fetch, survives a restart, and treats
//! corruption as a miss.

use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_bucket::testing::FaultyStore;
use strandline_tiering::{RemoteTier, RemoteTierOptions, trim_disk_cache};

use crate::support::{Log, assert_reads, faulty, id, lead, small, tier};

fn with_disk(bucket: &Arc<Bucket>, dir: &std::path::Path) -> RemoteTierOptions {
    let mut options = small(bucket);
    options.cache_dir = dir.join("cache");
    options.cache_disk_bytes = Some(64 << 20);
    options.cache_memory_bytes = 4 << 10;
    options.read_ahead_max_bytes = 0;
    options
}

/// Reads the whole log and returns the number of GETs for chunks and indexes.
async fn replay(store: &FaultyStore, tier: &RemoteTier, log: &Log) -> u64 {
    let partition = lead(tier, id(0), 0).await;
    partition.view().segment_for_offset(0).await.unwrap();
    let before = store.gets();
    let mut offset = 0;
    while offset < log.next {
        offset = assert_reads(&partition, log, offset, 3000, true).await;
    }
    store.gets() - before
}

// One thread inserts the chunks. If two insertions overtake each other, foyer drops the rest of
// their block at the next start.
#[tokio::test]
async fn k18_disk_cache_survives_a_restart_and_treats_corruption_as_a_miss() {
    let dir = tempfile::tempdir().unwrap();
    let (store, bucket) = faulty();
    let log = Log::regular(3, 12);
    let first = tier(with_disk(&bucket, dir.path()));
    log.upload(&lead(&first, id(0), 0).await).await;
    let all = replay(&store, &first, &log).await;
    assert!(all > 10, "{all}");
    // The first replay wrote nothing to the disk. The second replay fills the disk cache.
    let again = replay(&store, &first, &log).await;
    assert!(again > all / 2, "{again} of {all}");
    let missing = replay(&store, &first, &log).await;
    assert!(
        missing <= all - again,
        "{missing} of {all}, {again} were fetched twice"
    );
    first.close().await;

    // A chunk that stays in memory is not fetched again, so it never reaches the disk. Without a
    // memory cache, repeated replays put every chunk there.
    let mut options = with_disk(&bucket, dir.path());
    options.cache_memory_bytes = 0;
    let disk_only = tier(options);
    let mut replays = 0;
    while replay(&store, &disk_only, &log).await > 0 {
        replays += 1;
        assert!(replays < 100, "the disk never has all chunks");
    }
    disk_only.close().await;

    let second = tier(with_disk(&bucket, dir.path()));
    assert_eq!(replay(&store, &second, &log).await, 0);
    assert!(second.metrics().cache_hits.get() > 10);
    assert_eq!(second.metrics().cold_fetch_bytes.get(), 0);
    second.close().await;

    // Corrupt every cached byte.
    for file in std::fs::read_dir(dir.path().join("cache")).unwrap() {
        let path = file.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        // Keep the index at the start of the block intact, so that the entries are still found.
        bytes.iter_mut().skip(4096).for_each(|byte| *byte ^= 0x55);
        std::fs::write(&path, bytes).unwrap();
    }
    let third = tier(with_disk(&bucket, dir.path()));
    assert_eq!(replay(&store, &third, &log).await, all);
    third.close().await;
}

#[tokio::test]
async fn trimming_deletes_only_the_files_that_a_smaller_cache_does_not_use() {
    let dir = tempfile::tempdir().unwrap();
    let (store, bucket) = faulty();
    let log = Log::regular(1, 4);
    let mut options = with_disk(&bucket, dir.path());
    options.cache_disk_bytes = Some(100 << 20);
    let cache = options.cache_dir.clone();
    let tier = tier(options);
    trim_disk_cache(&cache, 0).unwrap();
    log.upload(&lead(&tier, id(0), 0).await).await;
    replay(&store, &tier, &log).await;
    tier.close().await;
    std::fs::write(cache.join("foreign"), "1").unwrap();
    let left_bytes = [100, 70, 0].map(|mib| {
        trim_disk_cache(&cache, mib << 20).unwrap();
        let files = std::fs::read_dir(&cache).unwrap();
        files
            .map(|file| file.unwrap().metadata().unwrap().len())
            .sum::<u64>()
    });
    assert_eq!(left_bytes, [96, 64, 0].map(|mib| (mib << 20) + 1));
}

#[tokio::test]
async fn reads_succeed_if_the_cache_directory_is_unusable() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("cache"), b"a file in its place").unwrap();
    let (_, bucket) = faulty();
    let log = Log::regular(2, 4);
    let tier = tier(with_disk(&bucket, dir.path()));
    let partition = lead(&tier, id(0), 0).await;
    log.upload(&partition).await;
    assert_reads(&partition, &log, 0, 10_000, true).await;
}
