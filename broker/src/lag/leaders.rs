//! Asks the leaders of partitions what follows the groups' offsets.
//!
//! **Retries**: none. If a leader does not respond, the lag in its partitions is unknown.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use futures::future::join_all;
use strandline_calls::Refusal;
use strandline_hosting::{Backlog, BacklogQuery};
use strandline_types::{BrokerId, Offset, TopicId};

use crate::broker::Broker;
use crate::cluster::peers::Peers;
use crate::lag::bounds::high_watermarks;
use crate::lag::positions::{Answer, Group, Place};

/// A leader needs up to two seconds.
const TIMEOUT: Duration = Duration::from_secs(3);
const MAX_IDLE_PEERS: usize = 2;

strandline_calls::calls! {
    /// Counts the records after offsets in the broker's led partitions.
    pub(crate) AskBacklogs(BacklogQuery) -> Vec<Option<Backlog>>, "backlogs";
}

/// A topic, a partition index and an offset.
type Question = (TopicId, i32, Offset);

/// Answers [`AskBacklogs`].
pub(crate) async fn answer(broker: &Broker, query: &BacklogQuery) -> Vec<Option<Backlog>> {
    Box::pin(broker.lag.backlogs.measure(&broker.host(), query)).await
}

/// Adds the leaders' answers to the groups, whose offsets are older and therefore not ahead of them.
pub(crate) async fn measure(broker: &Broker, groups: &mut [Group], must_explain: bool) {
    let peers = broker.lag.idle_peers.lock().pop();
    let peers = peers.unwrap_or_else(|| broker.peers());
    let mut calls = Vec::new();
    for (leader, places) in by_leader(broker, groups) {
        let query = BacklogQuery {
            places: places.into_iter().collect(),
            must_explain,
        };
        let peers = &peers;
        calls.push(async move { (leader, ask(broker, peers, leader, query).await) });
    }
    let mut answers = HashMap::new();
    for (leader, answered) in join_all(calls).await {
        match answered {
            Ok(answered) => answers.extend(answered),
            Err(error) => {
                tracing::debug!(%leader, %error, "cannot count the backlogs of a leader's partitions: their consumer lag is unknown");
            }
        }
    }
    for place in groups.iter_mut().flat_map(|group| &mut group.places) {
        place.answer = answers.get(&question(place)).copied();
    }
    let mut idle = broker.lag.idle_peers.lock();
    if idle.len() < MAX_IDLE_PEERS {
        idle.push(peers);
    }
}

fn question(place: &Place) -> Question {
    let offset = place.progress.unread_from();
    (place.topic.id(), place.partition, offset)
}

/// Returns the distinct questions for each running leader.
fn by_leader(broker: &Broker, groups: &[Group]) -> BTreeMap<BrokerId, BTreeSet<Question>> {
    let image = broker.image();
    let mut questions = BTreeMap::<_, BTreeSet<_>>::new();
    for place in groups.iter().flat_map(|group| &group.places) {
        if let Some(leader) = place.leader(&image) {
            questions.entry(leader).or_default().insert(question(place));
        }
    }
    questions
}

async fn ask(
    broker: &Broker,
    peers: &Peers,
    leader: BrokerId,
    query: BacklogQuery,
) -> Result<Vec<(Question, Answer)>, Refusal> {
    let call = AskBacklogs(query);
    let backlogs = match broker.replay() {
        // Its partitions are not hosted, so they tell only their ends.
        Some(_) => Err(Refusal::TooOld),
        None if leader == broker.node_id => Ok(answer(broker, &call.0).await),
        None => peers.ask(leader, &call, TIMEOUT).await,
    };
    let places = call.0.places;
    if let Err(Refusal::TooOld) = backlogs {
        let mut partitions = Vec::from_iter(places.iter().map(|place| (place.0, place.1)));
        partitions.dedup();
        let ends = high_watermarks(broker, peers, &partitions).await;
        let each = places.into_iter().filter_map(|place| {
            let end = ends.get(&(place.0, place.1))?;
            Some((place, Answer::HighWatermark(*end)))
        });
        return Ok(each.collect());
    }
    let each = places.into_iter().zip(backlogs?);
    let each = each.filter_map(|(place, backlog)| Some((place, Answer::Counted(backlog?))));
    Ok(each.collect())
}
