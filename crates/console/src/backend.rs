//! What the console needs from its broker.

use std::fmt::Debug;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use strandline_calls::Refusal;
use strandline_config::HTTP_LISTENER;
use strandline_env::Pool;
use strandline_hosting::Host;
use strandline_metadata::{Image, Metadata};
use strandline_reports::clients::{ClientQuery, Clients, Connections, Disconnection, Selection};
use strandline_reports::groups::{GroupReport, Total};
use strandline_reports::health::StoreFault;
use strandline_security::{Actor, AuditLog, RefusedFiles, SaslContext, TokenValidator, Topics};
use strandline_tiering::Prices;
use strandline_types::{AclOperation, BrokerId, Operations, Principal, Resource};
use strandline_zones::{ParcelTotals, Zones};

/// The broker that runs a console. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Node {
    /// Its `node.id`.
    pub id: BrokerId,
    /// Its partitions, settings and clock.
    pub host: Host,
    /// The cluster's metadata.
    pub metadata: Metadata,
    /// Its audit log.
    pub audit: AuditLog,
    /// The threads for the requests of tools. They run the console's handlers.
    pub pool: Pool,
    /// Its handlers, authorizer and connections.
    pub backend: Arc<dyn Backend>,
}

impl Node {
    /// Returns the price list. A broker without a bucket has the default one.
    pub(crate) fn prices(&self) -> Prices {
        let tier = self.host.replicas.tier();
        tier.map(|tier| tier.prices().clone()).unwrap_or_default()
    }
}

/// The parts of a broker that are defined above this crate.
pub trait Backend: Debug + Send + Sync {
    /// Lets any broker execute a Kafka request as `caller`. Neither frame has a length prefix.
    fn execute<'a>(
        &'a self,
        broker: BrokerId,
        caller: &'a Caller,
        frame: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, Refusal>>;

