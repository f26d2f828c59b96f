//! Asks the coordinators of all brokers about rewound partitions, and answers such questions. Rules: H-10.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{BoxFuture, join_all};
use serde::{Deserialize, Serialize};
use strandline_calls::{Refusal, unavailable};
use strandline_hosting::coordinators::{Answer, Coordinators, Question};
use strandline_metadata::Image;
use strandline_types::{TRANSACTION_STATE_TOPIC, TopicId};

use crate::broker::Broker;
use crate::cluster::peers::Peers;

/// Coordinators that are loading or storing an abort get this long.
const MAX_WAIT: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(50);
/// A frozen broker delays a partition without open transactions no longer than this.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);
const LONG_TIMEOUT: Duration = Duration::from_secs(30);

strandline_calls::calls! {
    /// Makes a broker's coordinators apply the rewinds, and answer for the rewound partitions.
    pub(crate) Settle(Request) -> Reply, "settle_rewinds";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    /// The offset of a metadata image with the rewinds.
    offset: i64,
    questions: Vec<Question>,
    /// The partitions of `__transaction_state` that have answered already.
    answered: Vec<i32>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Reply {
    answered: Vec<i32>,
    answers: Vec<Answer>,
}

/// The coordinators of this broker's cluster.
#[derive(Debug)]
pub(crate) struct AllCoordinators {
    broker: Weak<Broker>,
    peers: Peers,
}

impl AllCoordinators {
    pub(crate) fn of(broker: &Arc<Broker>) -> Self {
        Self {
            broker: Arc::downgrade(broker),
            peers: broker.peers(),
        }
    }
}

impl Coordinators for AllCoordinators {
    fn settle(&self, questions: Vec<Question>) -> BoxFuture<'_, Vec<Answer>> {
        Box::pin(async move {
            match self.broker.upgrade() {
                Some(broker) => ask(&broker, &self.peers, questions).await,
                None => vec![Answer::default(); questions.len()],
            }
        })
    }
}

/// Returns the partitions of `__transaction_state` that have not answered, each with `true` if it may do so soon.
fn silent(image: &Image, answered: &BTreeSet<i32>, asking: &[TopicId]) -> Vec<bool> {
    let Some(topic) = image.topics().by_name(TRANSACTION_STATE_TOPIC) else {
        return Vec::new();
    };
    let silent = (0..)
        .zip(topic.partitions())
        .filter(|partition| !answered.contains(&partition.0));
    let is_coming = |(index, partition): (i32, &strandline_metadata::PartitionImage)| {
        let rewind = image.rewind_history().last_rewind(topic.id(), index);
        // A partition that waits for a restore comes in a later round.
        let is_restored = rewind
            .filter(|rewind| rewind.report.is_some())
            .map(|rewind| rewind.leader_epoch)
            >= partition.unclean_epoch();
        partition
            .leader
            .is_some_and(|id| image.cluster().is_alive(id))
            && is_restored
            && !asking.contains(&topic.id())
    };
    silent.map(is_coming).collect()
}

async fn ask(broker: &Broker, peers: &Peers, questions: Vec<Question>) -> Vec<Answer> {
    let has_open = questions.iter().any(|question| !question.open.is_empty());
    let timeout = if has_open {
        LONG_TIMEOUT
    } else {
        SHORT_TIMEOUT
    };
    let asking: Vec<_> = questions
        .iter()
        .map(|question| question.partition.0)
        .collect();
    let mut answers = vec![Answer::default(); questions.len()];
    let mut answered = BTreeSet::new();
    let mut deadline = pin!(broker.clock.sleep(MAX_WAIT));
    loop {
        let image = broker.metadata.image();
        let call = Settle(Request {
            offset: image.offset(),
            questions: questions.clone(),
            answered: answered.iter().copied().collect(),
        });
        let calls = image
            .cluster()
            .alive_ids()
            .into_iter()
            .map(|id| broker.ask(peers, id, call.clone(), timeout));
        for reply in join_all(calls).await.into_iter().flatten() {
            answered.extend(reply.answered);
            for (all, answer) in answers.iter_mut().zip(reply.answers) {
                all.outcomes.extend(answer.outcomes);
                all.lowered.extend(answer.lowered);
                all.fenced.extend(answer.fenced);
                all.torn.extend(answer.torn);
            }
        }
        let silent = silent(&image, &answered, &asking);
        answers
            .iter_mut()
            .for_each(|answer| answer.is_complete = silent.is_empty());
        if !silent.contains(&true) || deadline.as_mut().now_or_never().is_some() {
            break;
        }
        broker.clock.sleep(POLL).await;
    }
    answers
}

pub(crate) async fn answer(broker: &Broker, request: Request) -> Result<Reply, Refusal> {
    let mut images = broker.metadata.subscribe();
    let caught_up = async {
        images
            .wait_for(|image| image.offset() >= request.offset)
            .await
            .is_ok()
    };
    if broker.clock.timeout(SHORT_TIMEOUT, caught_up).await != Ok(true) {
        return Err(unavailable("its metadata lacks the rewind"));
    }
    broker.transactions.follow_rewinds();
    let mut answers = vec![Answer::default(); request.questions.len()];
    for (group, partition, offset) in broker.groups.lowered_offsets() {
        let asked = request
            .questions
            .iter()
            .zip(&mut answers)
            .filter(|exchange| exchange.0.partition == partition);
        asked.for_each(|(_, answer)| answer.lowered.push((group.to_string(), offset)));
    }
    let transactions = Arc::clone(&broker.transactions);
    let read = move || {
        let answered = transactions.answer(&request.questions, &request.answered, &mut answers);
        Reply { answered, answers }
    };
    broker.io.run(read).await.map_err(unavailable)
}
