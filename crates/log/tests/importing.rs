//! Tests a log whose offsets another cluster assigns (I-1, I-2).

use strandline_log::{AppendError, LogConfig};
use strandline_records::{Batch, EndTransactionMarker};

use crate::support::{Fixture, Spec, small, stored};

fn in_transaction(offset: i64) -> Batch {
    let spec = Spec {
        producer: Some((strandline_log::IMPORTED_PRODUCER, 0, 0)),
        transactional: true,
        ..Spec::default()
    };
    Batch::from_bytes(stored(spec.build(), offset)).unwrap()
}

#[test]
fn only_one_side_assigns_offsets_at_a_time() {
    let mut fixture = Fixture::new(
        LogConfig {
            is_importing: true,
            ..small()
        },
        0,
    );
    fixture
        .log()
        .appender()
        .append_imported(in_transaction(7), 0, 0, 0)
        .unwrap();
    fixture.written();
    fixture.reopen_after_crash();
    let log = fixture.log();
    assert!(matches!(
        fixture.append(Spec::default().build()),
        Err(AppendError::Importing)
    ));
    let abort = EndTransactionMarker {
        committed: false,
        coordinator_epoch: 0,
    };
    fixture.append(abort.to_batch(1, 0, 0).unwrap()).unwrap();
    for (offset, expected_end) in [(9, 0), (7, 8), (1 << 40, 8)] {
        assert!(
            log.appender()
                .append_imported(in_transaction(offset), expected_end, 0, 0)
                .is_err()
        );
    }
    assert_eq!(
        (
            log.appender().abort_imported(0, 0).unwrap(),
            log.log_end_offset()
        ),
        (0, 8)
    );

    log.update_config(small());
    assert!(
        log.appender()
            .append_imported(in_transaction(8), 8, 0, 0)
            .is_err()
    );
    assert_eq!(
        [(); 2].map(|()| log.appender().abort_imported(0, 0).unwrap()),
        [1, 0]
    );
    assert_eq!(fixture.put(Spec::default().build()).base_offset, 9);
    assert_eq!(
        log.aborts().aborted_transactions(0, 10).unwrap()[0].first_offset,
        7
    );
}