    /// Passes a question to [`crate::Console::answer`] on another broker.
    fn ask(&self, broker: BrokerId, question: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>>;

    /// Returns what the ACLs allow.
    fn operations(&self, image: &Image, caller: &Caller, resource: Resource<'_>) -> Operations;

    /// Returns `true` if there is a topic name that the caller may create.
    fn may_create_topics(&self, caller: &Caller) -> bool;

    /// Counts, logs and audits a denial. `topics` are those of the request.
    fn record_denial(
        &self,
        caller: &Caller,
        operation: AclOperation,
        resource: Resource<'_>,
        topics: Topics,
    );

    /// Charges thread time to the caller's request quota. Returns how long the caller must pause.
    fn charge(&self, caller: &Caller, busy: Duration) -> Option<Duration>;

    /// Returns the users of an open SASL listener.
    fn sasl(&self, listener: &str) -> Option<Arc<SaslContext>>;

    /// Returns the addresses of the open Kafka listeners.
    fn bound(&self) -> Vec<SocketAddr>;

    /// Returns the groups that this broker coordinates.
    fn groups(&self) -> BoxFuture<'_, Vec<GroupLag>>;

    /// Returns one of those groups in full, if it exists.
    fn group<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Option<GroupReport>, Refusal>>;

    /// Returns the counters of the topics that clients have used on this broker.
    fn topic_counters(&self) -> Vec<TopicCounters>;

    /// Returns the recent load of this broker's clients, with all its rows.
    fn clients(&self, query: &ClientQuery) -> Clients;

    /// Lists the connections of the selected clients to this broker.
    fn connections(&self, selection: &Selection) -> Connections;

    /// Closes those connections, except the one from `spared`, and lists them.
    fn disconnect(&self, request: &Disconnection, spared: SocketAddr) -> Connections;

    /// Counts a failed login in the views of clients. `user` is given only if it exists.
    fn count_failed_login(&self, user: Option<&str>, client_id: &str, peer: SocketAddr);

    /// Returns the longest time since one of this broker's copies last had all records of the source.
    fn import_lag_ms(&self) -> i64;

    /// Returns the counts of the bytes between zones.
    fn zones(&self) -> &Zones;

    /// Returns the parcels that this broker has uploaded since its start.
    fn parcels(&self) -> ParcelTotals;

    /// Returns the state of the cuts.
    fn recovery(&self) -> Recovery;

    /// Returns `true` if a share group cannot write its dead letters.
    fn are_dead_letters_failing(&self) -> bool;

    /// Returns one line for each cause for which the nodes cannot open new connections to each other.
    /// Reuses tests that have passed within `max_age`.
    fn broken_links(&self, max_age: Duration) -> BoxFuture<'_, Vec<String>>;

    /// Returns why this broker cannot use its bucket, if it cannot.
    fn store_fault(&self) -> Option<StoreFault>;

    /// Returns the listeners whose last read of their OAuth key set has failed.
    fn key_set_faults(&self) -> Vec<KeySetFault>;

    /// Waits briefly for newer keys if a token needs them. After `false`, the token may still be valid.
    fn can_judge<'a>(
        &'a self,
        tokens: &'a Arc<TokenValidator>,
        token: &'a str,
    ) -> BoxFuture<'a, bool>;

    /// Records a request that the console admits without a password or a token.
    fn note_open_request(&self, caller: &Caller);

    /// Returns the listeners that have recently served clients from public addresses without a login.
    fn exposed_listeners(&self) -> Vec<String>;

    /// Returns the changed TLS files that the listeners do not use.
    fn refused_tls_files(&self) -> Vec<RefusedFiles>;

    /// Returns a function that finds a topic's `min.insync.replicas`.
    fn min_in_sync<'a>(&'a self, image: &'a Image) -> Box<dyn Fn(&str) -> usize + 'a>;

    /// Returns the replication factor of a topic that specifies none.
    fn default_replication_factor(&self) -> i16;
}

/// Why a listener cannot read its OAuth key set.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeySetFault {
    /// The listener's name.
    pub listener: String,
    /// Whether it still has earlier keys.
    pub has_keys: bool,
    /// The cause, without the URL.
    pub error: String,
}

/// The client of an HTTP request.
#[derive(Debug, Clone)]
pub struct Caller {
    /// The Kafka user.
    pub principal: Principal,
    /// The address that ACLs see.
    pub peer: SocketAddr,
}

impl Caller {
    /// Returns the client as the audit log shows it.
    pub fn actor(&self) -> Actor<'_> {
        Actor {
            principal: Some(&self.principal),
            peer: self.peer,
            listener: HTTP_LISTENER,
            call: None,
        }
    }
}

/// A group, as its coordinator sees it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GroupLag {
    /// The group id.
    pub name: String,
    /// Whether it is a share group.
    pub is_share: bool,
    /// Kafka's name of its state.
    pub state: String,
    /// The number of members.
    pub members: usize,
    /// The topics in which it has offsets or a subscription, sorted.
    pub topics: Vec<TopicLag>,
}

/// A group's lag in one topic.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TopicLag {
    /// The topic's name.
    pub topic: String,
    /// The sum of its partitions.
    #[serde(flatten)]
    pub total: Total,
}

/// What producers and consumers have moved in one topic on one broker.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TopicCounters {
    /// The topic's name.
    pub topic: String,
    /// Is unique in the broker's process. Counters that start again at 0 get another one.
    pub serial: u64,
    /// The bytes of the appended batches.
    pub bytes_in: u64,
    /// Their records.
    pub records_in: u64,
    /// The bytes of the batches that consumers were sent.
    pub bytes_out: u64,
    /// The offsets that consumers were sent.
    pub records_out: u64,
}

/// What a broker knows about the cuts.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Recovery {
    /// `None` until the broker has taken part in a cut.
    pub point_ms: Option<i64>,
    /// The cuts that have records which later ones lack. Only the cut coordinator counts them.
    pub kept_cuts: i64,
}
