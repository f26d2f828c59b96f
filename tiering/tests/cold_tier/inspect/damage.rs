//! Tests that verification finds each kind of damage, and names only the damaged object.

use strandline_bucket::testing::{Fault, On};
use strandline_tiering::FindingKind::{
    Cluster, Corrupt, Foreign, Gap, Missing, NewerVersion, Orphan, Recent, UnfinishedCopy,
    Unreadable, Unrelated,
};
use strandline_tiering::{InspectError, VerifyProgress, verify_bucket};
use uuid::Uuid;

use super::{EPOCH_AT, VERSIONS_AT, fill, found, keys, objects, patch, put, verify, verify_at};
use crate::support::{Log, Spec, bucket, faulty, id, lead, small, stores, tier};

#[tokio::test]
async fn released_buckets_are_healthy_and_their_gap_is_reported() {
    for (version, gaps) in [
        ("0.1.0", vec![]),
        ("0.2.0", vec![(200, 209)]),
        ("0.3.0", vec![(200, 209)]),
        ("0.4.0", vec![(200, 209)]),
    ] {
        let root = env!("CARGO_MANIFEST_DIR");
        let report = verify(&bucket(&format!("file://{root}/tests/buckets/{version}"))).await;
        assert_eq!((report.findings.problems, report.segments), (0, 9));
        let found = report.findings.listed.iter().filter(|f| f.kind == Gap);
        assert_eq!(found.filter_map(|f| f.offsets).collect::<Vec<_>>(), gaps);
    }
}

#[tokio::test]
async fn damaged_truncated_extended_and_replaced_objects_are_corrupt() {
    for (bucket, _dir) in stores() {
        fill(&bucket, 0).await;
        fill(&bucket, 1).await;
        let others = objects(&bucket, 1, "").await;
        for (key, other) in objects(&bucket, 0, "").await.iter().zip(others) {
            let good = bucket.get(key).await.unwrap().to_vec();
            let mut flipped = good.clone();
            flipped[good.len() / 2] ^= 1;
            // The other partition has the same records at the same offsets.
            let foreign = bucket.get(&other).await.unwrap().to_vec();
            let half = good[..good.len() / 2].to_vec();
            for bad in [flipped, half, Vec::new(), good.repeat(2), foreign] {
                put(&bucket, key, &bad).await;
                assert_eq!(found(&verify(&bucket).await), [(Corrupt, &**key)]);
            }
            put(&bucket, key, &good).await;
        }
        let report = verify(&bucket).await;
        assert_eq!(found(&report), []);
        assert_eq!((report.partitions, report.segments), (2, 20));
    }
}

#[tokio::test]
async fn every_chunk_of_a_large_object_is_checked() {
    let bucket = bucket("memory:");
    let leader = lead(&tier(small(&bucket)), id(0), 1).await;
    Log::new(&[vec![Spec::plain(1, 1 << 20, 0); 18]])
        .upload(&leader)
        .await;
    let key = &objects(&bucket, 0, "0").await[0];
    let good = bucket.get(key).await.unwrap();
    assert_eq!(verify(&bucket).await.bytes, good.len() as u64);
    for at in [0, 15 << 20, 17 << 20, good.len() - 1000, good.len() - 11] {
        let mut bad = good.to_vec();
        bad[at] ^= 1;
        put(&bucket, key, &bad).await;
        assert_eq!(found(&verify(&bucket).await)[0], (Corrupt, &**key));
    }
}

#[tokio::test]
async fn missing_segments_lists_and_chains_are_found() {
    let bucket = bucket("memory:");
    fill(&bucket, 0).await;
    let lost = [
        objects(&bucket, 0, "0").await.remove(5),
        objects(&bucket, 0, "sealed").await.remove(0),
    ];
    bucket.delete_many(&lost).await.unwrap();
    let report = verify(&bucket).await;
    assert_eq!(found(&report), [(Missing, &*lost[0]), (Missing, &*lost[1])]);
    let first = &report.findings.listed[0];
    assert_eq!(first.partition.as_deref(), Some("flights-0"));
    assert_eq!(first.offsets, Some((100, 119)));
    let manifests = objects(&bucket, 0, "manifest").await;
    bucket.delete_many(&manifests).await.unwrap();
    assert_eq!(
        found(&verify_at(&bucket, 0).await),
        [(Missing, &*keys(0).manifests())]
    );
}

