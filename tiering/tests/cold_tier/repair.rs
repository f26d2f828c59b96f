//! Tests of finding and replacing damaged manifests and sealed lists (H-14).

use std::time::Duration;

use strandline_bucket::testing::{Fault, On};
use strandline_tiering::ChainObject;

use crate::support::{Log, assert_reads, bucket, faulty, id, lead, small, tier};

#[tokio::test]
async fn each_damaged_byte_of_a_sealed_list_is_found_and_replaced_from_memory() {
    let bucket = bucket("memory:");
    let log = Log::regular(8, 1);
    let leader = lead(&tier(small(&bucket)), id(0), 0).await;
    log.upload(&leader).await;
    assert_reads(&leader, &log, 0, 1, true).await;
    let list = leader.view().manifest().sealed[0].clone();
    let listed = bucket.list("", None).await.unwrap().into_iter();
    let key = listed
        .map(|object| object.key)
        .find(|key| key.ends_with(&list.relative))
        .unwrap();
    let object = ChainObject::List(list);
    let intact = bucket.get(&key).await.unwrap();
    for at in 0..intact.len() {
        let mut damaged = intact.to_vec();
        damaged[at] ^= 1;
        bucket.put(&key, bytes::Bytes::from(damaged)).await.unwrap();
        // A broker without a copy serves nothing, and knows which offsets depend on the list.
        let other = lead(&tier(small(&bucket)), id(0), 0).await;
        let error = other.reader().read(0, 1, true).await.unwrap_err();
        assert_eq!(error.damaged_key(), Some(&*key), "byte {at}");
        assert_eq!(
            other.scrubber().find_object(&key).await.unwrap().as_ref(),
            Some(&object)
        );
        assert!(!other.repairer().rewrite(&object, 0, 0).await.unwrap());

        let error = leader
            .scrubber()
            .check(&object, Duration::ZERO)
            .await
            .unwrap_err();
        assert_eq!(error.damaged_key(), Some(&*key), "byte {at}");
        assert!(leader.repairer().rewrite(&object, 0, 0).await.unwrap());
        assert_eq!(bucket.get(&key).await.unwrap(), intact);
    }
}

#[tokio::test]
async fn a_damaged_manifest_is_replaced_after_an_attempt_with_an_unknown_outcome() {
    let (store, bucket) = faulty();
    let log = Log::regular(2, 1);
    let leader = lead(&tier(small(&bucket)), id(0), 0).await;
    log.upload(&leader).await;
    let keys = bucket
        .list("", None)
        .await
        .unwrap()
        .into_iter()
        .map(|object| object.key);
    let key = keys.filter(|key| key.contains("/manifest/")).max().unwrap();
    bucket
        .put(&key, bytes::Bytes::from("damaged"))
        .await
        .unwrap();
    let object = leader.scrubber().find_object(&key).await.unwrap().unwrap();
    store.plan(
        On::Put,
        "/manifest/",
        [Some(Fault::Before), Some(Fault::Denied)],
    );
    leader.repairer().rewrite(&object, 0, 0).await.unwrap_err();
    assert!(leader.repairer().rewrite(&object, 0, 0).await.unwrap());
    let next = lead(&tier(small(&bucket)), id(0), 1).await;
    assert_reads(&next, &log, 0, 1, true).await;
}

#[tokio::test]
async fn a_lost_manifest_returns_unless_a_later_leader_has_continued_without_it() {
    for (kept, has_successor) in [(0, false), (1, false), (1, true)] {
        let bucket = bucket("memory:");
        let log = Log::regular(3, 1);
        let leader = lead(&tier(small(&bucket)), id(0), 0).await;
        log.upload(&leader).await;
        let listed = bucket
            .list(&leader.chain().manifests_key(), None)
            .await
            .unwrap();
        let lost = Vec::from_iter(listed.into_iter().skip(kept).map(|object| object.key));
        bucket.delete_many(&lost).await.unwrap();
        let next = lead(&tier(small(&bucket)), id(0), 1).await;
        if has_successor {
            next.take_over(0).await.unwrap();
        }
        leader.chain().refresh().await.unwrap();
        next.chain().refresh().await.unwrap();
        assert_eq!(leader.chain().was_taken_over(), has_successor);
        assert_eq!(next.view().end_offset() == Some(log.next), !has_successor);
    }
}

#[tokio::test]
async fn a_leader_stores_the_lost_manifest_that_it_has_loaded() {
    // The second reader keeps some of the manifest's segments as a list.
    for inline_segments in [64, 1] {
        let bucket = bucket("memory:");
        let log = Log::regular(3, 1);
        log.upload(&lead(&tier(small(&bucket)), id(0), 0).await)
            .await;
        let mut options = small(&bucket);
        options.inline_segments = inline_segments;
        let leader = lead(&tier(options), id(0), 1).await;
        let listed = bucket
            .list(&leader.chain().manifests_key(), None)
            .await
            .unwrap();
        let lost = Vec::from_iter(listed.into_iter().skip(1).map(|object| object.key));
        bucket.delete_many(&lost).await.unwrap();
        leader.chain().refresh().await.unwrap();
        let next = lead(&tier(small(&bucket)), id(0), 2).await;
        for offset in [0, log.next - 1] {
            crate::support::assert_reads(&next, &log, offset, 1000, true).await;
        }
    }
}

#[tokio::test]
async fn a_returning_manifest_counts_unless_later_uploads_have_reached_its_end() {
    for uploads in 1..=3 {
        let bucket = bucket("memory:");
        let first = lead(&tier(small(&bucket)), id(0), 0).await;
        Log::regular(2, 1).upload(&first).await;
        for epoch in 1..9 {
            lead(&tier(small(&bucket)), id(0), epoch)
                .await
                .take_over(0)
                .await
                .unwrap();
        }
        let listed = bucket
            .list(&first.chain().manifests_key(), None)
            .await
            .unwrap();
        let lost = Vec::from_iter(listed.into_iter().map(|object| object.key));
        let key = lost.last().unwrap();
        let content = bucket.get(key).await.unwrap();
        bucket.delete_many(&lost).await.unwrap();
        let leader = lead(&tier(small(&bucket)), id(0), 9).await;
        Log::regular(uploads, 1).upload(&leader).await;
        let end = first.view().end_offset().max(leader.view().end_offset());
        bucket.put(key, content).await.unwrap();
        leader.chain().refresh().await.unwrap();
        let next = lead(&tier(small(&bucket)), id(0), 10).await;
        for view in [leader.view(), next.view()] {
            let epoch = view.manifest().inline.last().unwrap().leader_epoch;
            let expected = if uploads == 1 { 0 } else { 9 };
            assert_eq!((view.end_offset(), epoch), (end, expected));
        }
    }
}
