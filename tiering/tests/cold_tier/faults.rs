//! Tests with a faulty store: no commit is lost or duplicated, and corruption causes an error.

use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::testing::{Fault, On};
use strandline_tiering::{Leadership, RemotePartition, TieringError};

use crate::support::{Log, assert_reads, faulty, id, lead, small, tier};

// The writer recognises its own manifest even if the response to the PUT is lost.
#[tokio::test]
async fn commit_succeeds_if_its_response_is_lost() {
    for fault in [Fault::Before, Fault::After, Fault::SlowDown] {
        let (store, bucket) = faulty();
        let log = Log::regular(3, 2);
        let partition = lead(&tier(small(&bucket)), id(0), 0).await;
        for at in 0..3 {
            store.plan(On::Put, "/manifest/", [Some(fault)]);
            partition
                .upload(Arc::new(log.source(at)), log.next, 0)
                .await
                .unwrap();
        }
        assert_eq!(partition.view().manifest().number, 3);
        assert_eq!(partition.view().segment_count(), 3);
    }
}

#[tokio::test]
async fn next_call_resolves_a_commit_with_unknown_outcome() {
    for fault in [Fault::Before, Fault::After] {
        let (store, bucket) = faulty();
        let log = Log::regular(3, 2);
        let partition = lead(&tier(small(&bucket)), id(0), 0).await;
        partition
            .upload(Arc::new(log.source(0)), log.next, 0)
            .await
            .unwrap();
        store.plan(On::Put, "/manifest/", std::iter::repeat_n(Some(fault), 100));
        store.plan(
            On::Get,
            "/manifest/",
            std::iter::repeat_n(Some(Fault::Before), 100),
        );
        let unknown = partition.upload(Arc::new(log.source(1)), log.next, 0).await;
        assert!(unknown.is_err());
        store.heal();
        // The broker tries the segment again.
        let again = partition.upload(Arc::new(log.source(1)), log.next, 0).await;
        match fault {
            // The retry recognises the commit whose response was lost.
            Fault::After => assert_eq!(again.unwrap().manifest_number, 2),
            _ => assert!(again.is_ok()),
        }
        assert_eq!(segment_keys(&bucket).await.len(), 2, "uploaded twice");
        partition
            .upload(Arc::new(log.source(2)), log.next, 0)
            .await
            .unwrap();
        let fresh = lead(&tier(small(&bucket)), id(0), 0).await;
        assert_eq!(fresh.view().segment_count(), 3);
        for offset in 0..log.next {
            assert_reads(&fresh, &log, offset, 1000, true).await;
        }
    }
}

// After a crash at any request, either the old or the new manifest applies, and uploads can
// continue.
#[tokio::test]
async fn upload_recovers_from_a_crash_at_any_request() {
    let log = Log::regular(6, 2);
    let mut survived = false;
    for dies_at in 0.. {
        let (store, bucket) = faulty();
        let first = lead(&tier(small(&bucket)), id(0), 0).await;
        for at in 0..3 {
            first
                .upload(Arc::new(log.source(at)), log.next, 0)
                .await
                .unwrap();
        }
        // The fourth upload also writes a sealed list. To simulate a crash, each round makes a
        // different PUT of this upload hang.
        let let_through = std::iter::repeat_n(None, dies_at);
        let never = Some(Fault::Slow(std::time::Duration::from_secs(3600)));
        store.plan(On::Put, "", let_through.clone().chain([never]));
        let upload = first.upload(Arc::new(log.source(3)), log.next, 0);
        let outcome = tokio::time::timeout(std::time::Duration::from_millis(100), upload).await;
        survived = matches!(outcome, Ok(Ok(_)));
        drop(first);
        store.heal();
        let second = lead(&tier(small(&bucket)), id(0), 1).await;
        let committed = second.view().segment_count();
        assert!(committed == 3 || survived, "dies at {dies_at}: {committed}");
        for at in committed as usize..6 {
            second
                .upload(Arc::new(log.source(at)), log.next, 0)
                .await
                .unwrap();
        }
        assert_eq!(second.view().segment_count(), 6);
        for offset in (0..log.next).step_by(9) {
            assert_reads(&second, &log, offset, 1000, true).await;
        }
        if survived {
            break;
        }
    }
    assert!(survived);
}

