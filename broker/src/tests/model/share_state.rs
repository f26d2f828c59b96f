//! Tests of requests that reach a share coordinator late.

use strandline_share::{ShareKey, StateError, StateRequest};
use strandline_types::{BrokerId, SHARE_GROUP_STATE_TOPIC, TopicId};

use crate::cluster::auto_create::create_internal;
use crate::cluster::peers::Sender;
use crate::tests::model::client::Deadline;
use crate::tests::model::world::World;

// SG-24
#[tokio::test]
async fn a_late_deletion_or_reset_leaves_newer_state_alone() {
    let world = World::coordinating("g").await;
    let broker = world.broker();
    create_internal(broker, SHARE_GROUP_STATE_TOPIC)
        .await
        .unwrap();
    let me = Sender::decode(&broker.peers().stamp()).unwrap();
    let send = async |broker_id, number, request| {
        let key = ShareKey {
            group_id: "g".into(),
            topic_id: TopicId::ZERO,
            partition: 0,
        };
        let sender = Sender {
            broker_id,
            number,
            ..me.clone()
        };
        let mut replies = broker
            .share_states
            .serve(Some(&sender), vec![(0, key, request)])
            .await;
        replies.remove(0).map(|state| state.start_offset)
    };
    let deadline = Deadline::begin();
    while send(me.broker_id, 5, StateRequest::Reset { start_offset: 7 })
        .await
        .is_err()
    {
        assert!(!deadline.is_over(), "no coordinator");
        tokio::task::yield_now().await;
    }

    for (sender, number) in [(me.broker_id, 4), (BrokerId(99), 6)] {
        for late in [
            StateRequest::Delete,
            StateRequest::Reset { start_offset: 9 },
        ] {
            assert_eq!(
                send(sender, number, late).await,
                Err(StateError::Unavailable)
            );
        }
    }

    assert_eq!(
        send(BrokerId(99), 7, StateRequest::Describe).await,
        Ok(Some(7))
    );
    assert_eq!(send(me.broker_id, 6, StateRequest::Delete).await, Ok(None));
}
