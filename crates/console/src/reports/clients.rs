//! Gathers the load and the connections of clients from all brokers. Rules: OC-2, OC-3.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use serde::de::DeserializeOwned;
use strandline_calls::Refusal;
use strandline_reports::clients::{
    ClientDelays, ClientQuery, Clients, Connections, Disconnection, MAX_CLIENT_ROWS, Selection,
};
use strandline_security::short_name;

use crate::console::Console;
use crate::model::lists::Freshness;
use crate::reports::messages::Question;
use crate::reports::reporter::{Answers, Reporter};

impl Console {
    /// Reports the recent load of the cluster's clients. The caller has checked Describe on the cluster, and on the
    /// query's topic. Other topics are named only if they pass `may_describe`.
    ///
    /// # Errors
    /// Fails if the query asks for too many rows.
    pub async fn clients(
        &self,
        mut query: ClientQuery,
        may_describe: impl Fn(&str) -> bool,
    ) -> Result<Clients, Refusal> {
        let limit = query.limit.unwrap_or(1);
        if !(1..=MAX_CLIENT_ROWS).contains(&limit) || query.by.len() > 4 {
            return Err(Refusal::Invalid(format!(
                "a view of clients has 1 to {MAX_CLIENT_ROWS} rows, and is grouped by up to 4 names"
            )));
        }
        shorten(&mut query.selection);
        let question = Question::Clients(query.clone());
        let answers = self.ask_brokers::<Clients>(&question).await;
        let reports = answers.each.into_iter().map(|(_, report)| report);
        Ok(Clients {
            as_of_ms: answers.freshness.as_of_ms,
            silent_brokers: answers.freshness.silent_brokers,
            ..Clients::merge(reports, &query, may_describe)
        })
    }

    /// Lists the connections of the selected clients. The caller has checked Describe on the cluster.
    pub async fn connections(&self, mut selection: Selection) -> Connections {
        shorten(&mut selection);
        self.gather_connections(Question::Connections(selection))
            .await
    }

    /// Closes the connections of the selected clients, except the one from `sender`. The caller has checked Alter on the cluster.
    ///
    /// # Errors
    /// Fails if the selection is empty.
    pub async fn disconnect(
        &self,
        mut request: Disconnection,
        sender: SocketAddr,
    ) -> Result<Connections, Refusal> {
        if request.selection.is_everything() {
            let why = "select the clients to disconnect: name a user, a client id or a host";
            return Err(Refusal::Invalid(why.to_owned()));
        }
        shorten(&mut request.selection);
        let question = Question::Disconnect(request, sender);
        Ok(self.gather_connections(question).await)
    }

    /// A fenced broker is not asked. It may still run and have clients, so it counts as silent.
    async fn ask_brokers<T: DeserializeOwned>(&self, question: &Question) -> Answers<T> {
        let image = self.node.metadata.image();
        let mut answers = self.reporter.ask_all(question).await;
        let registered = image.cluster().brokers().map(|broker| broker.id);
        let mut silent = BTreeSet::from_iter(registered.chain([self.node.id]).map(|id| id.0));
        silent.extend(&answers.freshness.silent_brokers);
        for (id, _) in &answers.each {
            silent.remove(&id.0);
        }
        answers.freshness.silent_brokers = Vec::from_iter(silent);
        answers
    }

    async fn gather_connections(&self, question: Question) -> Connections {
        let answers = self.ask_brokers::<Connections>(&question).await;
        Connections {
            silent_brokers: answers.freshness.silent_brokers,
            ..Connections::merge(answers.each.into_iter().map(|(_, list)| list))
        }
    }
}

impl Reporter {
    /// Returns the consumers that a quota or the store has recently delayed.
    pub(crate) async fn client_delays(&self) -> (ClientDelays, Freshness) {
        let answers = self.ask_all::<Clients>(&Question::ClientDelays).await;
        let reports = answers.each.into_iter().map(|(_, report)| report);
        (ClientDelays::merge(reports), answers.freshness)
    }
}

/// The brokers keep only the start of a long name.
fn shorten(selection: &mut Selection) {
    for name in selection.user.iter_mut().chain(&mut selection.client_id) {
        name.truncate(short_name(name).len());
    }
}