// If the verification or the commit fails, the retry must not upload the range again.
#[tokio::test]
async fn an_object_that_was_written_is_committed_by_a_later_call() {
    for (on, part) in [(On::Put, "/manifest/"), (On::Get, "/00000000000000000000-")] {
        let (store, bucket) = faulty();
        let log = Log::regular(2, 2);
        let partition = lead(&tier(small(&bucket)), id(0), 0).await;
        store.plan(on, part, std::iter::repeat_n(Some(Fault::Before), 1000));
        for _ in 0..3 {
            let failed = partition.upload(Arc::new(log.source(0)), log.next, 0).await;
            assert!(failed.unwrap_err().is_retriable());
        }
        assert_eq!(segment_keys(&bucket).await.len(), 1);
        store.heal();
        // The earlier object is committed even if the caller now passes a different range.
        let mut larger = log.source(0);
        larger.bytes = [&larger.bytes[..], &log.source(1).bytes].concat().into();
        larger.next = log.next;
        let uploaded = partition.upload(Arc::new(larger), log.next, 0).await;
        assert_eq!(uploaded.unwrap().entry.next_offset(), log.source(0).next);
        partition
            .upload(Arc::new(log.source(1)), log.next, 0)
            .await
            .unwrap();
        assert_eq!(segment_keys(&bucket).await.len(), 2);
    }
}

// Segment entries may move out of the manifest only if the new sealed list is readable.
#[tokio::test]
async fn a_sealed_list_that_arrives_damaged_is_not_committed() {
    let (store, bucket) = faulty();
    let log = Log::regular(4, 2);
    let partition = lead(&tier(small(&bucket)), id(0), 0).await;
    for at in 0..3 {
        let source = Arc::new(log.source(at));
        partition.upload(source, log.next, 0).await.unwrap();
    }
    store.plan(On::Get, "/sealed/", [Some(Fault::Damage)]);
    let source = Arc::new(log.source(3));
    let refused = partition.upload(source.clone(), log.next, 0).await;
    assert!(refused.unwrap_err().is_corruption());
    assert_eq!(partition.view().segment_count(), 3);
    partition.upload(source, log.next, 0).await.unwrap();
    assert_eq!(partition.view().segment_count(), 4);
}

async fn keys_with(bucket: &strandline_bucket::Bucket, part: &str) -> Vec<String> {
    let all = bucket.list("", None).await.unwrap();
    all.into_iter()
        .map(|object| object.key)
        .filter(|key| key.contains(part))
        .collect()
}

async fn segment_keys(bucket: &strandline_bucket::Bucket) -> Vec<String> {
    let all = keys_with(bucket, "").await;
    let other = |key: &String| key.contains("/manifest/") || key.contains("/sealed/");
    all.into_iter().filter(|key| !other(key)).collect()
}

/// Reads from offset 0 until `end` or the first error.
async fn read_all(reader: &RemotePartition, end: i64) -> (Vec<u8>, Option<TieringError>) {
    let mut got = Vec::new();
    let mut at = 0;
    while at < end {
        match reader.reader().read(at, 1 << 20, true).await {
            Ok(read) => {
                assert!(read.end_offset > at);
                assert_eq!(
                    read.parts.iter().map(Bytes::len).sum::<usize>(),
                    read.size_in_bytes
                );
                got.extend(read.parts.concat());
                at = read.end_offset;
            }
            Err(error) => return (got, Some(error)),
        }
    }
    (got, None)
}

// Batches before the corruption stay readable, even if the same read reaches the corrupt chunk or
// segment.
#[tokio::test]
async fn batches_before_corruption_are_readable() {
    let log = Log::regular(3, 6);
    let all = log.expected(0, 1 << 20, true).0;
    let sizes: Vec<usize> = log.batches().map(|batch| batch.size_in_bytes()).collect();
    let first: usize = sizes[..6].iter().sum();
    for chunk_bytes in [512, 1 << 20] {
        let (store, bucket) = faulty();
        let writer = lead(&tier(small(&bucket)), id(0), 0).await;
        log.upload(&writer).await;
        let mut keys = segment_keys(&bucket).await;
        keys.sort();
        let good = bucket.get(&keys[1]).await.unwrap();
        for batch in 0..6 {
            let before: usize = sizes[6..6 + batch].iter().sum();
            let mut bad = good.to_vec();
            bad[before + sizes[6 + batch] - 1] ^= 0x10;
            store.overwrite(&keys[1], bad).await.unwrap();
            let mut options = small(&bucket);
            options.chunk_bytes = chunk_bytes;
            let reader = lead(&tier(options), id(0), 0).await;
            let (got, error) = read_all(&reader, log.next).await;
            assert!(error.is_some_and(|error| error.is_corruption()));
            assert!(all.starts_with(&got));
            // Batches in the same chunk as the corruption are unreadable.
            let lost = if chunk_bytes == 512 {
                512 + sizes[6]
            } else {
                before
            };
            let kept = first + before.saturating_sub(lost)..=first + before;
            assert!(kept.contains(&got.len()), "{} of {kept:?}", got.len());
        }
        store.overwrite(&keys[1], good.to_vec()).await.unwrap();
        // If the store fails, the earlier batches are also returned, and the next read tries the
        // store again.
        let reader = lead(&tier(small(&bucket)), id(0), 0).await;
        store.plan(
            On::Get,
            &keys[1],
            std::iter::repeat_n(Some(Fault::Before), 1000),
        );
        let (got, error) = read_all(&reader, log.next).await;
        assert!(error.is_some_and(|error| !error.is_corruption()));
        assert_eq!(got.len(), first);
    }
}

