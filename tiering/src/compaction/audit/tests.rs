//! Tests that the audit refuses each kind of wrong removal.

use strandline_records::Attributes;

use super::*;

const TRANSACTIONAL: i16 = 0x10;
const MARKER: i16 = 0x30;

fn batch(base_offset: Offset, record_count: i32, attributes: i16) -> BatchHeader {
    BatchHeader {
        base_offset,
        batch_length: 0,
        partition_leader_epoch: 1,
        magic: 2,
        crc: 0,
        attributes: Attributes(attributes),
        last_offset_delta: record_count - 1,
        base_timestamp: 0,
        max_timestamp: 0,
        producer_id: 7,
        producer_epoch: 0,
        base_sequence: 0,
        record_count,
    }
}

fn keeps(audit: &mut Audit, old: BatchHeader, record_count: i32, evidence: Evidence) -> bool {
    let new = (record_count > 0).then_some(BatchHeader {
        record_count,
        ..old
    });
    audit.check(&old, new.as_ref(), evidence).is_ok()
}

// K-1
#[test]
fn a_batch_loses_exactly_the_records_that_the_evidence_names() {
    let none = Evidence::default();
    for (evidence, allowed) in [
        (none, vec![5]),
        (
            Evidence {
                overwritten: 2,
                ..none
            },
            vec![3],
        ),
        (
            Evidence {
                overwritten: 2,
                expired: 1,
                ..none
            },
            vec![2, 3],
        ),
        (
            Evidence {
                is_aborted: true,
                ..none
            },
            vec![0],
        ),
        (
            Evidence {
                is_aborted: true,
                is_undecided: true,
                ..none
            },
            vec![5],
        ),
    ] {
        let passes = |kept: &i32| keeps(&mut Audit::default(), batch(0, 5, 0), *kept, evidence);
        assert_eq!(
            (0..=6).filter(passes).collect::<Vec<_>>(),
            allowed,
            "{evidence:?}"
        );
    }
}

// L-44
#[test]
fn a_marker_goes_only_after_its_records_and_its_horizon() {
    for (overwritten, expired, may_go) in [(2, 1, true), (1, 1, false), (2, 0, false)] {
        let mut audit = Audit::default();
        let none = Evidence::default();
        let records = batch(0, 2, TRANSACTIONAL);
        assert!(keeps(
            &mut audit,
            records,
            2 - overwritten,
            Evidence {
                overwritten,
                ..none
            }
        ));
        assert_eq!(
            keeps(
                &mut audit,
                batch(2, 1, MARKER),
                0,
                Evidence { expired, ..none }
            ),
            may_go
        );
    }
}

// K-2
#[test]
fn batches_keep_their_order_and_their_identity() {
    let old = batch(10, 5, 0);
    let none = Evidence::default();
    for new in [
        BatchHeader {
            base_offset: 11,
            ..old
        },
        BatchHeader {
            last_offset_delta: 3,
            ..old
        },
        BatchHeader {
            partition_leader_epoch: 2,
            ..old
        },
        BatchHeader {
            base_sequence: 1,
            ..old
        },
        batch(10, 5, TRANSACTIONAL),
    ] {
        assert!(
            Audit::default().check(&old, Some(&new), none).is_err(),
            "{new:?}"
        );
    }
    let mut audit = Audit::default();
    assert!(keeps(&mut audit, old, 5, none) && !keeps(&mut audit, batch(14, 1, 0), 1, none));
}
