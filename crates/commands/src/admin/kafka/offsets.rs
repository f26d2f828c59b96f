//! Asks the leaders of a topic for offsets.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use strandline_node::text::position::Position;
use strandline_types::Offset;
use strandline_wire::messages::ListOffsetsRequest;
use strandline_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

use crate::admin::client::AdminError;
use crate::admin::kafka::codes::{check, incomplete, worst};
use crate::admin::kafka::router::{Router, To, string};
use crate::exit::print_error;

pub(crate) const LATEST: i64 = -1;
pub(crate) const EARLIEST: i64 = -2;
pub(crate) const EARLIEST_LOCAL: i64 = -4;
pub(crate) const LATEST_TIERED: i64 = -5;
/// How long a report waits for a partition.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// An offset for each partition.
pub(crate) type Offsets = BTreeMap<i32, Offset>;

pub(crate) struct Lookup<'a> {
    pub(crate) router: &'a Router,
    pub(crate) topic: &'a str,
    pub(crate) partitions: &'a [i32],
    /// Whether a partition ends at its first open transaction.
    pub(crate) is_committed: bool,
}

impl<'a> Lookup<'a> {
    pub(crate) fn new(router: &'a Router, topic: &'a str, partitions: &'a [i32]) -> Self {
        Self {
            router,
            topic,
            partitions,
            is_committed: false,
        }
    }

    /// Returns an offset within the log for every partition. A time after all records is the end.
    pub(crate) async fn resolve(&self, position: Position) -> Result<Offsets, AdminError> {
        let timestamp = match position {
            Position::Start => return self.list(EARLIEST).await,
            Position::End => return self.list(LATEST).await,
            Position::Offset(_) => EARLIEST,
            Position::Time(ms) => ms,
        };
        // The end comes first, so that a record that arrives between the requests is not skipped.
        let ends = self.list(LATEST).await?;
        if let Position::Offset(wanted) = position
            && ends.values().all(|end| wanted > *end)
        {
            print_error(&format!(
                "offset {wanted} is after the end of topic {}, so the end applies; write a time as 2026-01-01, or as @ and ms",
                self.topic
            ));
        }
        let mut found = self.list(timestamp).await?;
        for (offset, end) in found.values_mut().zip(ends.into_values()) {
            match position {
                Position::Offset(wanted) => *offset = wanted.min(end).max(*offset),
                _ if *offset < 0 => *offset = end,
                _ => {}
            }
        }
        Ok(found)
    }

    /// Returns the offsets that are available soon. A report must also work during an outage.
    pub(crate) async fn available(&self, timestamp: i64) -> Offsets {
        let mut found = Offsets::new();
        let _ = self
            .router
            .clock
            .timeout(REPORT_TIMEOUT, self.fill(timestamp, &mut found))
            .await;
        found.retain(|_, offset| *offset >= 0);
        found
    }

    async fn list(&self, timestamp: i64) -> Result<Offsets, AdminError> {
        let mut found = Offsets::new();
        self.fill(timestamp, &mut found).await?;
        Ok(found)
    }

    async fn fill(&self, timestamp: i64, found: &mut Offsets) -> Result<(), AdminError> {
        let found = RefCell::new(found);
        let step = async || {
            let mut missing = self.partitions.to_vec();
            missing.retain(|it| !found.borrow().contains_key(it));
            let groups = self.router.by_leader(self.topic, &missing).await?;
            let calls = groups.iter().map(async |(&leader, indexes)| {
                let request = self.request(indexes, timestamp);
                let topics = self.router.send(To::Broker(leader), &request).await?.topics;
                let each = indexes.iter().map(|&index| {
                    let mut all = topics.iter().flat_map(|it| &it.partitions);
                    let it = all
                        .find(|it| it.partition_index == index)
                        .ok_or_else(incomplete)?;
                    check(
                        &format!("partition {}-{index}", self.topic),
                        it.error_code,
                        None,
                    )?;
                    found.borrow_mut().insert(index, it.offset);
                    Ok(())
                });
                worst(each.collect())
            });
            worst(join_all(calls).await)
        };
        Box::pin(self.router.retry(step)).await
    }

    fn request(&self, indexes: &[i32], timestamp: i64) -> ListOffsetsRequest {
        let partitions = indexes.iter().map(|&it| {
            ListOffsetsPartition::default()
                .with_partition_index(it)
                .with_timestamp(timestamp)
        });
        let topic = ListOffsetsTopic::default()
            .with_name(string(self.topic).into())
            .with_partitions(partitions.collect());
        ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(self.is_committed.into())
            .with_topics(vec![topic])
    }
}
