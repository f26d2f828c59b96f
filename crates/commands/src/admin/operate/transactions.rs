//! The `strandline transactions` command.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use strandline_client::{Client, Error, Router, To, check, incomplete, only, string};
use strandline_config::units::{duration_ms, spell_duration};
use strandline_types::{Offset, TRANSACTION_STATE_TOPIC};
use strandline_wire::ErrorCode;
use strandline_wire::messages::describe_producers_response::ProducerState;
use strandline_wire::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use strandline_wire::messages::{InitProducerIdRequest, WriteTxnMarkersRequest};

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::offsets::has_offline;
use crate::admin::operate::hanging::{self, Open};
use crate::admin::operate::selection::{PartitionName, Selection, title};
use crate::admin::options::ConnectOptions;
use crate::admin::undo::call::note_final;
use crate::admin::user_text::note;
use crate::admin::visibility::{self, Subject};
use crate::exit::Output;
use crate::progress::{count, time};

const HANGING: &[&str] = &[
    "topic",
    "partition",
    "start_offset",
    "producer_id",
    "last_record",
];

/// The arguments of `strandline transactions`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline transactions list
  strandline transactions find-hanging
  strandline transactions abort orders --partition 0 --start-offset 1500
  strandline transactions fence payments-1")]
pub struct TransactionsOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the open transactions that the coordinators know, with their partitions.
    #[command(alias = "describe")]
    List {
        /// Shows only this transactional id, in any state.
        id: Option<String>,
        /// Includes the ids without an open transaction.
        #[arg(long)]
        all: bool,
    },
    /// Lists the open transactions that no coordinator will end, in one topic or in all.
    FindHanging(Search),
    /// Aborts the hanging transactions of a topic. It leaves those that a coordinator will end.
    #[command(mut_arg("topic", |argument| argument.required(true)))]
    Abort {
        #[command(flatten)]
        search: Search,
        /// Aborts only the transaction with this first offset.
        #[arg(long, value_name = "OFFSET", requires = "partition")]
        start_offset: Option<Offset>,
        /// Changes nothing. Lists the transactions.
        #[arg(long)]
        dry_run: bool,
    },
    /// Aborts a producer's open transaction in all partitions. The producer fails until it restarts.
    Fence {
        /// Its transactional id.
        id: String,
    },
}

#[derive(Debug, Args)]
struct Search {
    #[command(flatten)]
    selection: Selection,
    /// Leaves out the transactions with a newer record than this.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms, default_value = "15m")]
    idle: i64,
}

pub(crate) fn transactions(options: &TransactionsOptions) -> Result<Output, AdminError> {
    let is_change = matches!(options.action, Action::Abort { .. } | Action::Fence { .. });
    with_change(&options.connect, is_change, async |router| {
        let listing = match &options.action {
            Action::List { id, all } => list(router, id.as_deref(), *all).await?,
            Action::FindHanging(search) => {
                Listing::of_rows(rows(&search.run(router).await?), HANGING)
            }
            Action::Abort {
                search,
                start_offset,
                dry_run,
            } => abort(router, search, *start_offset, *dry_run).await?,
            Action::Fence { id } => {
                router.change(async || fence(router, id).await).await?;
                note_final("the abort of its open transaction");
                Listing::new(json!({"transactional_id": id}))
                    .line(&format!("fenced the producer of {id}"))
            }
        };
        listing.output(&options.connect)
    })
}

impl Search {
    async fn run(&self, router: &Router) -> Result<Open, Error> {
        note(&format!("--idle is {}", spell_duration(self.idle)));
        self.selection.warn_of_hidden(router).await;
        hanging::find(router, &self.selection, self.idle).await
    }
}

