//! Fetches and searches. The oracle checks each response.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use strandline_calls::search::SELECTOR_TAG;
use strandline_records::{AbortedBatches, records, take_fetched};
use strandline_search::{Criteria, Selector};
use strandline_types::Offset;
use strandline_wire::messages as m;
use strandline_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

use super::Workload;
use super::client::{Client, succeeded, text};
use super::producer::draw_key;
use crate::cluster::NODE_IDS;
use crate::oracle::ledger::{Number, Reading};
use crate::oracle::topics::Place;
use crate::world::{chance, draw, one_of, pause};

const MAX_BATCH_BYTES: usize = 1 << 20;
const READ_COMMITTED: i8 = 1;
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const LATEST_TIERED: i64 = -5;

pub(crate) struct Reader<'a> {
    workload: &'a Workload,
    pub(crate) client: Client,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(workload: &'a Workload) -> Self {
        let client = Client::default();
        Self { workload, client }
    }

    /// Returns the offsets from the log start to the last stable offset.
    pub(crate) async fn offsets(&mut self, place: Place) -> Option<Range<Offset>> {
        let start = self.list_offset(place, EARLIEST).await?;
        self.workload.ledger.borrow().check_log_start(place, start);
        Some(start..self.list_offset(place, LATEST).await?)
    }

    /// Returns the first offset that is only on the disks.
    pub(crate) async fn first_untiered(&mut self, place: Place) -> Option<Offset> {
        let start = self.list_offset(place, EARLIEST).await?;
        Some(start.max(self.list_offset(place, LATEST_TIERED).await? + 1))
    }

    async fn list_offset(&mut self, place: Place, timestamp: i64) -> Option<Offset> {
        let partition = ListOffsetsPartition::default()
            .with_partition_index(place.partition)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default().with_name(text(place.topic.name).into());
        let request = m::ListOffsetsRequest::default()
            .with_replica_id((-1).into())
            .with_isolation_level(READ_COMMITTED)
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        let leader = self.client.leader(place).await?;
        let response = self.client.call(leader, 9, &request).await?;
        let partition = &response.topics[0].partitions[0];
        succeeded(partition.error_code).map(|()| partition.offset)
    }

    /// Reads once from a replica. With a key, it is a search.
    pub(crate) async fn fetch(
        &mut self,
        node: i32,
        place: Place,
        from: Offset,
        key: Option<&str>,
    ) -> Option<Reading> {
        let partition = FetchPartition::default()
            .with_partition(place.partition)
            .with_fetch_offset(from)
            .with_partition_max_bytes(one_of(&[1 << 10, 1 << 20]));
        // Another topic may have the name.
        let topic_id = self.workload.topic_ids[place.topic.name];
        let topic = FetchTopic::default().with_topic_id(topic_id.0);
        let mut request = m::FetchRequest::default()
            .with_isolation_level(READ_COMMITTED)
            // A follower serves only consumers with a rack.
            .with_rack_id(text("any"))
            .with_max_wait_ms(500)
            .with_min_bytes(1)
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        if let Some(key) = key {
            let keys = vec![key.to_owned().into()];
            let selector = Selector::new(Criteria {
                keys,
                ..Criteria::default()
            });
            (request.unknown_tagged_fields).insert(SELECTOR_TAG, selector.unwrap().encode());
        }
        let mut response = self.client.call(node, 13, &request).await?;
        let partition = response.responses.pop()?.partitions.pop()?;
        succeeded(partition.error_code)?;
        let aborted = partition.aborted_transactions.iter().flatten();
        let aborted = AbortedBatches::new(aborted.map(|it| (it.producer_id.0, it.first_offset)));
        let mut reading = self.decode(place, from, partition.records.unwrap_or_default(), aborted);
        reading.key = key.map(str::to_owned);
        let unstable = reading.records.range(partition.last_stable_offset..).next();
        assert!(
            unstable.is_none(),
            "unstable: node {node} serves {unstable:?} of {place:?}, beyond its last stable offset"
        );
        self.workload.ledger.borrow_mut().check_reading(&reading);
        Some(reading)
    }

    /// Returns the visible records from an offset on, and checks their content.
    pub(super) fn decode(
        &self,
        place: Place,
        from: Offset,
        mut bytes: Bytes,
        mut aborted: AbortedBatches,
    ) -> Reading {
        let mut found = BTreeMap::new();
        let mut next = from;
        while let Some(batch) = take_fetched(&mut bytes, MAX_BATCH_BYTES).unwrap() {
            let is_visible = aborted.has_visible_records(&batch).unwrap();
            let visible = is_visible.then(|| records(&batch, MAX_BATCH_BYTES).unwrap());
            let visible = visible.into_iter().flatten().map(Result::unwrap);
            for record in visible.filter(|record| record.offset >= next) {
                let header = record.headers[0].1.clone().unwrap();
                let number: Number = str::from_utf8(&header).unwrap().parse().unwrap();
                let write = &self.workload.ledger.borrow().writes[number];
                assert!(
                    record.key.as_deref() == Some(write.key.as_bytes())
                        && record.value == (!write.is_tombstone).then_some(header)
                        && record.timestamp == write.time.as_millis() as i64,
                    "changed: {write:?} has become {record:?}"
                );
                found.insert(record.offset, number);
            }
            next = next.max(batch.header().next_offset());
        }
        Reading {
            place,
            offsets: from..next,
            records: found,
            key: None,
        }
    }
}

/// Reads or searches some old records now and then, on any replica.
pub(super) async fn read_history(workload: &Workload) {
    let places = Vec::from_iter(Place::all());
    let mut reader = Reader::new(workload);
    loop {
        pause(0..1000).await;
        if read_somewhere(&mut reader, one_of(&places)).await.is_none() {
            reader.client.back_off().await;
        }
    }
}

async fn read_somewhere(reader: &mut Reader<'_>, place: Place) -> Option<()> {
    let offsets = reader
        .offsets(place)
        .await
        .filter(|offsets| !offsets.is_empty())?;
    let mut next = draw(offsets.start as u64..offsets.end as u64) as Offset;
    let key = chance(50).then(draw_key);
    let node = one_of(&NODE_IDS);
    for _ in 0..3 {
        next = (reader.fetch(node, place, next, key.as_deref()).await?)
            .offsets
            .end;
    }
    Some(())
}
