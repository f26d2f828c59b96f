//! Tests that the controller is deterministic: the same requests produce identical records and
//! replies.
//!
//! The test runs the same requests twice. Each hash map has its own iteration order, so the two
//! runs differ if any output depends on that order.

use std::fmt::{Debug, Write as _};

use proptest::prelude::*;
use strandline_types::{BrokerId, TopicId};
use uuid::Uuid;

use super::fixtures::{Validator, apply, brokers, listener, new_topic};
use crate::controller::cluster::{BrokerRegistration, register};
use crate::controller::configs::{
    AlterConfigs, ConfigAlteration, ConfigChange, ConfigOp, alter_configs,
};
use crate::controller::topics::{
    CreateTopics, NewPartitions, TopicRef, create_partitions, create_topics, delete_topics,
};
use crate::controller::{Decision, producer_ids};
use crate::image::Image;
use crate::record::{ConfigResource, ConfigResourceType};

#[derive(Debug, Clone)]
enum Request {
    /// Creates the topics with these numbers, which may include duplicates.
    Create(Vec<u8>),
    Delete(Vec<u8>),
    Grow(Vec<u8>),
    Configure(Vec<u8>),
    Register(u8),
    ProducerIds(u8),
}

fn request() -> impl Strategy<Value = Request> {
    let topics = || prop::collection::vec(0_u8..12, 1..10);
    prop_oneof![
        4 => topics().prop_map(Request::Create),
        2 => topics().prop_map(Request::Delete),
        2 => topics().prop_map(Request::Grow),
        3 => topics().prop_map(Request::Configure),
        1 => (0_u8..5).prop_map(Request::Register),
        1 => (0_u8..5).prop_map(Request::ProducerIds),
    ]
}

struct World {
    image: Image,
    transcript: String,
    last_id: u128,
}

fn name(topic: u8) -> String {
    format!("topic-{topic}")
}

impl World {
    fn take(&mut self, request: &Request) {
        match request {
            Request::Create(topics) => {
                let topics = topics.iter().map(|n| new_topic(&name(*n), 3, 2));
                let request = CreateTopics {
                    topics: topics.collect(),
                    ..CreateTopics::default()
                };
                let last_id = &mut self.last_id;
                let new_id = || {
                    *last_id += 1;
                    TopicId(Uuid::from_u128(*last_id))
                };
                let decision = create_topics(&self.image, &request, &Validator, new_id);
                self.commit(decision);
            }
            Request::Delete(topics) => {
                let topics: Vec<_> = topics.iter().map(|n| TopicRef::Name(name(*n))).collect();
                self.commit(delete_topics(&self.image, &topics));
            }
            Request::Grow(topics) => {
                let grown = topics.iter().map(|n| NewPartitions {
                    name: name(*n),
                    count: 4,
                    assignments: None,
                });
                let topics: Vec<_> = grown.collect();
                self.commit(create_partitions(&self.image, &topics, false));
            }
            Request::Configure(topics) => {
                let resources = topics.iter().map(|n| (resource(*n), alteration(*n)));
                let request = AlterConfigs {
                    resources: resources.collect(),
                    validate_only: false,
                };
                self.commit(alter_configs(&self.image, &request, &Validator));
            }
            Request::Register(id) => {
                self.last_id += 1;
                let request = BrokerRegistration {
                    broker_id: BrokerId(i32::from(*id)),
                    incarnation_id: Uuid::from_u128(self.last_id),
                    listeners: vec![listener()],
                    rack: None,
                    log_dirs: Vec::new(),
                    features: Vec::new(),
                    fenced: false,
                    last_epoch: -1,
                    vouches_for: Vec::new(),
                    retention: None,
                    defaults: Vec::new(),
                };
                self.commit(register(&self.image, &request, &Validator));
            }
            Request::ProducerIds(id) => {
                let id = BrokerId(i32::from(*id));
                let epoch = self.image.cluster().broker(id).map_or(-1, |b| b.epoch);
                self.commit(producer_ids::allocate(&self.image, id, epoch, 0));
            }
        }
    }

    fn commit<T: Debug>(&mut self, decision: Decision<T>) {
        writeln!(self.transcript, "{decision:?}").unwrap();
        if let Ok((records, _)) = decision {
            self.image = apply(&self.image, &records);
        }
    }
}

fn resource(topic: u8) -> ConfigResource {
    ConfigResource {
        kind: ConfigResourceType::Topic,
        name: name(topic),
    }
}

fn alteration(topic: u8) -> ConfigAlteration {
    let change = |name: &str, value: &str| ConfigChange {
        name: name.to_owned(),
        op: ConfigOp::Set,
        value: Some(value.to_owned()),
    };
    if topic.is_multiple_of(3) {
        ConfigAlteration::Replace(Vec::new())
    } else {
        let number = topic.to_string();
        ConfigAlteration::Incremental(vec![change("number", &number), change("list", "x")])
    }
}

fn transcript(requests: &[Request]) -> String {
    let mut world = World {
        image: brokers(4),
        transcript: String::new(),
        last_id: 1000,
    };
    for request in requests {
        world.take(request);
    }
    write!(world.transcript, "{:?}", world.image).unwrap();
    world.transcript
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn the_same_requests_give_the_same_output(requests in prop::collection::vec(request(), 1..30)) {
        prop_assert_eq!(transcript(&requests), transcript(&requests));
    }
}
