//! Dispatches each request to the handler of its API.

mod admin;
pub(crate) mod below_floor;
mod calls;
mod cluster;
mod context;
pub(crate) mod delegated;
mod distinct;
mod groups;
mod joining;
mod patterns;
mod read_only;
mod records;
mod refusals;
pub(crate) mod security;
mod share_groups;
pub(crate) mod transactions;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use futures::future::BoxFuture;
use strandline_calls::form::{self, Incoming};
use strandline_calls::old_forms::OldForm;
use strandline_calls::{Raw, Refusal, unavailable};
use strandline_net::{
    ClientConnection, ConnectionTask, FREE_BYTES, Greeting, Outcome, Part, RefusedClient, Service,
    Slot,
};
use strandline_reports::clients::ServedRequest;
use strandline_wire::{
    Api, ErrorCode, RequestHeader, WireError, decode_fetch, decode_request, messages as m,
};

use crate::api::admin::{
    alter_configs, alter_partition_reassignments, alter_replica_log_dirs, create_partitions,
    create_topics, delete_topics, describe_configs, describe_log_dirs, describe_topic_partitions,
    elect_leaders, list_config_resources, list_partition_reassignments,
};
use crate::api::cluster::{
    add_raft_voter, api_versions, describe_cluster, describe_quorum, find_coordinator, metadata,
    remove_raft_voter, unregister_broker, unregister_controller, update_features,
};
use crate::api::context::{RequestContext, respond, send};
use crate::api::delegated::Delegate;
use crate::api::groups::{
    consumer_group_describe, consumer_group_heartbeat, delete_groups, describe_groups, heartbeat,
    join_group, leave_group, list_groups, offset_commit, offset_delete, offset_fetch, sync_group,
};
use crate::api::records::produce::{self, ProduceSession};
use crate::api::records::{
    delete_records, fetch, list_offsets, list_offsets_v0, offset_for_leader_epoch,
    share_acknowledge, share_fetch,
};
use crate::api::security::audit::Audited;
use crate::api::security::gates::Gate;
use crate::api::security::{
    acl_filter, alter_client_quotas, alter_user_scram_credentials, create_acls, delegation_tokens,
    delete_acls, describe_acls, describe_client_quotas, describe_user_scram_credentials, sasl,
};
use crate::api::share_groups::{
    alter_share_group_offsets, delete_share_group_offsets, describe_share_group_offsets,
    share_group_describe, share_group_heartbeat,
};
use crate::api::transactions::{
    add_offsets_to_txn, add_partitions_to_txn, describe_producers, describe_transactions, end_txn,
    init_producer_id, list_transactions, txn_offset_commit, write_txn_markers,
};
use crate::broker::Broker;
use crate::clients::ClientSession;
use crate::long_requests::LongRequest;
use crate::security::exposure::ClientExposure;
use crate::security::quotas::{Meter, QuotaSession};

/// The state that the handlers keep for each connection.
#[derive(Debug, Default)]
pub(crate) struct Session {
    produce: ProduceSession,
    quotas: QuotaSession,
    client: ClientSession,
    exposure: ClientExposure,
    /// Each response that waits for replication through the bucket has a clone. Later ones wait for it.
    bucket_waits: Arc<()>,
    shared: Arc<context::ConnectionState>,
}

impl Service for Broker {
    type Session = Session;

    fn open(&self, client: &ClientConnection, greeting: Greeting, task: ConnectionTask) -> Session {
        Session {
            client: ClientSession::open(&self.clients, client, greeting, task),
            ..Session::default()
        }
    }

    fn note_refusal(&self, client: RefusedClient<'_>) {
        self.clients.count_refusal(client);
    }