#[tokio::test]
async fn newer_versions_lower_epochs_overlaps_and_holes_are_found() {
    let bucket = bucket("memory:");
    fill(&bucket, 0).await;
    let key = objects(&bucket, 0, "manifest").await.pop().unwrap();
    let good = bucket.get(&key).await.unwrap();
    let base = good.windows(8).position(|w| w == 180_i64.to_be_bytes());
    let base = base.unwrap();
    for (at, value, kind, text) in [
        (VERSIONS_AT, &[0, 99, 0, 99][..], NewerVersion, "99"),
        (EPOCH_AT, &[0; 4], Corrupt, "T-3"),
        (base, &179_i64.to_be_bytes(), Corrupt, "T-1"),
        (base, &181_i64.to_be_bytes(), Corrupt, "T-1"),
    ] {
        patch(&bucket, &key, at, value).await;
        let report = verify(&bucket).await;
        assert_eq!(found(&report), [(kind, &*key)]);
        assert!(report.findings.listed[0].detail.contains(text));
        put(&bucket, &key, &good).await;
    }
}

#[tokio::test]
async fn unreferenced_objects_are_classified_by_name_and_age() {
    let (bucket, dir) = stores().pop().unwrap();
    fill(&bucket, 0).await;
    let orphan = keys(0).absolute(&format!("{:020}-{:010}-{}", 20, 1, Uuid::nil()));
    let foreign = keys(0).absolute("notes.txt");
    let killed = format!("{orphan}#1");
    for key in [&*orphan, &foreign, "photos/cat", "probe/1"] {
        put(&bucket, key, b"x").await;
    }
    let root = dir.as_ref().unwrap().path().join("bucket");
    std::fs::write(root.join(&killed), "x").unwrap();
    for (before_ms, kind, problems) in [(0, Recent, 1), (i64::MAX, Orphan, 3)] {
        let report = verify_at(&bucket, before_ms).await;
        assert_eq!(
            found(&report),
            [
                (Foreign, &*foreign),
                (kind, &orphan),
                (kind, &killed),
                (Unrelated, "photos/")
            ]
        );
        assert_eq!(report.findings.problems, problems);
    }
}

#[tokio::test]
async fn report_counts_all_findings_but_lists_a_limited_number() {
    let bucket = bucket("memory:");
    fill(&bucket, 0).await;
    for number in 0..1100 {
        put(&bucket, &keys(0).absolute(&format!("x{number}")), b"").await;
    }
    let findings = verify(&bucket).await.findings;
    assert_eq!((findings.problems, findings.listed.len()), (1100, 1000));
}

#[tokio::test]
async fn denied_read_is_a_problem_but_damage_in_transit_is_not() {
    let (store, bucket) = faulty();
    fill(&bucket, 0).await;
    let all = objects(&bucket, 0, "").await;
    store.plan(On::Get, &all[0], [Some(Fault::Denied)]);
    for key in &all[1..] {
        store.plan(On::Get, key, [Some(Fault::Damage)]);
    }
    assert_eq!(found(&verify(&bucket).await), [(Unreadable, &*all[0])]);
    assert!(store.all_faults_injected());
}

#[tokio::test]
async fn unfinished_copy_and_second_cluster_are_reported() {
    let bucket = bucket("memory:");
    fill(&bucket, 0).await;
    let mut options = small(&bucket);
    options.cluster_id = "other".into();
    let mark = format!("unfinished copy of {}", Uuid::nil());
    put(&bucket, &tier(options).identity_key(), mark.as_bytes()).await;
    let counts = verify(&bucket).await.findings.counts;
    assert_eq!(counts, [(UnfinishedCopy, 1), (Cluster, 2)].into());
}

#[tokio::test]
async fn bucket_without_strandline_data_is_an_error() {
    let bucket = bucket("memory:");
    put(&bucket, "2024/photos/may/1/cat", b"x").await;
    let result = verify_bucket(&bucket, 0, &VerifyProgress::default()).await;
    assert!(matches!(result, Err(InspectError::Empty)), "{result:?}");
}