async fn list(router: &Router, id: Option<&str>, has_all: bool) -> Result<Listing, Error> {
    let mut all = router.retry(async || hanging::known(router).await).await?;
    if has_offline(router, TRANSACTION_STATE_TOPIC).await? {
        note("the list may be incomplete, because a coordinator is down");
    }
    all.retain(|(_, transaction)| {
        id.map_or(has_all || hanging::is_open(transaction), |id| {
            transaction.transactional_id.as_str() == id
        })
    });
    if id.is_none() || all.is_empty() {
        visibility::warn(router, Subject::Transactions).await;
    }
    if let Some(id) = id
        && all.is_empty()
    {
        return Err(unknown(id));
    }
    let rows = all.iter().map(|(coordinator, transaction)| {
        let places = transaction.topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| format!("{}-{index}", topic.topic.as_str())));
        json!({
            "transactional_id": transaction.transactional_id.as_str(), "state": &*transaction.transaction_state, "coordinator": coordinator,
            "producer_id": transaction.producer_id.0, "producer_epoch": transaction.producer_epoch, "timeout_ms": transaction.transaction_timeout_ms,
            "started": hanging::is_open(transaction).then(|| time(transaction.transaction_start_time_ms)), "partitions": Vec::from_iter(places),
        })
    });
    let columns = [
        "transactional_id",
        "state",
        "producer_id",
        "started",
        "timeout_ms",
        "partitions",
    ];
    Ok(Listing::of_rows(
        sorted(rows.collect(), &columns[..1]),
        &columns,
    ))
}

fn rows(open: &Open) -> Vec<Value> {
    Vec::from_iter(open.iter().map(|(((topic, index), offset), producer)| {
        json!({
            "topic": topic, "partition": index, "start_offset": offset,
            "producer_id": producer.producer_id.0, "last_record": time(producer.last_timestamp),
        })
    }))
}

async fn abort(
    router: &Router,
    search: &Search,
    start: Option<Offset>,
    is_dry_run: bool,
) -> Result<Listing, AdminError> {
    let mut found = search.run(router).await?;
    found.retain(|key, _| start.is_none_or(|offset| offset == key.1));
    if found.is_empty() {
        return Err(AdminError::Refused("no such transaction hangs; 'transactions list' shows those that a coordinator will end, and 'transactions fence' ends one now".to_owned()));
    }
    for ((place, offset), producer) in found.iter().filter(|_| !is_dry_run) {
        // No retry: a second marker could end the producer's next transaction.
        write_marker(router, place, producer).await?;
        note(&format!(
            "{}: aborted the transaction at offset {offset}",
            title(place)
        ));
    }
    note_final("an abort, which hides the transaction's records,");
    let done = format!("aborted {}", count(found.len() as u64, "transaction"));
    Ok(Listing::new(json!({"transactions": rows(&found)}))
        .table("transactions", HANGING)
        .outcome(is_dry_run, &done))
}

async fn write_marker(
    router: &Router,
    place: &PartitionName,
    producer: &ProducerState,
) -> Result<(), Error> {
    let topic = WritableTxnMarkerTopic::default()
        .with_name(string(&place.0).into())
        .with_partition_indexes(vec![place.1]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(
            producer
                .producer_epoch
                .try_into()
                .map_err(|_| incomplete())?,
        )
        .with_coordinator_epoch(producer.coordinator_epoch.max(0))
        .with_transaction_result(false)
        .with_topics(vec![topic]);
    let leader = router
        .leaders(&place.0)
        .await?
        .get(place.1 as usize)
        .copied()
        .unwrap_or(-1);
    let response = router
        .send(
            To::Broker(leader),
            &WriteTxnMarkersRequest::default().with_markers(vec![marker]),
        )
        .await?;
    check(
        &title(place),
        only(only(only(response.markers)?.topics)?.partitions)?.error_code,
        None,
    )
}

async fn fence(router: &Router, id: &str) -> Result<(), Error> {
    let found = hanging::known(router)
        .await?
        .into_iter()
        .find(|entry| entry.1.transactional_id.as_str() == id);
    let (coordinator, transaction) = found.ok_or_else(|| unknown(id))?;
    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(transaction.transactional_id))
        .with_transaction_timeout_ms(transaction.transaction_timeout_ms);
    match router
        .send(To::Broker(coordinator), &request)
        .await?
        .error_code
    {
        code if code == ErrorCode::ConcurrentTransactions.code() => Err(Error::MaybeDone(format!(
            "the transaction of {id} is ending"
        ))),
        code => check(&format!("transactional id {id}"), code, None),
    }
}

fn unknown(id: &str) -> Error {
    Error::Refused(format!(
        "no live coordinator shows the transactional id {id}"
    ))
}
