//! Counts the traffic of each topic.

use std::collections::HashMap;

use parking_lot::RwLock;
use prometheus_client::metrics::counter::Counter;
use strandline_env::huge_pages;
use strandline_telemetry::{Labels, Page};

/// The counters of the topics that clients have used on this broker.
#[derive(Debug, Default)]
pub(crate) struct TopicMetrics(RwLock<HashMap<String, Counters>>);

#[derive(Debug, Clone, Default)]
struct Counters {
    bytes_in: Counter,
    records_in: Counter,
    produces: Counter,
    failed_produces: Counter,
    bytes_out: Counter,
    fetches: Counter,
    failed_fetches: Counter,
}

impl TopicMetrics {
    fn count(&self, topic: &str, count: impl Fn(&Counters)) {
        if let Some(counters) = self.0.read().get(topic) {
            return count(counters);
        }
        count(self.0.write().entry(topic.to_owned()).or_default());
    }

    pub(crate) fn produced(&self, topic: &str, bytes: usize, records: i32) {
        self.count(topic, |counters| {
            counters.bytes_in.inc_by(bytes as u64);
            counters.records_in.inc_by(records.unsigned_abs().into());
            counters.produces.inc();
        });
    }

    pub(crate) fn consumed(&self, topic: &str, bytes: usize) {
        self.count(topic, |counters| {
            counters.bytes_out.inc_by(bytes as u64);
            counters.fetches.inc();
        });
        huge_pages::moved(bytes);
    }

    /// Counts a failed batch. The topic must exist, or a client could create any number of series.
    pub(crate) fn produce_failed(&self, topic: &str) {
        self.count(topic, |counters| _ = counters.failed_produces.inc());
    }

    /// Counts a failed read of a partition. The topic must exist.
    pub(crate) fn fetch_failed(&self, topic: &str) {
        self.count(topic, |counters| _ = counters.failed_fetches.inc());
    }

    /// Removes the counters of a deleted topic.
    pub(crate) fn forget(&self, topic: &str) {
        self.0.write().remove(topic);
    }

    pub(crate) fn write(&self, page: &mut Page) {
        // Copy the handles, so that a new topic does not make all requests wait for the scrape.
        let topics = self.0.read().clone();
        let topics: Vec<_> = topics
            .into_iter()
            .map(|(topic, counters)| (Labels::of("topic", topic), counters))
            .collect();
        let mut write =
            |ours: &str, kafka: &str, help: &str, counter: fn(&Counters) -> &Counter| {
                let kafka = format!("kafka_server_brokertopicmetrics_{kafka}_total");
                let samples = topics.iter().map(|(l, all)| (l, counter(all).get()));
                page.counters(&[ours, &kafka], help, samples);
            };
        let help = "Bytes of batches that producers appended";
        write("strandline_topic_bytes_in_total", "bytesin", help, |c| {
            &c.bytes_in
        });
        let help = "Records that producers appended";
        write(
            "strandline_topic_records_in_total",
            "messagesin",
            help,
            |c| &c.records_in,
        );
        let help = "Batches that producers appended";
        write(
            "strandline_topic_produces_total",
            "totalproducerequests",
            help,
            |c| &c.produces,
        );
        let help = "Batches that the partition's leader rejected or could not commit";
        write(
            "strandline_topic_failed_produces_total",
            "failedproducerequests",
            help,
            |c| &c.failed_produces,
        );
        let help = "Bytes of batches that consumers were sent";
        write("strandline_topic_bytes_out_total", "bytesout", help, |c| {
            &c.bytes_out
        });
        let help = "Reads of a partition that returned records to a consumer";
        write(
            "strandline_topic_fetches_total",
            "totalfetchrequests",
            help,
            |c| &c.fetches,
        );
        let help = "Reads of a partition that returned an error to a consumer";
        write(
            "strandline_topic_failed_fetches_total",
            "failedfetchrequests",
            help,
            |c| &c.failed_fetches,
        );
    }
}
