//! The permission and the handler of every call. A call without a row is not served.
//! `docs/reference/calls.md` lists the rows.
#![allow(
    unused_variables,
    reason = "each row uses only some of the macro's variables"
)]

use serde_json::{Value, json};
use strandline_calls::form::Incoming;
use strandline_calls::import::Report;
use strandline_calls::{Call, Payload, Refusal, commands as cli};
use strandline_cut_writer::messages::CutStep;
use strandline_hosting::health;
use strandline_metadata::LinkTest;
use strandline_reports::clients::{DescribeClients, Disconnect, ListConnections};
use strandline_reports::cost::DescribeCost;
use strandline_reports::groups::DescribeGroup;
use strandline_reports::health::CheckHealth;
use strandline_security::Topics;
use strandline_types::AclOperation::{
    Alter, ClusterAction, Delete, Describe, DescribeConfigs, Read,
};
use strandline_types::Resource;

use crate::api::calls::dispatcher::Permission::{
    AnyClient, Broker, Filtered, Gate, On, OnEntry, Registered, Transient,
};
use crate::api::calls::dispatcher::{self, Operation, Permission, Serving};
use crate::api::calls::{clients, commands, group_lag, view};
use crate::api::context::RequestContext;
use crate::api::delegated::{self, AskConsole, Delegate};
use crate::broker;
use crate::cluster::balancer::AskUsage;
use crate::cluster::calls::{LONG_TIMEOUT, Local};
use crate::cluster::health_queries::AskHealth;
use crate::cluster::identities::{self, AskAddress, AskIdentity};
use crate::cluster::links::{ListBrokenLinks, TestLogin};
use crate::cluster::peers::Sender;
use crate::history::rewinds::{self, Settle};
use crate::history::torn_transactions::{self, Recall};
use crate::history::{
    calls as history, compacted_tiering, erasure, index_reach, lag_cost, listing, repair_table,
    table_queries, upload, waiting,
};
use crate::import::{self, CheckImport, CommitImported, ExecuteImport, ImportProgress};
use crate::lag::leaders::{self, AskBacklogs};
use crate::share::dead_letters::topic::{self as letters, AppendLetters};
use crate::share::states::ShareRequests;

const CLUSTER: Resource<'_> = Resource::CLUSTER;

/// Implements [`Operation`] for each row. A broker can also send the calls with `as Local` to itself.
macro_rules! table {
    (|$call:ident, $context:ident, $broker:ident, $sender:ident, $topics:ident| $(
        $type:ty $(as $local:ident)?: $permission:expr, $handler:expr $(, audit $change:expr)? $(, rejects ($rejected:pat))? $(, named $name:expr)?;
    )*) => {
        $(impl Operation for $type {
            $(fn name(&self) -> &'static str {
                let $call = self;
                $name
            })?
            fn permission(&self) -> Permission<'_> {
                let $call = self;
                $permission
            }
            $(fn change(&self) -> Option<Value> {
                let $call = self;
                $change.into()
            })?
            $(fn is_rejected(reply: &Self::Reply) -> bool {
                matches!(reply, $rejected)
            })?
            async fn handle(self, $context: &RequestContext, $sender: Option<Sender>, $topics: &mut Topics) -> Result<Self::Reply, Refusal> {
                let $call = self;
                let $broker = &$context.broker;
                $handler
            }
        }
        $(impl $local for $type {
            async fn run(self, $broker: &broker::Broker) -> Result<Self::Reply, Refusal> {
                let $call = self;
                $handler
            }
        })?)*

        pub(super) fn dispatch<'a>(context: &'a mut RequestContext, incoming: &'a Incoming) -> Serving<'a> {
            match &*incoming.name {
                $(<$type as Call>::NAME => match <$type as Payload>::decode(incoming.content.clone()) {
                    Some(call) => dispatcher::serve(context, incoming, call),
                    None => dispatcher::refuse(context),
                },)*
                _ => dispatcher::refuse(context),
            }
        }
    };
}

