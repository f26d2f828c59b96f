//! Fetches the partitions of one topic from their leaders.
//!
//! **Retries**: a cursor advances only past records that were printed, so a retry repeats none.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use futures::future::join_all;
use strandline_client::partitions::{EARLIEST, Lookup, fetch};
use strandline_client::slow_reads::{FIRST_WAIT_MS, has_records, longer_wait};
use strandline_client::{Error, Router, check, worst};
use strandline_node::cursor::Cursor;
use strandline_types::TopicId;
use strandline_wire::ErrorCode;
use strandline_wire::messages::fetch_response::PartitionData;

use crate::admin::records::decoder::Decoder;
use crate::admin::records::printer::Printer;
use crate::exit::print_error;

const PARTITION_BYTES: i32 = 4 << 20;
const RESPONSE_BYTES: i32 = 16 << 20;
const MAX_DECOMPRESSED_BYTES: usize = 1 << 30;

pub(super) struct Fetcher<'a> {
    router: &'a Router,
    topic: &'a str,
    is_committed: bool,
    pub(super) cursors: BTreeMap<i32, Cursor>,
    /// Whether the last round has moved a cursor.
    pub(super) has_advanced: bool,
    /// Whether records were deleted before they could be read.
    pub(super) has_skipped: bool,
    pub(super) decoder: Option<Decoder>,
    /// The partitions whose leaders have unread records.
    backlogs: BTreeSet<i32>,
    /// How long those leaders may take. It grows while their reads from tiered storage time out.
    read_wait_ms: i32,
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(router: &'a Router, topic: &'a str, is_committed: bool) -> Self {
        Self {
            router,
            topic,
            is_committed,
            cursors: BTreeMap::new(),
            has_advanced: true,
            has_skipped: false,
            decoder: None,
            backlogs: BTreeSet::new(),
            read_wait_ms: FIRST_WAIT_MS,
        }
    }

    /// Sends one fetch to each leader of an unfinished partition, and prints the records.
    pub(super) async fn round(&mut self, printer: &mut Printer) -> Result<(), Error> {
        let open = self.cursors.iter().filter(|it| it.1.remaining() > 0);
        let open = Vec::from_iter(open.map(|it| *it.0));
        // An idle leader must not delay a busy one.
        let idle_ms = if self.has_advanced { 0 } else { FIRST_WAIT_MS };
        let lookup = Lookup::new(self.router, self.topic, &open);
        let calls = lookup.by_leader().await?.into_iter().map(|(leader, own)| {
            let has_backlog = own.iter().any(|it| self.backlogs.contains(it));
            let wait_ms = if has_backlog {
                self.read_wait_ms
            } else {
                idle_ms
            };
            let limits = (wait_ms, PARTITION_BYTES, RESPONSE_BYTES);
            let wanted = |it| (self.topic, TopicId::ZERO, it, -1, self.cursors[&it].next);
            let wanted = own.into_iter().map(wanted).collect();
            fetch(self.router, leader, wanted, limits, self.is_committed)
        });
        let (responses, mut results) = (join_all(calls).await, Vec::new());
        let waited_for = std::mem::take(&mut self.backlogs);
        self.has_advanced = false;
        for response in responses {
            match response {
                Ok(response) => {
                    let all =
                        Vec::from_iter(response.responses.into_iter().flat_map(|it| it.partitions));
                    let mut slow = all
                        .iter()
                        .filter(|it| waited_for.contains(&it.partition_index))
                        .peekable();
                    if slow.peek().is_some() && !slow.any(has_records) {
                        self.read_wait_ms = longer_wait(self.read_wait_ms);
                    }
                    for data in all {
                        results.push(self.read(data, printer).await);
                    }
                }
                Err(error) => results.push(Err(error)),
            }
        }
        worst(results)
    }

    async fn read(&mut self, data: PartitionData, printer: &mut Printer) -> Result<(), Error> {
        let (topic, index) = (self.topic, data.partition_index);
        let Some(cursor) = self.cursors.get_mut(&index) else {
            return Ok(());
        };
        let (title, before) = (format!("partition {topic}-{index}"), cursor.next);
        let visible = if self.is_committed {
            data.last_stable_offset
        } else {
            data.high_watermark
        };
        if data.error_code == ErrorCode::OffsetOutOfRange.code() {
            let starts = Lookup::new(self.router, topic, &[index])
                .list(EARLIEST)
                .await?;
            let start = starts.into_values().find(|it| *it > before);
            cursor.next = start.ok_or_else(|| {
                Error::Refused(format!(
                    "{title} no longer has offset {before}: it was truncated or recreated"
                ))
            })?;
            let last = cursor.next.min(cursor.end) - 1;
            print_error(&format!(
                "{title}: offsets {before} to {last} were deleted before they could be read"
            ));
            self.has_skipped = true;
        } else {
            check(&title, data.error_code, None)?;
            let read = cursor.read(data, MAX_DECOMPRESSED_BYTES, &mut |record| {
                if let Some(decoder) = &mut self.decoder {
                    return decoder.enqueue(record);
                }
                printer.print(topic, index, record, [None, None]);
                ControlFlow::Continue(())
            });
            if let Some(decoder) = &mut self.decoder {
                decoder.print(topic, index, cursor, printer).await?;
            }
            read.map_err(|error| {
                Error::Refused(format!(
                    "{title}: cannot read the batch at offset {}: {error}",
                    cursor.next
                ))
            })?;
        }
        self.has_advanced |= cursor.next > before;
        if cursor.next < visible {
            self.backlogs.insert(index);
        }
        Ok(())
    }
}