    async fn start(
        self: &Arc<Self>,
        client: &ClientConnection,
        session: &mut Session,
        header: RequestHeader,
        body: Bytes,
    ) -> Result<Slot, WireError> {
        let started = self.clock.monotonic();
        self.exposure.note_request(
            client,
            &mut session.exposure,
            || self.config.get().has_sasl(&client.listener),
            || self.clock.monotonic_ms(),
        );
        let api = header.api;
        let usage = session.client.begin(client, &header, &body);
        let bytes_in = request_bytes(&header, &body);
        let context = RequestContext {
            broker: Arc::clone(self),
            client: client.clone(),
            meter: session
                .quotas
                .meter(&self.quotas, &client.principal, &header),
            usage: usage.clone(),
            header,
            call: None,
            shared: Arc::clone(&session.shared),
        };
        let is_after_bucket = Arc::strong_count(&session.bucket_waits) > 1;
        let slot = match context.meter.clone() {
            None => start(context, &mut session.produce, body).await?,
            // The box keeps a second copy of the handlers' state out of every connection's task.
            Some(meter) => {
                Box::pin(start_metered(meter, context, &mut session.produce, body)).await?
            }
        };
        let bucket_wait =
            (session.produce.remaining_bytes).map(|_| Arc::clone(&session.bucket_waits));
        let is_direct = api.api == Api::Produce && !is_after_bucket && bucket_wait.is_none();
        let observe = move |broker: &Self, outcome: &Outcome| {
            let now = broker.clock.monotonic();
            let request = served(started.as_millis() as i64, bytes_in, outcome);
            usage.count_request(api.api, request, now.as_millis() as i64);
            let took = now.saturating_sub(started);
            broker.metrics.requests.observe(api, took);
            if is_direct {
                broker.metrics.requests.direct_produces.observe(took);
            }
        };
        Ok(match slot {
            Slot::Ready(outcome) => {
                observe(self, &outcome);
                Slot::Ready(outcome)
            }
            Slot::Pending(future) => {
                let broker = Arc::clone(self);
                Slot::pending(async move {
                    let outcome = future.await;
                    observe(&broker, &outcome);
                    drop(bucket_wait);
                    outcome
                })
            }
        })
    }

    fn refuse_during_login(header: &RequestHeader, body: Bytes) -> Option<Bytes> {
        let why = "a login is in progress on this connection";
        refusals::frame(header, body, ErrorCode::IllegalSaslState, why).ok()
    }

    fn take_remaining_bytes(session: &mut Session) -> Option<usize> {
        session.produce.remaining_bytes.take()
    }

    fn muted_until(&self, session: &Session) -> Option<Instant> {
        session.quotas.muted_until()
    }

    fn client_id(session: &Session) -> Option<&str> {
        session.client.client_id()
    }

    fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        self.quotas.connection_rate(address)
    }
}

impl Broker {
    /// Executes a request of the console as its user.
    pub(crate) fn execute_as(
        self: &Arc<Self>,
        call: Delegate,
    ) -> BoxFuture<'_, Result<Raw, Refusal>> {
        Box::pin(async move {
            let (context, body) = delegated::prepare(self, call.0)?;
            let started_ms = self.clock.monotonic_ms();
            let usage = context.usage.clone();
            let api = context.header.api.api;
            let bytes_in = request_bytes(&context.header, &body);
            let session = &mut ProduceSession::default();
            let slot = match context.meter.clone() {
                None => start(context, session, body).await,
                Some(meter) => start_metered(meter, context, session, body).await,
            };
            let outcome = slot.map_err(unavailable)?.outcome().await;
            let request = served(started_ms, bytes_in, &outcome);
            usage.count_request(api, request, self.clock.monotonic_ms());
            if self.listeners.are_closed() {
                // The final cut may lack what this request has written.
                return Err(unavailable("the broker is stopping"));
            }
            delegated::collect(self, outcome).await
        })
    }
}

/// Returns the size of a request's frame, without the tagged fields of its header.
fn request_bytes(header: &RequestHeader, body: &Bytes) -> usize {
    // The length of the frame, the API, the version, the correlation id and the length of the client id.
    const FIXED_BYTES: usize = 14;
    FIXED_BYTES + header.client_id.as_deref().map_or(0, str::len) + body.len()
}

fn served(started_ms: i64, bytes_in: usize, outcome: &Outcome) -> ServedRequest {
    let bytes_out = match outcome {
        Outcome::Response(parts, _) => parts.iter().map(Part::size_in_bytes).sum(),
        Outcome::NoResponse | Outcome::Close(_) => 0,
    };
    ServedRequest {
        started_ms,
        bytes_in,
        bytes_out,
    }
}

/// Starts a request to which a quota applies.
async fn start_metered(
    meter: Arc<Meter>,
    context: RequestContext,
    session: &mut ProduceSession,
    body: Bytes,
) -> Result<Slot, WireError> {
    let api = context.header.api.api;
    let bytes = body.len();
    meter.report_to(&context.usage);
    let slot = meter.timed(start(context, session, body)).await?;
    if api == Api::Produce {
        meter.produce(bytes, matches!(slot, Slot::Pending(_)));
    }
    Ok(match slot {
        Slot::Pending(future) => Slot::pending(async move { meter.complete(future).await }),
        ready => ready,
    })
}