table! {
    |call, context, broker, sender, topics|

    ShareRequests: Broker, Ok(broker.share_states.serve(sender.as_ref(), call.0).await);
    AppendLetters as Local: Broker, letters::append(broker, call.0.0).await.map_err(Refusal::Unavailable);
    AskHealth: Broker, Ok(health::answer(&broker.host(), call.0).await);
    TestLogin: AnyClient, Ok(context.denied_principal());
    ListBrokenLinks: Registered, Ok(broker.links().own_broken_links().await);
    AskAddress: Broker, Ok(context.client.peer.ip());
    AskIdentity: Broker, Ok(identities::own(broker, sender.map(|sender| sender.broker_id)).await);
    CutStep: Broker, broker.cuts.handle(call.0).await.map_err(Refusal::Unavailable);
    AskUsage: Gate(ClusterAction), broker.balancer.own_usage().await;
    AskBacklogs: Broker, Ok(leaders::answer(broker, &call.0).await);
    AskConsole: Broker, delegated::answer(broker, call).await;
    Delegate: Broker, broker.execute_as(call).await;
    history::Waiting as Local: Broker, Ok(waiting::list(broker).await);
    history::GiveConsent as Local: Broker, history::consent(broker, call.0).await;
    history::DemandCut as Local: Broker, broker.cuts.demand_cut().await;
    history::RemoveCut as Local: Broker, history::purge_cut(broker, call.0).await;
    history::ReplicaStarts as Local: Broker, Ok(history::starts(broker, &call.0));
    history::OnlyInBucket as Local: Broker, Ok(history::only_in_bucket(broker, call.0));
    history::CompactedStarts as Local: Broker, Ok(compacted_tiering::starts(broker, call.0).await);
    history::HasTableFiles as Local: Broker, Ok(erasure::has_table_files(broker, call.0));
    history::KeptLogs as Local: Broker, Ok(broker.replicas.tails.partitions_of(call.0));
    history::GroupsAt as Local: Broker, {
        let (topic, offsets) = &call.0;
        Ok(history::groups_at(broker, topic, offsets))
    };
    history::Producers as Local: Broker, {
        let (id, index, offset) = call.0;
        history::producers(broker, id, index, offset).await
    };
    Settle as Local: Broker, rewinds::answer(broker, call.0).await;
    Recall as Local: Broker, torn_transactions::answer(broker, call.0).await;
    ExecuteImport as Local: Broker, import::importer(broker)?.execute(*call.0).await;
    ImportProgress as Local: Broker, import::importer(broker)?.progress(call.0).await;
    CheckImport as Local: Broker, Ok(import::importer(broker)?.check(&call.0).await);
    CommitImported as Local: Broker, Ok(import::commit_all(broker, &call.0).await);

    cli::ListUndo: Filtered, Ok(commands::list_undoable(context, call.0.as_deref()).await);
    cli::PreviewDeletion: On(Describe, Resource::topic(&call.0)), commands::preview_deletion(broker, &call.0);
    cli::Undelete: OnEntry(Read, call.0.key), {
        topics.insert(call.0.name.clone());
        commands::undo(context, call.0, false).await
    },
        audit json!({"undo": call.0});
    cli::Replace: OnEntry(Read, call.0.key), {
        topics.insert(call.0.name.clone());
        commands::undo(context, call.0, true).await
    },
        audit json!({"replace": call.0});
    cli::ListRewinds: Filtered, Ok(commands::list_rewinds(context, call.0));
    cli::ListLateTopics: Filtered, Ok(commands::list_late_topics(context));
    cli::ListFragileTopics: Filtered, Ok(commands::list_fragile_topics(context));
    cli::DescribeView: AnyClient, Ok(view::describe(context));
    CheckHealth: AnyClient, view::check_health(context, call.0).await;
    cli::SurveyLinks: AnyClient, Ok(view::broken_links(context).await);
    DescribeGroup: AnyClient, group_lag::describe(context, &call.0).await;
    cli::Abandon: On(Alter, CLUSTER), commands::abandon(context, call.0).await.inspect(|moved| topics.extend(commands::topics_of(moved))),
        audit (!call.0.is_dry_run).then(|| json!({"gone": call.0.brokers}));
    cli::Purge: OnEntry(Delete, call.0), commands::purge(context, call.0).await,
        audit json!({"purge": call.0});
    cli::ListWaiting: On(Describe, CLUSTER), commands::list_waiting(broker).await;
    cli::Restore: On(Alter, CLUSTER), commands::restore(context, call.0, topics).await,
        audit json!({"restore": call.0});
    cli::TakeCut: On(Alter, CLUSTER), broker.ask_cut_coordinator(history::DemandCut, LONG_TIMEOUT).await,
        audit json!("take_cut");
    cli::ListKeptCuts: On(Describe, CLUSTER), listing::kept_cuts(broker).await;
    cli::PurgeCut: On(Alter, CLUSTER), commands::purge_cut(context, call.0).await,
        audit json!({"purge_cut": call.0});
    cli::StartUpload: On(Alter, Resource::topic(&call.0.topic)), upload::start(broker, &call.0),
        audit json!({"upload": {"topic": call.0.topic}});
    cli::DescribeUpload: On(Describe, Resource::topic(&call.0.topic)), upload::describe(broker, &call.0);
    cli::DescribeIndex: On(DescribeConfigs, Resource::topic(&call.0.topic)), Ok(index_reach::describe(broker, &call.0));
    cli::StartRepair: On(if call.0.must_start_over { Delete } else { Alter }, Resource::topic(&call.0.topic)), repair_table::start(broker, &call.0),
        audit json!({(if call.0.must_start_over { "start_table_over" } else { "repair_table" }): {
            "topic": call.0.topic, "rewrite": call.0.must_rewrite, "recreate": call.0.must_recreate, "accept_loss": call.0.accepts_loss
        }});
    cli::DescribeRepair: On(Alter, Resource::topic(&call.0.topic)), repair_table::describe(broker, &call.0);
    cli::CurrentState: On(Read, Resource::topic(&call.0.topic)), table_queries::current_state(broker, &call.0).await;
    DescribeCost: On(Describe, CLUSTER), {
        let may_describe = |topic: &str| context.may_quietly(Describe, Resource::topic(topic));
        Ok(broker.running_console()?.cost(may_describe).await)
    };
    cli::EstimateTable: On(Describe, Resource::topic(&call.0)), Ok(table_queries::newest_cost(broker, &call.0).await);
    cli::EstimateLag: On(Describe, lag_cost::resource(&call.0)), Ok(lag_cost::estimate(broker, &call.0).await);
    cli::Import: On(Alter, CLUSTER), {
        let report = broker.ask_cut_coordinator(ExecuteImport(call.0), LONG_TIMEOUT).await;
        report.inspect(|report| topics.extend(report.topics.iter().map(|row| row.topic.clone())))
    },
        audit commands::import_change(&call.0), rejects (Report { is_applied: false, .. }), named commands::import_name(&call.0);

    DescribeClients: Gate(Describe), clients::describe(context, call.0).await;
    ListConnections: Gate(Describe), clients::list(context, call.0).await;
    Disconnect: Transient(Alter), clients::disconnect(context, call.0).await,
        audit (!call.0.is_dry_run).then(|| json!({"disconnect": call.0.selection}));

    cli::Drain: Gate(Alter), commands::decide(broker, broker.metadata.set_draining(call.0, true)).await,
        audit json!({"drain": call.0});
    cli::Undrain: Gate(Alter), commands::decide(broker, broker.metadata.set_draining(call.0, false)).await,
        audit json!({"undrain": call.0});
    cli::Balance: Gate(Alter), commands::decide(broker, broker.metadata.set_balancing(true)).await,
        audit json!("balance");
    cli::CancelBalance: Gate(Alter), commands::decide(broker, broker.metadata.set_balancing(false)).await,
        audit json!("cancel_balance");
    cli::PlanDrain: Gate(Describe), broker.balancer.report(false).await;
    cli::PlanBalance: Gate(Describe), broker.balancer.report(true).await;
}
