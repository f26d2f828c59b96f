//! The part of `strandline topics describe` that says how far the topic's search index reaches.

use std::time::Duration;

use futures::future::join_all;
use serde_json::Value;
use strandline_calls::commands::DescribeIndex;
use strandline_calls::index::{IndexReport, IndexRequest};
use strandline_client::partitions::Lookup;
use strandline_client::{Client, RequestMode, Router, To};

use crate::admin::requests;

/// A leader that takes longer counts as silent.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `None`, without a request, unless the topic's `settings` have an index.
pub(super) async fn report(
    lookup: &Lookup<'_, Router>,
    settings: &Value,
    partitions: usize,
) -> Option<IndexReport> {
    let mut settings = settings.as_array()?.iter();
    let setting = settings.find(|setting| setting["name"] == "strandline.index")?;
    let fields = setting["value"].as_str().filter(|text| !text.is_empty())?;
    let router = lookup.client;
    let ask = async |(leader, partitions)| {
        let topic = lookup.topic.to_owned();
        let call = DescribeIndex(IndexRequest { topic, partitions });
        let reply = requests::send(router, To::Broker(leader), &call, RequestMode::Plain);
        router.clock().timeout(TIMEOUT, reply).await.ok()?.ok()
    };
    let leaders = lookup.by_leader().await.unwrap_or_default();
    let replies = join_all(leaders.into_iter().map(ask)).await;
    let reported = Vec::from_iter(replies.into_iter().flatten().flatten());
    IndexReport::of(fields, &reported, partitions)
}

/// Returns the paragraphs for people.
pub(super) fn lines(report: &IndexReport) -> impl Iterator<Item = String> {
    let reach = format!("index of {}: {}", report.fields.join(", "), report.summary);
    [reach].into_iter().chain(report.problem.clone())
}
