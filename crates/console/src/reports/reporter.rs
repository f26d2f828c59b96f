//! Answers questions about this broker, and puts them to the others.
//!
//! **Retries**: none. A broker that does not answer in time is reported as silent.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::join_all;
use serde::Serialize;
use serde::de::DeserializeOwned;
use strandline_reports::clients::ClientDelays;
use strandline_types::BrokerId;
use tokio::sync::Semaphore;

use crate::access::logins::Logins;
use crate::backend::Node;
use crate::error::{Result, unavailable};
use crate::model::lists::Freshness;
use crate::model::topics::Removal;
use crate::reports::messages::{Question, Reading};
use crate::reports::meter::Meter;
use crate::reports::replays::Replays;
use crate::reports::{removal, status, usage};

/// The threads that reports may occupy, even if a disk hangs.
const THREADS: usize = 8;

pub(crate) struct Reporter {
    pub(crate) node: Node,
    pub(crate) logins: Logins,
    pub(crate) meter: Arc<Meter>,
    replays: Arc<Replays>,
    started: (Instant, i64),
    threads: Arc<Semaphore>,
}

/// The answers of the running brokers.
pub(crate) struct Answers<T> {
    pub(crate) each: Vec<(BrokerId, T)>,
    pub(crate) freshness: Freshness,
}

impl Reporter {
    pub(crate) fn new(node: Node, replays: Arc<Replays>) -> Self {
        Self {
            logins: Logins::new(&node),
            meter: Arc::new(Meter::new(node.clone())),
            started: (node.host.clock.instant(), node.host.clock.now_ms()),
            threads: Arc::new(Semaphore::new(THREADS)),
            node,
            replays,
        }
    }

    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        broker: BrokerId,
        question: &Question,
    ) -> Result<T> {
        serde_json::from_slice(&self.call(broker, question).await?).map_err(unavailable)
    }

    pub(crate) async fn ask_all<T: DeserializeOwned>(&self, question: &Question) -> Answers<T> {
        let mut freshness = Freshness {
            as_of_ms: self.node.host.clock.now_ms(),
            silent_brokers: Vec::new(),
        };
        let mut each = Vec::new();
        for (id, answer) in self.call_all(question).await {
            match answer.and_then(|bytes| serde_json::from_slice(&bytes).map_err(unavailable)) {
                Ok(answer) => each.push((id, answer)),
                Err(_) => freshness.silent_brokers.push(id.0),
            }
            // A large answer takes milliseconds to decode.
            tokio::task::yield_now().await;
        }
        Answers { each, freshness }
    }

    async fn call_all(&self, question: &Question) -> Vec<(BrokerId, Result<Bytes>)> {
        let ids = Vec::from_iter(
            self.node
                .metadata
                .image()
                .cluster()
                .unfenced_brokers()
                .map(|broker| broker.id),
        );
        join_all(
            ids.into_iter()
                .map(|id| async move { (id, self.call(id, question).await) }),
        )
        .await
    }

    async fn call(&self, broker: BrokerId, question: &Question) -> Result<Bytes> {
        let seconds = match question {
            Question::Removal(..) => 20,
            // The coordinator first waits for the leaders.
            Question::Groups | Question::Group(_) => 6,
            // The work and the size of the answer grow with the number of partitions.
            Question::Usage(None) => {
                let partitions = self.node.metadata.image().topics().partition_count() as u64;
                (3 + partitions / 1000).min(20)
            }
            _ => 3,
        };
        let answer = Box::pin(async {
            match broker == self.node.id {
                true => self.answer(question.clone()).await,
                false => Ok(self.node.backend.ask(broker, encode(question)?).await?),
            }
        });
        let answer = self
            .node
            .host
            .clock
            .timeout(Duration::from_secs(seconds), answer)
            .await;
        let answer = answer
            .unwrap_or_else(|_| Err(unavailable(format!("broker {broker} does not respond"))));
        answer.inspect_err(
            |refusal| tracing::debug!(%broker, error = refusal.message, "the console lacks a report"),
        )
    }

    pub(crate) async fn answer(&self, question: Question) -> Result<Bytes> {
        let node = self.node.clone();
        let clock = &self.node.host.clock;
        let started_ms = self.started.1;
        let job: Box<dyn FnOnce() -> Result<Bytes> + Send> = match question {
            Question::Status => Box::new(move || encode(&status::measure(&node, started_ms))),
            Question::Usage(topic) => {
                let replays = self.replays.list(clock.now_ms());
                let meter = Arc::clone(&self.meter);
                Box::new(move || {
                    let mut usage = usage::measure(&node, &meter, topic);
                    usage.replays = replays;
                    encode(&usage)
                })
            }
            Question::Traffic => {
                let started = self.started.0;
                Box::new(move || {
                    encode(&Reading {
                        started_ms,
                        uptime_ms: node.host.clock.since(started).as_millis() as i64,
                        topics: node.backend.topic_counters(),
                    })
                })
            }
            Question::Clients(query) => {
                Box::new(move || encode(&node.backend.clients(&query).into_report(query.order)))
            }
            Question::ClientDelays => Box::new(move || {
                let view = node.backend.clients(&ClientDelays::query());
                encode(&ClientDelays::report(view))
            }),
            Question::Connections(selection) => {
                Box::new(move || encode(&node.backend.connections(&selection)))
            }
            Question::Disconnect(request, spared) => {
                Box::new(move || encode(&node.backend.disconnect(&request, spared)))
            }
            Question::Timeline(id, span) => {
                Box::new(move || encode(&usage::timeline(&node, id, span)))
            }
            Question::Group(name) => return encode(&node.backend.group(&name).await?),
            Question::Groups => return encode(&node.backend.groups().await),
            Question::Removal(id, limits) => {
                let led = usage::led(&node, id);
                let mut total = Removal::default();
                for partition in &led {
                    total.add(&removal::predict(partition, limits, clock.now_ms()).await?);
                }
                return encode(&(led.len(), total));
            }
            Question::Session(secret) => {
                return encode(
                    &self
                        .logins
                        .principal(&secret)
                        .map(|principal| principal.name().to_owned()),
                );
            }
            Question::SignOut(secret) => {
                self.logins.close(&secret);
                return encode(&None::<String>);
            }
        };
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        let job = strandline_env::spawn_blocking(move || {
            let _thread = thread;
            job()
        });
        job.await.map_err(unavailable)?
    }
}

fn encode(value: &impl Serialize) -> Result<Bytes> {
    serde_json::to_vec(value)
        .map(Bytes::from)
        .map_err(unavailable)
}
