//! Tests that no damage of a run changes a result, and that an outage is not taken for damage (SE-14).

use bytes::Bytes;
use strandline_bucket::testing::{Fault, On};
use strandline_tiering::FindingKind;

use super::{builder, chain_up_to, covered, fields, find_value, listed_keys, open, publish};
use crate::inspect::verify;
use crate::support::{Log, bucket, faulty, id, lead, small, tier};

#[tokio::test]
async fn no_damaged_byte_and_no_other_length_hides_a_record() {
    let bucket = bucket("memory:");
    let leader = chain_up_to(&bucket, 20).await;
    publish(&leader, builder(0..20), 0).await.unwrap();
    let key = listed_keys(&leader).remove(0);
    let intact = bucket.get(&key).await.unwrap().to_vec();
    let flipped = (0..intact.len()).map(|at| {
        let mut bytes = intact.clone();
        bytes[at] ^= 1 << (at % 8);
        bytes
    });
    let lengths = [0, 1, 100, intact.len() - 1].map(|length| intact[..length].to_vec());
    for bytes in flipped.chain(lengths).chain([intact.repeat(2)]) {
        bucket.put(&key, Bytes::from(bytes)).await.unwrap();
        let reader = open(&bucket, 1).await;
        let found = find_value(&reader, 7).await;
        // This lookup reads neither the header nor the directory.
        let is_noticed = reader.runs().missing(&fields()) == [0..20];
        assert_eq!(found, [if is_noticed { 0..20 } else { 7..8 }]);
        let findings = verify(&bucket).await.findings;
        assert_eq!(findings.counts[&FindingKind::DamagedRun], 1);
        assert_eq!(findings.problems, 0);
    }
}

#[tokio::test]
async fn a_run_of_the_same_size_from_elsewhere_is_noticed() {
    let bucket = bucket("memory:");
    let leader = chain_up_to(&bucket, 20).await;
    publish(&leader, builder(0..20), 0).await.unwrap();
    let other = lead(&tier(small(&bucket)), id(1), 0).await;
    Log::regular(2, 1).upload(&other).await;
    publish(&other, builder(0..20), 0).await.unwrap();
    let name = other.runs().list().remove(0).name;
    let listed = bucket.list("", None).await.unwrap().into_iter();
    let mut theirs = listed.filter(|object| object.key.ends_with(&name));
    let bytes = bucket.get(&theirs.next().unwrap().key).await.unwrap();
    assert_eq!(bytes.len() as u64, leader.runs().object_bytes());
    bucket.put(&listed_keys(&leader)[0], bytes).await.unwrap();
    assert_eq!(find_value(&leader, 7).await, [0..20]);
    assert!(leader.runs().list()[0].is_damaged);
}

#[tokio::test]
async fn a_lookup_a_merge_and_a_sweep_each_find_a_deleted_run_which_is_then_built_again() {
    for finder in ["lookup", "merge", "sweep"] {
        let bucket = bucket("memory:");
        let leader = chain_up_to(&bucket, 40).await;
        publish(&leader, builder(0..20), 0).await.unwrap();
        bucket.delete_many(&listed_keys(&leader)).await.unwrap();
        let report = verify(&bucket).await;
        assert_eq!(report.findings.counts[&FindingKind::DamagedRun], 1);
        match finder {
            "lookup" => assert_eq!(find_value(&leader, 7).await, [0..40]),
            "merge" => publish(&leader, builder(20..40), 0).await.unwrap(),
            _ => leader.sweeper().sweep(0, 0).await.unwrap(),
        }
        let missing = leader.runs().missing(&fields()).remove(0);
        assert_eq!(missing.start, 0, "{finder}");
        publish(&leader, builder(missing), 0).await.unwrap();
        assert_eq!(covered(&leader), [0..40]);
        assert_eq!(find_value(&leader, 7).await, [7..8]);
    }
}

#[tokio::test]
async fn an_outage_or_a_refusal_makes_one_lookup_scan_and_drops_no_run() {
    for fault in [Fault::Before, Fault::Denied, Fault::SlowDown, Fault::Cut] {
        let (store, bucket) = faulty();
        let leader = chain_up_to(&bucket, 20).await;
        publish(&leader, builder(0..20), 0).await.unwrap();
        store.plan(On::Get, "/runs/", [Some(fault); 100]);
        assert_eq!(find_value(&leader, 7).await, [0..20]);
        leader.runs().prune(Some(&fields()), 0, 0).await.unwrap();
        store.heal();
        // One damaged response may be the network's fault.
        store.plan(On::Get, "/runs/", [Some(Fault::Damage)]);
        assert_eq!(find_value(&leader, 7).await, [7..8]);
    }
}

#[tokio::test]
async fn a_run_that_the_store_refuses_to_read_does_not_stop_the_index() {
    let (store, bucket) = faulty();
    let leader = chain_up_to(&bucket, 40).await;
    publish(&leader, builder(0..20), 0).await.unwrap();
    store.plan(On::Get, &listed_keys(&leader)[0], [Some(Fault::Denied); 10]);
    publish(&leader, builder(20..40), 0).await.unwrap();
    assert_eq!(covered(&leader), [0..20, 20..40]);
}
