//! Builds a batch of dead letters with Kafka's headers.

use strandline_records::{Batch, BatchBuilder, BatchError, Compression, Record};
use strandline_share::DeadLetters;
use strandline_types::{Offset, TimestampType, TopicPartition};

/// The most bytes that a letter's lengths and deltas need.
const OVERHEAD_BYTES: usize = 48;

pub(super) struct Letters<'a> {
    group_id: &'a str,
    source: &'a TopicPartition,
    max_bytes: usize,
    now_ms: i64,
    batch: BatchBuilder,
}

impl<'a> Letters<'a> {
    pub(super) fn new(
        group_id: &'a str,
        source: &'a TopicPartition,
        max_bytes: usize,
        now_ms: i64,
    ) -> Self {
        let batch = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
        Self {
            group_id,
            source,
            max_bytes,
            now_ms,
            batch,
        }
    }

    /// Adds a letter, or returns `false` if the batch is full. An original that is too large for a
    /// batch of its own is left out.
    pub(super) fn add(
        &mut self,
        offset: Offset,
        cause: &DeadLetters,
        original: Option<&Record>,
    ) -> Result<bool, BatchError> {
        let message = match cause.was_rejected {
            true => "Offset rejected by client.",
            false => "Offset delivery count exceeded the threshold.",
        };
        let [partition, offset, count] = [
            self.source.partition.into(),
            offset,
            cause.delivery_count.into(),
        ]
        .map(|it: i64| it.to_string());
        let headers = [
            ("__dlq.errors.topic", self.source.topic.as_str()),
            ("__dlq.errors.partition", &partition),
            ("__dlq.errors.offset", &offset),
            ("__dlq.errors.group", self.group_id),
            ("__dlq.errors.delivery.count", &count),
            ("__dlq.errors.message", message),
        ];
        let mut content = original.map_or([None; 2], |it| [it.key.as_deref(), it.value.as_deref()]);
        let sizes = headers.iter().map(|(name, value)| name.len() + value.len());
        let bytes: usize = sizes
            .chain(content.iter().flatten().map(|it| it.len()))
            .sum();
        if self.batch.size_in_bytes() + bytes + OVERHEAD_BYTES > self.max_bytes {
            if !self.batch.is_empty() {
                return Ok(false);
            }
            content = [None; 2];
        }
        let headers = headers.map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())));
        self.batch
            .append(self.now_ms, content[0], content[1], &headers)?;
        Ok(true)
    }

    pub(super) fn finish(self) -> Result<Batch, BatchError> {
        self.batch.build()
    }
}

#[cfg(test)]
mod tests {
    use strandline_records::records;
    use strandline_types::TopicName;

    use super::*;

    #[test]
    fn a_batch_stays_within_the_limit_and_omits_a_huge_original() {
        let source = TopicPartition {
            topic: TopicName::new("jobs").unwrap(),
            partition: 0,
        };
        let cause = DeadLetters {
            offsets: 0..9,
            delivery_count: 1,
            was_rejected: true,
        };
        let mut letters = Letters::new("g", &source, 1_000, 0);
        let added = [2_000, 400, 400].map(|size| {
            let original = Record {
                offset: 0,
                timestamp: 0,
                key: None,
                value: Some(vec![0; size].into()),
                headers: vec![],
            };
            letters.add(0, &cause, Some(&original)).unwrap()
        });
        assert_eq!(added, [true, true, false]);
        let batch = letters.finish().unwrap();
        let sizes = records(&batch, 1_000)
            .unwrap()
            .map(|it| it.unwrap().value.map(|it| it.len()));
        assert_eq!(sizes.collect::<Vec<_>>(), [None, Some(400)]);
        assert!(batch.size_in_bytes() <= 1_000);
    }
}