/// Runs a handler if the request passes its [`Gate`].
macro_rules! pending {
    ($context:ident, $request:expr, $handler:path $(, $audited:ident)?) => {{
        let request = $request;
        Slot::pending(async move {
            $(let mut $audited = Audited::begin(&$context, &request);)?
            let response = match Gate::denial(&request, &$context) {
                None => $handler(&$context, request).await,
                Some(denial) => {
                    $($audited.deny();)?
                    denial
                }
            };
            $($audited.finish(&response);)?
            respond(&$context, response)
        })
    }};
}

/// Starts a request. One with long lists leaves the async workers even for its decoding.
async fn start(
    context: RequestContext,
    session: &mut ProduceSession,
    body: Bytes,
) -> Result<Slot, WireError> {
    if body.len() <= FREE_BYTES || context.header.api.api == Api::Produce {
        return dispatch(context, session, body).await;
    }
    let detour = context.detour(LongRequest::Large);
    let work = async move { dispatch(context, &mut ProduceSession::default(), body).await };
    detour.decode(Box::pin(work)).await
}

/// Decodes a request, and decides which threads run its handler. Calls stay on the async workers,
/// because brokers test each other with them.
#[expect(clippy::too_many_lines, reason = "one line per API")]
async fn dispatch(
    context: RequestContext,
    session: &mut ProduceSession,
    body: Bytes,
) -> Result<Slot, WireError> {
    macro_rules! serve {
        ($($arguments:tt)*) => { pending!(context, decode_request(&context.header, body)?, $($arguments)*) };
    }
    // These requests may carry a call in a form of release 0.6.0 instead.
    macro_rules! carrier {
        ($type:ident, $($arguments:tt)*) => {
            carrier!($type = decode_request(&context.header, body)?, $($arguments)*)
        };
        ($type:ident = $request:expr, $($arguments:tt)*) => {{
            let mut request: m::$type = $request;
            match OldForm::take::<m::$type>(&mut request.unknown_tagged_fields) {
                Some((form, incoming)) => {
                    let response = move |result| form.response::<m::$type>(result);
                    return Ok(calls::start(context, incoming, response));
                }
                None => pending!(context, request, $($arguments)*),
            }
        }};
    }
    if context.broker.replay().is_some()
        && let Some(refusal) = read_only::refusal(&context, &body)?
    {
        return Ok(Slot::Ready(refusal));
    }
    let api = context.header.api.api;
    let mut detour = LongRequest::of(api, body.len()).map(|kind| context.detour(kind));
    let slot = match api {
        Api::Produce => return produce::start(context, session, body).await,
        Api::Fetch => {
            let bytes = body.len();
            let request = decode_fetch(&context.header, body)?;
            Slot::pending(async move { fetch::handle(&context, request, bytes).await })
        }
        Api::ShareFetch => {
            let request = decode_request(&context.header, body)?;
            Slot::pending(async move { share_fetch::handle(&context, request).await })
        }
        Api::ShareAcknowledge => serve!(share_acknowledge::handle),
        Api::ApiVersions => Slot::Ready(api_versions::handle(&context, body)?),
        Api::Metadata => {
            let request = decode_request(&context.header, body)?;
            if metadata::named_in(&request, context.version()).is_none() {
                detour = Some(context.detour(LongRequest::Large));
            }
            pending!(context, request, metadata::handle)
        }
        Api::ListOffsets if context.header.is_translated() => {
            list_offsets_v0::start(context, body)?
        }
        Api::ListOffsets => serve!(list_offsets::handle),
        Api::OffsetForLeaderEpoch => serve!(offset_for_leader_epoch::handle),
        Api::InitProducerId => serve!(init_producer_id::handle),
        Api::AddPartitionsToTxn => serve!(add_partitions_to_txn::handle),
        Api::AddOffsetsToTxn => serve!(add_offsets_to_txn::handle),
        Api::EndTxn => serve!(end_txn::handle),
        Api::TxnOffsetCommit => serve!(txn_offset_commit::handle),
        Api::WriteTxnMarkers => serve!(write_txn_markers::handle, audited),
        Api::DescribeProducers => serve!(describe_producers::handle),
        Api::DescribeTransactions => serve!(describe_transactions::handle),
        Api::ListTransactions => serve!(list_transactions::handle),
        Api::CreateTopics => carrier!(CreateTopicsRequest, create_topics::handle, audited),
        Api::DeleteTopics => serve!(delete_topics::handle, audited),
        Api::CreatePartitions => serve!(create_partitions::handle, audited),
        Api::DeleteRecords => serve!(delete_records::handle, audited),
        Api::DescribeAcls | Api::CreateAcls | Api::DeleteAcls
            if acl_filter::has_reserved_id(&context.header, body.clone())? =>
        {
            Slot::Ready(Outcome::Close("an ACL request contains the id 0"))
        }
        Api::DescribeAcls => serve!(describe_acls::handle),
        Api::CreateAcls => serve!(create_acls::handle, audited),
        Api::DeleteAcls => serve!(delete_acls::handle, audited),
        Api::DescribeConfigs => {
            let request = decode_request(&context.header, body)?;
            Slot::pending(async move { send(describe_configs::handle(&context, &request)) })
        }
        Api::ListConfigResources => serve!(list_config_resources::handle),
        Api::AlterConfigs => serve!(alter_configs::handle_legacy, audited),
        Api::IncrementalAlterConfigs => serve!(alter_configs::handle_incremental, audited),
        Api::DescribeClientQuotas => serve!(describe_client_quotas::handle),
        Api::AlterClientQuotas => serve!(alter_client_quotas::handle, audited),
        Api::DescribeCluster => serve!(describe_cluster::handle),
        Api::DescribeQuorum => serve!(describe_quorum::handle),
        Api::UnregisterBroker => serve!(unregister_broker::handle, audited),
        Api::UnregisterController => serve!(unregister_controller::handle, audited),
        Api::AlterReplicaLogDirs => serve!(alter_replica_log_dirs::handle, audited),
        Api::CreateDelegationToken => serve!(delegation_tokens::create),
        Api::RenewDelegationToken => serve!(delegation_tokens::renew),
        Api::ExpireDelegationToken => serve!(delegation_tokens::expire),
        Api::DescribeDelegationToken => serve!(delegation_tokens::describe),
        Api::AddRaftVoter => serve!(add_raft_voter::handle, audited),
        Api::RemoveRaftVoter => serve!(remove_raft_voter::handle, audited),
        Api::ElectLeaders => serve!(elect_leaders::handle, audited),
        Api::AlterPartitionReassignments => carrier!(
            AlterPartitionReassignmentsRequest,
            alter_partition_reassignments::handle,
            audited
        ),
        Api::ListPartitionReassignments => carrier!(
            ListPartitionReassignmentsRequest,
            list_partition_reassignments::handle
        ),
        Api::DescribeLogDirs => {
            let mut request = decode_request(&context.header, body)?;
            match Incoming::take(&mut request) {
                Some(incoming) => return Ok(calls::start(context, incoming, form::response)),
                None => carrier!(DescribeLogDirsRequest = request, describe_log_dirs::handle),
            }
        }
        Api::DescribeTopicPartitions => serve!(describe_topic_partitions::handle),
        Api::FindCoordinator => serve!(find_coordinator::handle),
        Api::JoinGroup => serve!(join_group::handle),
        Api::SyncGroup => serve!(sync_group::handle),
        Api::Heartbeat => serve!(heartbeat::handle),
        Api::LeaveGroup => serve!(leave_group::handle),
        Api::ConsumerGroupHeartbeat => serve!(consumer_group_heartbeat::handle),
        Api::ConsumerGroupDescribe => serve!(consumer_group_describe::handle),
        Api::OffsetCommit => serve!(offset_commit::handle),
        Api::OffsetFetch => serve!(offset_fetch::handle),
        Api::OffsetDelete => serve!(offset_delete::handle, audited),
        Api::ListGroups => serve!(list_groups::handle),
        Api::DescribeGroups => serve!(describe_groups::handle),
        Api::DeleteGroups => serve!(delete_groups::handle, audited),
        Api::ShareGroupHeartbeat => serve!(share_group_heartbeat::handle),
        Api::ShareGroupDescribe => serve!(share_group_describe::handle),
        Api::DescribeShareGroupOffsets => serve!(describe_share_group_offsets::handle),
        Api::AlterShareGroupOffsets => serve!(alter_share_group_offsets::handle, audited),
        Api::DeleteShareGroupOffsets => serve!(delete_share_group_offsets::handle, audited),
        Api::UpdateFeatures => serve!(update_features::handle, audited),
        Api::SaslHandshake => serve!(sasl::handle_handshake),
        Api::SaslAuthenticate => serve!(sasl::handle_authenticate),
        Api::DescribeUserScramCredentials => serve!(describe_user_scram_credentials::handle),
        Api::AlterUserScramCredentials => serve!(alter_user_scram_credentials::handle, audited),
    };
    Ok(match detour {
        None => slot,
        Some(detour) => detour.serve(slot),
    })
}