// A flipped bit in a segment object causes an error or is harmless. It never yields wrong data.
#[tokio::test]
async fn corrupt_segment_object_is_detected() {
    for chunk_bytes in [512, 1 << 20] {
        let (store, bucket) = faulty();
        let log = Log::regular(1, 6);
        let writer = lead(&tier(small(&bucket)), id(0), 0).await;
        log.upload(&writer).await;
        let key = segment_keys(&bucket).await.remove(0);
        let good = bucket.get(&key).await.unwrap();
        let mut seen = 0;
        for at in (0..good.len()).step_by(13) {
            let mut bad = good.to_vec();
            bad[at] ^= 0x10;
            store.overwrite(&key, bad).await.unwrap();
            // Open a new tier, so that nothing is cached.
            let mut options = small(&bucket);
            options.chunk_bytes = chunk_bytes;
            let reader = lead(&tier(options), id(0), 0).await;
            let (got, error) = read_all(&reader, log.next).await;
            let all = log.expected(0, 1 << 20, true).0;
            assert!(all.starts_with(&got), "wrong data, byte {at}");
            match error {
                Some(error) => {
                    assert!(error.is_corruption(), "{error:?}");
                    seen += 1;
                }
                None => assert_eq!(got.len(), all.len()),
            }
        }
        assert!(seen * 13 + 13 * 3 > good.len(), "{seen}");
        // Truncate, extend and finally delete the object.
        let cuts = [0, 1, 20, good.len() / 2, good.len() - 1];
        let longer = [&good[..], &good[..10]].concat();
        let others = cuts
            .iter()
            .map(|cut| good.slice(..*cut))
            .chain([longer.into()]);
        for other in others {
            store.overwrite(&key, other).await.unwrap();
            let mut options = small(&bucket);
            options.chunk_bytes = chunk_bytes;
            let reader = lead(&tier(options), id(0), 0).await;
            let error = reader.reader().read(0, 1 << 20, true).await.unwrap_err();
            assert!(error.is_corruption(), "{error:?}");
        }
        bucket
            .delete_many(std::slice::from_ref(&key))
            .await
            .unwrap();
        let reader = lead(&tier(small(&bucket)), id(0), 0).await;
        let gone = reader.reader().read(0, 1 << 20, true).await.unwrap_err();
        assert!(gone.is_gone() && gone.to_string().contains(&key), "{gone}");
        // The manifest still lists the segment, which shows that something outside Strandline
        // deleted it.
        let (key, last) = gone.missing_segment().unwrap();
        assert!(reader.view().references(key, last));
    }
}

#[tokio::test]
async fn data_corrupted_in_transit_is_fetched_again() {
    let (store, bucket) = faulty();
    let log = Log::regular(1, 6);
    let partition = lead(&tier(small(&bucket)), id(0), 0).await;
    log.upload(&partition).await;
    // Corrupt the first fetch of both the chunk and the indexes.
    store.plan(On::Get, "", [Some(Fault::Damage), Some(Fault::Damage)]);
    assert_reads(&partition, &log, 0, 400, true).await;
    store.plan(On::Get, "", std::iter::repeat_n(Some(Fault::Damage), 10));
    let other = tier(small(&bucket))
        .open_partition(id(0), Leadership::default())
        .await;
    assert!(other.unwrap_err().is_corruption());
}

