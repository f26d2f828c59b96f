//! Finds the failed record in a share group's dead letter (KIP-1191). It does no I/O.

use strandline_records::Record;
use strandline_types::Offset;

pub(crate) struct DeadLetter {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: Offset,
    /// `None` if the letter only names the record.
    pub(crate) copy: Option<Record>,
}

impl DeadLetter {
    /// Returns `None` for any other record.
    pub(crate) fn of(mut record: Record) -> Option<Self> {
        // The failed record's headers come first, and may be those of an earlier letter.
        let first = record
            .headers
            .iter()
            .rposition(|header| header.0 == "__dlq.errors.topic")?;
        let own = record.headers.split_off(first);
        let header = |name: &str| {
            let found = own
                .iter()
                .find(|header| header.0 == format!("__dlq.errors.{name}"))?;
            str::from_utf8(found.1.as_ref()?).ok()
        };
        let topic = header("topic")?;
        let partition = header("partition")?;
        let offset = header("offset")?;
        // A compacted dead-letter topic needs this key.
        record
            .key
            .take_if(|key| *key == format!("{topic}-{partition}-{offset}"));
        let has_content = record.key.is_some() || record.value.is_some() || first > 0;
        Some(Self {
            topic: topic.to_owned(),
            partition: partition.parse().ok()?,
            offset: offset.parse().ok()?,
            copy: (has_content && header("record.omitted").is_none()).then_some(record),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = "topic=jobs partition=1 offset=7";

    fn letter(key: &'static str, value: Option<&'static str>, headers: &str) -> Option<DeadLetter> {
        let pairs = headers
            .split(' ')
            .filter_map(|header| header.split_once('='));
        let headers = pairs.map(|pair| {
            (
                format!("__dlq.errors.{}", pair.0).into(),
                Some(pair.1.to_owned().into()),
            )
        });
        DeadLetter::of(Record {
            offset: 0,
            timestamp: 0,
            key: Some(key.into()),
            value: value.map(Into::into),
            headers: headers.collect(),
        })
    }

    #[test]
    fn a_copy_loses_only_what_the_last_letter_added() {
        let parsed = letter(
            "jobs-1-7",
            Some("v"),
            &format!("topic=first offset=2 {OWN}"),
        )
        .unwrap();
        assert_eq!(
            (&*parsed.topic, parsed.partition, parsed.offset),
            ("jobs", 1, 7)
        );
        assert_eq!(
            parsed.copy.map(|copy| (copy.key, copy.headers.len())),
            Some((None, 2))
        );
        assert!(letter("k", None, "topic=jobs").is_none());
    }

    #[test]
    fn a_letter_without_its_record_is_no_tombstone() {
        assert!(letter("k", None, OWN).unwrap().copy.is_some());
        assert!(letter("jobs-1-7", None, OWN).unwrap().copy.is_none());
        assert!(
            letter("k", None, &format!("{OWN} record.omitted=large"))
                .unwrap()
                .copy
                .is_none()
        );
    }
}
