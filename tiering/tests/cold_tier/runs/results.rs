//! Tests of what lookups find, against a scan and in the frozen sample.

use std::path::Path;

use proptest::collection::vec;
use proptest::prelude::*;
use strandline_tiering::testing::read_run;
use strandline_tiering::{Candidates, RunBuilder, RunFields, TermGroups};
use strandline_types::Offset;

use super::{
    SLICE_BYTES, builder, builder_with, chain_up_to, covered, fields, find, find_value, keys,
    listed_keys, open, publish, term,
};
use crate::released::copy;
use crate::support::bucket;

/// The values of one record, which fills a slice.
type Values = Vec<i64>;

fn offsets_of(candidates: &Candidates) -> Vec<Offset> {
    candidates.ranges.iter().cloned().flatten().collect()
}

/// Publishes pieces of the records in the order of their ranks, but leaves out those with rank 0.
#[tokio::main(flavor = "current_thread")]
async fn compare_with_scan(records: &[Values], ranks: &[u8], queries: &[Vec<Values>]) {
    let end = records.len() as Offset;
    let mut all = RunBuilder::new(fields(), 0);
    for (offset, values) in (0..).zip(records) {
        let mut next = RunBuilder::new(fields(), offset);
        values.iter().for_each(|value| next.add(term(*value)));
        next.advance(offset + 1, SLICE_BYTES, -1);
        assert!(all.append(next));
    }
    let piece = records.len().div_ceil(ranks.len()) as Offset;
    let mut pieces = Vec::from_iter(ranks.iter().zip(0..).filter(|(rank, _)| **rank > 0));
    pieces.sort();
    let bucket = bucket("memory:");
    let leader = chain_up_to(&bucket, end).await;
    for (_, at) in pieces {
        let part = all.part(at * piece..(at + 1) * piece);
        publish(&leader, part, 0).await.unwrap();
    }
    let is_unindexed = |offset: &Offset| ranks[(offset / piece) as usize] == 0;
    let missing = leader.runs().missing(&fields()).into_iter().flatten();
    assert!(missing.eq((0..end).filter(is_unindexed)));
    for query in queries {
        let terms = |group: &Values| group.iter().copied().map(term).collect();
        let groups = Vec::from_iter(query.iter().map(terms));
        let matches = |offset: &Offset| {
            let values = &records[*offset as usize];
            query
                .iter()
                .all(|group| group.iter().any(|value| values.contains(value)))
        };
        let mut found = find(&leader, 0..end, &groups).await;
        let expected = (0..end).filter(|offset| matches(offset) || is_unindexed(offset));
        assert_eq!(offsets_of(&found), Vec::from_iter(expected));
        all.narrow(&mut found, &TermGroups::new(&groups));
        assert_eq!(offsets_of(&found), Vec::from_iter((0..end).filter(matches)));
        assert_eq!(found.unindexed, []);
    }
    assert_eq!(
        crate::inspect::verify(&bucket).await.runs as usize,
        covered(&leader).len()
    );
}

fn value() -> impl Strategy<Value = i64> {
    prop_oneof![0_i64..3, 0_i64..2000]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    // SE-10
    #[test]
    fn runs_that_were_merged_in_any_order_find_what_a_scan_finds(
        records in vec(vec(value(), 0..10), 10..1200),
        ranks in vec(0_u8..8, 1..10),
        queries in vec(vec(vec(value(), 1..30), 1..3), 4),
    ) {
        compare_with_scan(&records, &ranks, &queries);
    }
}

#[tokio::test]
async fn frequent_values_displace_no_other_value() {
    let bucket = bucket("memory:");
    let leader = chain_up_to(&bucket, 20_000).await;
    let frequent = [0, 1 << 24, 1 << 63, u64::MAX - (1 << 24), u64::MAX];
    let mut builder = RunBuilder::new(fields(), 0);
    for offset in 0..20_000 {
        frequent.iter().for_each(|term| builder.add(*term));
        builder.add(term(offset));
        builder.advance(offset + 1, SLICE_BYTES, -1);
    }
    publish(&leader, builder, 0).await.unwrap();
    for term in frequent {
        let found = find(&leader, 0..20_000, &[vec![term]]).await;
        assert_eq!((found.ranges, found.unindexed), (vec![0..20_000], vec![]));
    }
    for value in (0..20_000).step_by(511) {
        assert_eq!(find_value(&leader, value).await, [value..value + 1]);
    }
    let all = Vec::from_iter((0..20_000).map(term));
    assert_eq!(find(&leader, 0..20_000, &[all]).await.ranges, [0..20_000]);
}

#[tokio::test]
async fn runs_of_earlier_fields_serve_until_new_ones_cover_them() {
    let bucket = bucket("memory:");
    let leader = chain_up_to(&bucket, 100).await;
    publish(&leader, builder(0..100), 0).await.unwrap();
    let other = RunFields {
        terms_version: 2,
        ..fields()
    };
    let without_terms = |start, end| {
        let mut builder = RunBuilder::new(other.clone(), start);
        builder.advance(end, 0, -1);
        builder
    };
    publish(&leader, without_terms(50, 100), 0).await.unwrap();
    leader.runs().prune(Some(&other), 0, 0).await.unwrap();
    assert_eq!(leader.runs().missing(&other), [0..50]);
    assert_eq!(find_value(&leader, 70).await, [70..71]);
    publish(&leader, without_terms(0, 50), 0).await.unwrap();
    assert_eq!(covered(&leader), [0..100]);
    assert_eq!(find_value(&leader, 70).await, [0..100]);
    let any = |_: &RunFields| Some(TermGroups::new(&[vec![term(70)]]));
    assert_eq!(
        leader.runs().candidates(0..110, any).await.ranges,
        [100..110]
    );
}

#[test]
fn a_part_of_a_builder_keeps_the_terms_of_the_slices_that_it_cuts() {
    let whole = builder_with(0..30, 8);
    let mut rest = whole.part(10..Offset::MAX);
    assert!(!rest.append(builder(31..32)));
    assert!(rest.append(builder_with(30..34, 8)));
    for (value, expected) in [(9, vec![0..16, 34..40]), (33, vec![0..10, 24..40])] {
        let mut found = Candidates::all(0..40);
        rest.narrow(&mut found, &TermGroups::new(&[vec![term(value)]]));
        assert_eq!(found.ranges, expected);
    }
}

/// The sample stands for the buckets of every release with this format, so it must never change.
#[tokio::test]
async fn the_frozen_sample_finds_its_terms() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/runs/version-1");
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{}", folder.path().display());
    if !sample.exists() {
        let leader = chain_up_to(&bucket(&url), 2100).await;
        publish(&leader, builder_with(0..2048, 4), 0).await.unwrap();
        publish(&leader, builder(2048..2050), 0).await.unwrap();
        copy(folder.path(), &sample);
        panic!("the sample was missing");
    }
    copy(&sample, folder.path());
    let bucket = bucket(&url);
    let leader = open(&bucket, 1).await;
    for value in (0..2048).step_by(28) {
        assert_eq!(
            find_value(&leader, value + 1).await,
            [value..value + 4, 2050..2100]
        );
    }
    assert_eq!(find_value(&leader, 2048).await, [2048..2049, 2050..2100]);
    assert_eq!(crate::inspect::verify(&bucket).await.runs, 2);
    let manifest = bucket.get(&keys().manifest(3)).await.unwrap();
    let object = bucket.get(&listed_keys(&leader)[0]).await.unwrap();
    let length = (manifest.len() as u16).to_be_bytes();
    assert_eq!(
        read_run(&[&length[..], &manifest, &object].concat()),
        Some(())
    );
}