#[tokio::test]
async fn damage_in_a_manifest_or_list_is_a_clear_error() {
    let (store, bucket) = faulty();
    let log = Log::regular(5, 2);
    let partition = lead(&tier(small(&bucket)), id(0), 0).await;
    log.upload(&partition).await;
    let newest = keys_with(&bucket, "/manifest/").await.pop().unwrap();
    let good = bucket.get(&newest).await.unwrap();
    for bad in [good.slice(..good.len() / 2), bytes::Bytes::new(), {
        let mut bad = good.to_vec();
        bad[50] ^= 4;
        bad.into()
    }] {
        store.overwrite(&newest, bad).await.unwrap();
        let error = tier(small(&bucket))
            .open_partition(id(0), Leadership::default())
            .await
            .unwrap_err();
        assert!(error.is_corruption(), "{error:?}");
        assert!(error.to_string().contains(&newest), "{error}");
        // The existing view still works.
        assert_reads(&partition, &log, 90, 1000, true).await;
    }
    store.overwrite(&newest, good).await.unwrap();
    let list = keys_with(&bucket, "/sealed/").await.pop().unwrap();
    let good = bucket.get(&list).await.unwrap();
    store
        .overwrite(&list, good.slice(..good.len() - 9))
        .await
        .unwrap();
    let reader = lead(&tier(small(&bucket)), id(0), 0).await;
    assert!(
        reader
            .reader()
            .read(0, 100, true)
            .await
            .unwrap_err()
            .is_corruption()
    );
    // Reads that do not need the list succeed.
    assert_reads(&reader, &log, 85, 1000, true).await;
    store.overwrite(&list, good).await.unwrap();
    assert_reads(&reader, &log, 0, 1000, true).await;
}

#[tokio::test]
async fn manifest_of_another_partition_is_rejected() {
    let (store, bucket) = faulty();
    let log = Log::regular(2, 2);
    let one = lead(&tier(small(&bucket)), id(0), 0).await;
    let two = lead(&tier(small(&bucket)), id(1), 0).await;
    log.upload(&one).await;
    log.upload(&two).await;
    let keys = keys_with(&bucket, "/manifest/").await;
    let of = |partition: &str| {
        keys.iter()
            .rfind(|key| key.contains(partition))
            .unwrap()
            .clone()
    };
    let other = bucket.get(&of("/1/")).await.unwrap();
    store.overwrite(&of("/0/"), other).await.unwrap();
    let error = tier(small(&bucket))
        .open_partition(id(0), Leadership::default())
        .await
        .unwrap_err();
    assert!(error.is_corruption(), "{error:?}");
}

// Reads retry during an outage, and return a retriable error if it continues.
#[tokio::test]
async fn reads_survive_a_short_outage() {
    let (store, bucket) = faulty();
    let log = Log::regular(2, 4);
    let partition = lead(&tier(small(&bucket)), id(0), 0).await;
    log.upload(&partition).await;
    store.plan(
        On::Get,
        "",
        [
            Some(Fault::Before),
            Some(Fault::SlowDown),
            Some(Fault::Before),
        ],
    );
    assert_reads(&partition, &log, 0, 1000, true).await;
    store.plan(On::Get, "", std::iter::repeat_n(Some(Fault::Before), 1000));
    let error = partition.reader().read(45, 1000, true).await.unwrap_err();
    assert!(error.is_retriable() && !error.is_corruption(), "{error:?}");
    store.heal();
    assert_reads(&partition, &log, 45, 1000, true).await;
}

#[tokio::test]
async fn retries_during_an_outage_do_not_read_the_segment() {
    let (store, bucket) = faulty();
    let log = Log::regular(1, 2);
    let partition = lead(&tier(small(&bucket)), id(0), 0).await;
    for on in [On::Put, On::Get] {
        store.plan(on, "", std::iter::repeat_n(Some(Fault::Before), 1000));
    }
    let first = partition.upload(Arc::new(log.source(0)), log.next, 0).await;
    assert!(first.unwrap_err().is_retriable());
    // Reading this source would fail with another error.
    let mut garbage = log.source(0);
    garbage.bytes = vec![0xff; 100].into();
    let retry = partition.upload(Arc::new(garbage), log.next, 0).await;
    assert!(matches!(retry, Err(TieringError::Bucket(_))), "{retry:?}");
    store.heal();
    log.upload(&partition).await;
    assert_reads(&partition, &log, 0, 1000, true).await;
}
