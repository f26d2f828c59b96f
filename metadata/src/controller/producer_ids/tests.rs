use super::*;
use crate::tests::fixtures::{apply, brokers};

// T-5
#[test]
fn blocks_are_consecutive_and_need_the_current_broker_epoch() {
    let mut image = brokers(1);
    for block in 0..3 {
        let (records, reply) = allocate(&image, BrokerId(0), 10, 0).unwrap();
        assert_eq!(
            reply,
            ProducerIdBlock {
                first: block * 1000,
                count: 1000
            }
        );
        image = apply(&image, &records);
    }
    let stale = allocate(&image, BrokerId(0), 9, 0);
    assert_eq!(
        stale,
        Err(RequestError::StaleBrokerEpoch {
            given: 9,
            current: 10
        })
    );
    let unknown = allocate(&image, BrokerId(5), 10, 0);
    assert_eq!(unknown, Err(RequestError::BrokerIdNotRegistered(5)));
}

#[test]
fn ids_that_a_broker_has_seen_are_not_given_again() {
    let image = brokers(1);
    for (seen, first) in [(0, 0), (1, 1000), (5401, 6000)] {
        let (records, block) = allocate(&image, BrokerId(0), 10, seen).unwrap();
        assert_eq!(block.first, first);
        let image = apply(&image, &records);
        let (_, next) = allocate(&image, BrokerId(0), 10, first + 1000).unwrap();
        assert_eq!(next.first, first + 1000);
    }
    assert!(allocate(&image, BrokerId(0), 10, i64::MAX).is_err());
}
