//! Tests that the transaction coordinator is deterministic: the same history produces identical
//! responses, records, markers and deadlines.
//!
//! Each hash map has its own iteration order, even within one process. If that order affects any
//! output, the two runs differ.

use proptest::prelude::*;
use strandline_coordinator::Producer;
use strandline_transaction_coordinator::{
    AddPartitionsRequest, EndTxnRequest, InitProducerIdRequest, Reply, Request,
};

use crate::harness::{Harness, TIMEOUT_MS, V0, V2, topic_partition};

const IDS: usize = 5;

#[derive(Debug, Clone)]
enum Step {
    Init(usize),
    Add(usize, Vec<i32>),
    End(usize, bool),
    RunFor(i64),
    FailOver,
}

fn step() -> impl Strategy<Value = Step> {
    let id = 0..IDS;
    let partitions = prop::collection::vec(0..20, 1..9);
    prop_oneof![
        3 => id.clone().prop_map(Step::Init),
        6 => (id.clone(), partitions).prop_map(|(id, partitions)| Step::Add(id, partitions)),
        3 => (id, any::<bool>()).prop_map(|(id, commit)| Step::End(id, commit)),
        1 => (0_i64..90_000).prop_map(Step::RunFor),
        1 => Just(Step::FailOver),
    ]
}

struct World {
    harness: Harness,
    producers: [Option<Producer>; IDS],
}

fn name(id: usize) -> String {
    format!("id {id}")
}

impl World {
    fn run(&mut self, step: &Step) {
        match step {
            Step::Init(id) => {
                let request = self
                    .harness
                    .send(Request::InitProducerId(InitProducerIdRequest {
                        transactional_id: name(*id),
                        timeout_ms: TIMEOUT_MS,
                        expected: None,
                    }));
                if let Reply::InitProducerId(Ok(producer)) = self.harness.reply(request) {
                    self.producers[*id] = Some(producer);
                }
            }
            Step::Add(id, partitions) => {
                if let Some(producer) = self.producers[*id] {
                    self.harness
                        .send(Request::AddPartitions(AddPartitionsRequest {
                            transactional_id: name(*id),
                            producer,
                            partitions: partitions.iter().map(|p| topic_partition(*p)).collect(),
                            client_version: V0,
                        }));
                }
            }
            Step::End(id, committed) => {
                if let Some(producer) = self.producers[*id] {
                    let request = self.harness.send(Request::EndTxn(EndTxnRequest {
                        transactional_id: name(*id),
                        producer,
                        committed: *committed,
                        client_version: if id % 2 == 0 { V0 } else { V2 },
                    }));
                    if let Reply::EndTxn(Ok(Some(next))) = self.harness.reply(request) {
                        self.producers[*id] = Some(next);
                    }
                }
            }
            Step::RunFor(ms) => self.harness.run_for(*ms),
            Step::FailOver => self.harness.fail_over(),
        }
    }
}

fn transcript(steps: &[Step]) -> String {
    let mut world = World {
        harness: Harness::new(),
        producers: [None; IDS],
    };
    for step in steps {
        world.run(step);
    }
    // Let the open transactions time out, some of them in the same scan.
    world.harness.run_for(100_000);
    world.harness.transcript
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, ..ProptestConfig::default() })]

    #[test]
    fn the_same_history_gives_the_same_output(steps in prop::collection::vec(step(), 1..60)) {
        prop_assert_eq!(transcript(&steps), transcript(&steps));
    }
}
