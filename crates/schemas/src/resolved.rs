//! The schemas of some records, so that these can be decoded without I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_records::Record;

use crate::datum::Undecodable;
use crate::frame::{Frame, Part, SchemaId};
use crate::schema::Schema;

const MAX_WANTED: usize = 1000;

/// A schema, or the lasting reason why there is none.
pub(crate) type Found = Result<Arc<Schema>, Undecodable>;

/// The key and the value as JSON, where they name schemas.
pub type Texts = [Option<Result<String, Undecodable>>; 2];

/// The ids of the first schemas that some records need, in their order.
#[derive(Debug, Default)]
pub struct Wanted {
    pub(crate) ids: Vec<SchemaId>,
    known: BTreeSet<SchemaId>,
}

impl Wanted {
    /// Adds the schemas of these parts of a record.
    pub fn add(&mut self, record: &Record, parts: &[Part]) {
        for frame in parts.iter().filter_map(|it| Frame::of(record, *it)) {
            if self.ids.len() < MAX_WANTED && self.known.insert(frame.id) {
                self.ids.push(frame.id);
            }
        }
    }
}

/// The registry's responses for some ids.
#[derive(Debug, Clone, Default)]
pub struct Resolved(pub(crate) BTreeMap<SchemaId, Found>);

impl Resolved {
    /// Adds a schema.
    pub fn insert(&mut self, id: SchemaId, schema: Schema) {
        self.0.insert(id, Ok(Arc::new(schema)));
    }

    /// Gives each wanted schema this reason for its absence.
    pub fn failed(wanted: &Wanted, why: &Undecodable) -> Self {
        Self(
            wanted
                .ids
                .iter()
                .map(|id| (*id, Err(why.clone())))
                .collect(),
        )
    }

    /// Returns `true` if the registry was asked for the schemas of these parts.
    pub fn covers(&self, record: &Record, parts: &[Part]) -> bool {
        parts
            .iter()
            .filter_map(|it| Frame::of(record, *it))
            .all(|it| self.0.contains_key(&it.id))
    }

    /// Returns a schema, or why there is none.
    pub fn get(&self, id: SchemaId) -> Result<&Schema, Undecodable> {
        let found = self
            .0
            .get(&id)
            .ok_or_else(|| Undecodable::new(format!("schema {id} was not requested")))?;
        found.as_deref().map_err(Clone::clone)
    }

    /// Decodes a record. If it needs another schema, returns the request for that.
    pub(crate) fn texts(&self, record: &Record) -> Result<Texts, Wanted> {
        let (parts, mut wanted) = ([Part::Key, Part::Value], Wanted::default());
        if self.covers(record, &parts) {
            return Ok(parts.map(|it| self.json(record, it)));
        }
        wanted.add(record, &parts);
        Err(wanted)
    }

    /// Returns a part as one line of JSON, or `None` if it names no schema.
    pub(crate) fn json(&self, record: &Record, part: Part) -> Option<Result<String, Undecodable>> {
        let frame = Frame::of(record, part)?;
        let decoded = self.get(frame.id).and_then(|it| it.decode(frame));
        Some(decoded.and_then(|it| serde_json::to_string(&it.datum).map_err(Undecodable::new)))
    }
}
