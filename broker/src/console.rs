//! Connects the console to this broker's handlers, its authorizer and the other brokers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use strandline_calls::{Call, Raw, Refusal, UserRequest, unavailable};
use strandline_config::HTTP_LISTENER;
use strandline_console::{
    Backend, Caller, Console, GroupLag, KeySetFault, Node, Recovery, TopicCounters,
};
use strandline_env::Shutdown;
use strandline_metadata::{Image, Requester};
use strandline_net::{ClientConnection, Greeting, RefusalCause, RefusedClient};
use strandline_reports::clients::{ClientQuery, Clients, Connections, Disconnection, Selection};
use strandline_reports::groups::GroupReport;
use strandline_reports::health::StoreFault;
use strandline_security::{RefusedFiles, SaslContext, TokenValidator, Topics};
use strandline_types::{AclOperation, BrokerId, Operations, Resource, ResourceType};
use strandline_wire::ErrorCode;
use strandline_zones::{ParcelTotals, Zones};

use crate::api::delegated::{AskConsole, Delegate};
use crate::broker::Broker;
use crate::cluster::configs;
use crate::cluster::peers::Peers;
use crate::lag;
use crate::observability::health::store;
use crate::security::exposure::ClientExposure;

const CALL_TIMEOUT: Duration = Duration::from_secs(25);
const MAX_IDLE_PER_BROKER: usize = 6;

#[derive(Debug)]
struct BrokerBackend {
    broker: Arc<Broker>,
    /// A connection responds in order, so each call needs its own.
    idle: Mutex<Vec<(BrokerId, Peers)>>,
}

pub(crate) fn start(broker: &Arc<Broker>, shutdown: &Shutdown) -> Arc<Console> {
    let node = Node {
        id: broker.node_id,
        host: broker.host(),
        metadata: broker.metadata.clone(),
        audit: broker.authorization.audit.clone(),
        pool: broker.long_requests.admin.clone(),
        backend: Arc::new(BrokerBackend {
            broker: Arc::clone(broker),
            idle: Mutex::default(),
        }),
    };
    let console = Console::start(node, Arc::clone(&broker.metrics.replays), shutdown);
    broker.console.get_or_init(|| Arc::downgrade(&console));
    console
}

impl BrokerBackend {
    async fn call(&self, id: BrokerId, call: impl Call<Reply = Raw>) -> Result<Bytes, Refusal> {
        let reused = self
            .idle
            .lock()
            .extract_if(.., |entry| entry.0 == id)
            .next();
        let peers = reused.map_or_else(|| self.broker.peers(), |entry| entry.1);
        let reply = match peers.ask(id, &call, CALL_TIMEOUT).await {
            Ok(Raw(reply)) => Ok(reply),
            Err(pause @ Refusal::Throttled(_)) => Err(pause),
            Err(why) => Err(unavailable(format_args!("broker {id}: {why}"))),
        };
        let mut idle = self.idle.lock();
        if !matches!(reply, Err(Refusal::Unavailable(_)))
            && idle.iter().filter(|entry| entry.0 == id).count() < MAX_IDLE_PER_BROKER
        {
            idle.push((id, peers));
        }
        reply
    }
}

impl Backend for BrokerBackend {
    fn execute<'a>(
        &'a self,
        id: BrokerId,
        caller: &'a Caller,
        frame: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, Refusal>> {
        let call = Delegate(UserRequest {
            principal: caller.principal.clone(),
            peer: caller.peer,
            frame,
        });
        match id == self.broker.node_id {
            true => Box::pin(async { Ok(self.broker.execute_as(call).await?.0) }),
            false => Box::pin(self.call(id, call)),
        }
    }

    fn ask(&self, id: BrokerId, question: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(self.call(id, AskConsole(Raw(question))))
    }

    fn operations(&self, image: &Image, caller: &Caller, resource: Resource<'_>) -> Operations {
        let authorizer = self.broker.authorization.authorizer.as_ref();
        authorizer.map_or(Operations::ALL, |authorizer| {
            authorizer.operations(image.acls(), requester(caller), resource)
        })
    }

    fn may_create_topics(&self, caller: &Caller) -> bool {
        let authorizer = self.broker.authorization.authorizer.as_ref();
        let image = self.broker.metadata.image();
        authorizer.is_none_or(|authorizer| {
            authorizer.allows_any(
                image.acls(),
                requester(caller),
                AclOperation::Create,
                ResourceType::Topic,
            )
        })
    }

    fn record_denial(
        &self,
        caller: &Caller,
        operation: AclOperation,
        resource: Resource<'_>,
        topics: Topics,
    ) {
        self.broker.authorization.record_denial(
            caller.actor(),
            "HTTP",
            operation,
            resource,
            || topics,
        );
    }

