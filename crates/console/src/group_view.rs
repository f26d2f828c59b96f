//! Builds the view of one group for one user: its lag from the coordinator, and the evidence for its causes.
//! Rules: OC-12.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures::future::join_all;
use strandline_calls::{Refusal, unavailable};
use strandline_client::{Client as _, Error, To};
use strandline_reports::groups::{Evidence, GroupReport, GroupView, TransactionOwner};
use strandline_types::{AclOperation, ProducerId, Resource};
use strandline_wire::messages::ListTransactionsRequest;

use crate::backend::Caller;
use crate::console::Console;
use crate::kafka::client::Client;
use crate::reports::messages::Question;

/// After this time, a cause names only the producer of a transaction.
const TRANSACTIONS_TIMEOUT: Duration = Duration::from_secs(2);

impl Console {
    /// Describes a group, if it exists. The caller must have Describe on it.
    ///
    /// # Errors
    /// Fails if the group's coordinator does not report.
    pub async fn describe_group(
        &self,
        caller: &Caller,
        name: &str,
    ) -> Result<Option<GroupView>, Refusal> {
        let client = Client {
            node: self.node.clone(),
            caller: caller.clone(),
        };
        let coordinator = match client.find(To::Coordinator(name)) {
            Err(Error::Missing(_)) => return Ok(None),
            found => found.map_err(unavailable)?,
        };
        let question = Question::Group(name.to_owned());
        let report = self
            .reporter
            .ask::<Option<GroupReport>>(coordinator, &question);
        let Some(mut report) = report.await.map_err(|error| unavailable(error.message))? else {
            return Ok(None);
        };
        report.retain_topics(|topic| may(&client, AclOperation::Describe, topic));
        let mut evidence = Evidence::default();
        if report.lagging().next().is_some() && report.may_be_running() {
            let ((delays, freshness), owners) =
                tokio::join!(self.reporter.client_delays(), owners(&client, &report));
            evidence.delay = delays.of(&report.readers());
            evidence.owners = owners;
            report.silent_brokers.extend(freshness.silent_brokers);
        }
        Ok(Some(GroupView::new(report, &evidence)))
    }
}

fn may(client: &Client, operation: AclOperation, topic: &str) -> bool {
    let Client { node, caller } = client;
    let image = node.metadata.image();
    let allowed = node
        .backend
        .operations(&image, caller, Resource::topic(topic));
    allowed.contains(operation)
}

/// Tells what ListTransactions and DescribeProducers would tell this user.
async fn owners(client: &Client, report: &GroupReport) -> HashMap<ProducerId, TransactionOwner> {
    let open = report.lagging();
    let open = open.filter_map(|it| Some((it.open_producer?, it.position.topic.as_str())));
    let open = BTreeMap::from_iter(open);
    let mut owners = HashMap::new();
    if open.is_empty() {
        return owners;
    }
    for (producer, topic) in &open {
        if may(client, AclOperation::Read, topic) {
            owners.insert(*producer, TransactionOwner::Producer);
        }
    }
    let request = ListTransactionsRequest::default()
        .with_producer_id_filters(open.keys().map(|id| (*id).into()).collect());
    let mut requests = Vec::new();
    for broker in client.node.metadata.image().cluster().alive_ids() {
        let response = client.send(To::Broker(broker.0), &request);
        requests.push(client.clock().timeout(TRANSACTIONS_TIMEOUT, response));
    }
    for response in join_all(requests).await.into_iter().flatten().flatten() {
        for listed in response.transaction_states {
            let id = strandline_security::short_name(&listed.transactional_id).to_owned();
            owners.insert(listed.producer_id.0, TransactionOwner::Id(id));
        }
    }
    owners
}
