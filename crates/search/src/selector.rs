//! Tests records against the exact keys, exact headers and conditions of a search.

use bytes::Bytes;
use strandline_config::field_path::{FieldPath, MAX_STEPS, Root};
use strandline_records::Record;
use strandline_schemas::{Part, Texts};

use crate::condition::Condition;
use crate::criteria::{Criteria, Header, SelectorError, at_most};
use crate::document::{PathSet, Paths};

/// Checked [`Criteria`]. The default selects every record.
#[derive(Debug, Clone, Default)]
pub struct Selector {
    /// The keys are sorted.
    criteria: Criteria,
    pub(crate) conditions: Vec<Condition>,
    /// The path of each condition.
    paths: Paths,
}

/// Whether a selector selects a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The record meets all criteria.
    Match,
    /// The record fails a criterion.
    NoMatch,
    /// The record fails no criterion, but a condition needs this part, which is not JSON or lacks its schema.
    Undecodable(Part),
}

impl Selector {
    /// Checks the limits, and parses the conditions.
    pub fn new(mut criteria: Criteria) -> Result<Self, SelectorError> {
        criteria.keys.sort_unstable();
        criteria.keys.dedup();
        criteria.check_limits()?;
        let root = match criteria.has_key_as_root {
            true => Root::Key,
            false => Root::Value,
        };
        let mut conditions = Vec::new();
        for text in &criteria.conditions {
            conditions.extend(Condition::parse_all(text, root).map_err(SelectorError::Condition)?);
        }
        let paths = Vec::from_iter(conditions.iter().map(|condition| condition.path.clone()));
        let steps = paths.iter().map(FieldPath::counted_steps).sum();
        at_most(steps, MAX_STEPS, "names and indexes in its conditions")?;
        Ok(Self {
            criteria,
            conditions,
            paths: Paths::new(paths),
        })
    }

    /// Reads the field of a fetch.
    pub fn decode(field: Bytes) -> Result<Self, SelectorError> {
        Self::new(Criteria::decode(field).ok_or(SelectorError::Malformed)?)
    }

    /// Returns the field of a fetch.
    pub fn encode(&self) -> Bytes {
        self.criteria.encode()
    }

    /// Returns the criteria, with the keys sorted and without repetitions.
    pub fn criteria(&self) -> &Criteria {
        &self.criteria
    }

    /// Returns `true` if it selects every record.
    pub fn is_empty(&self) -> bool {
        let criteria = &self.criteria;
        criteria.keys.is_empty() && criteria.headers.is_empty() && self.conditions.is_empty()
    }

    /// Returns the parts whose texts [`Selector::test`] needs, if they name a schema.
    pub fn decoded_parts(&self) -> &'static [Part] {
        self.paths.parts()
    }

    /// Returns `true` if a record with this key can match.
    pub fn accepts_key(&self, key: Option<&[u8]>) -> bool {
        let keys = &self.criteria.keys;
        let is_wanted = |key: &[u8]| keys.binary_search_by(|own| own[..].cmp(key)).is_ok();
        keys.is_empty() || key.is_some_and(is_wanted)
    }

    /// Tests the key and the headers. Only a record that passes is worth decoding.
    pub fn may_match(&self, record: &Record) -> bool {
        let has = |wanted: &Header| {
            let mut headers = record.headers.iter();
            headers
                .any(|(name, value)| *name == wanted.name && value.as_ref() == Some(&wanted.value))
        };
        self.accepts_key(record.key.as_deref()) && self.criteria.headers.iter().all(has)
    }

    /// Tests a record. Without a registry, `texts` is the default.
    pub fn test(&self, record: &Record, texts: &Texts) -> Verdict {
        if !self.may_match(record) {
            return Verdict::NoMatch;
        }
        let mut holding: PathSet = 0;
        let undecodable = self.paths.find(record, texts, &mut |position, found| {
            if self.conditions[position].accepts(found) {
                holding |= 1 << position;
            }
        });
        if holding | undecodable != self.paths.all() {
            return Verdict::NoMatch;
        }
        let first = self.conditions.get(undecodable.trailing_zeros() as usize);
        match first.map(|condition| condition.path.root) {
            None => Verdict::Match,
            Some(Root::Key) => Verdict::Undecodable(Part::Key),
            Some(Root::Value) => Verdict::Undecodable(Part::Value),
        }
    }
}