    fn charge(&self, caller: &Caller, busy: Duration) -> Option<Duration> {
        self.broker
            .console_quotas
            .charge(&self.broker.quotas, &caller.principal, busy)
    }

    fn sasl(&self, listener: &str) -> Option<Arc<SaslContext>> {
        self.broker.listeners.sasl(listener)
    }

    fn bound(&self) -> Vec<SocketAddr> {
        self.broker.listeners.bound()
    }

    fn groups(&self) -> BoxFuture<'_, Vec<GroupLag>> {
        Box::pin(lag::reports::all(&self.broker))
    }

    fn group<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Option<GroupReport>, Refusal>> {
        Box::pin(async {
            let report = lag::reports::one(&self.broker, name).await;
            report.map_err(unavailable)
        })
    }

    fn topic_counters(&self) -> Vec<TopicCounters> {
        self.broker.metrics.topics.traffic()
    }

    fn clients(&self, query: &ClientQuery) -> Clients {
        self.broker.clients.view(query)
    }

    fn connections(&self, selection: &Selection) -> Connections {
        self.broker.clients.list(selection)
    }

    fn disconnect(&self, request: &Disconnection, spared: SocketAddr) -> Connections {
        let clients = &self.broker.clients;
        clients.disconnect(&request.selection, spared, request.is_dry_run)
    }

    fn count_failed_login(&self, user: Option<&str>, client_id: &str, peer: SocketAddr) {
        let greeting = Greeting {
            client_id: client_id.to_owned(),
            software: None,
        };
        self.broker.clients.count_refusal(RefusedClient {
            peer,
            user,
            greeting: &greeting,
            cause: RefusalCause::Login(ErrorCode::SaslAuthenticationFailed),
        });
    }

    fn are_dead_letters_failing(&self) -> bool {
        self.broker.queues.are_dead_letters_failing()
    }

    fn broken_links(&self, max_age: Duration) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async move { self.broker.links().survey(max_age).await.lines() })
    }

    fn store_fault(&self) -> Option<StoreFault> {
        store::fault(&self.broker)
    }

    fn key_set_faults(&self) -> Vec<KeySetFault> {
        let states = self.broker.network.key_sets.states().into_iter();
        let faults = states.filter_map(|state| {
            Some(KeySetFault {
                listener: state.listener,
                has_keys: state.has_keys,
                error: state.error?,
            })
        });
        faults.collect()
    }

    fn can_judge<'a>(
        &'a self,
        tokens: &'a Arc<TokenValidator>,
        token: &'a str,
    ) -> BoxFuture<'a, bool> {
        Box::pin(self.broker.network.key_sets.can_judge(tokens, token))
    }

    fn note_open_request(&self, caller: &Caller) {
        let client = ClientConnection {
            peer: caller.peer,
            proxy: None,
            listener: HTTP_LISTENER.into(),
            principal: caller.principal.clone(),
            has_sendfile: false,
        };
        let now_ms = || self.broker.clock.monotonic_ms();
        let exposure = &self.broker.exposure;
        exposure.note_request(&client, &mut ClientExposure::default(), || false, now_ms);
    }

    fn exposed_listeners(&self) -> Vec<String> {
        let now_ms = self.broker.clock.monotonic_ms();
        self.broker.exposure.listeners(now_ms)
    }

    fn refused_tls_files(&self) -> Vec<RefusedFiles> {
        self.broker.network.tls.refused_files()
    }

    fn import_lag_ms(&self) -> i64 {
        crate::import::importer(&self.broker).map_or(0, |importer| importer.lag_seconds() * 1000)
    }

    fn zones(&self) -> &Zones {
        &self.broker.zones
    }

    fn parcels(&self) -> ParcelTotals {
        let parcels = self.broker.parcels.as_ref();
        parcels.map(|parcels| parcels.totals()).unwrap_or_default()
    }

    fn recovery(&self) -> Recovery {
        Recovery {
            point_ms: self.broker.cuts.recovery_point_ms(),
            kept_cuts: self.broker.cuts.kept_cuts(),
        }
    }

    fn min_in_sync<'a>(&'a self, image: &'a Image) -> Box<dyn Fn(&str) -> usize + 'a> {
        Box::new(configs::min_in_sync(&self.broker.config, image))
    }

    fn default_replication_factor(&self) -> i16 {
        self.broker.default_replication_factor()
    }
}

fn requester(caller: &Caller) -> Requester<'_> {
    Requester {
        principal: &caller.principal,
        address: caller.peer.ip(),
    }
}
