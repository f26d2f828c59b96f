//! Decodes the records of one turn with their schemas.

use std::sync::Arc;

use strandline_records::Record;
use strandline_schemas::{
    Frame, Part, Registry, RegistryUnavailable, Resolved, Texts, Undecodable,
};

pub(crate) struct Decoding {
    registry: Option<Arc<Registry>>,
    topic: String,
    known: Resolved,
    /// After a failure of the registry, the turn asks no more.
    pub(crate) outage: Option<RegistryUnavailable>,
}

impl Decoding {
    pub(crate) fn new(registry: Option<Arc<Registry>>, topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            registry,
            known: Resolved::default(),
            outage: None,
        }
    }

    /// Blocks while it loads a schema.
    pub(crate) fn texts(&mut self, record: &Record) -> Texts {
        if let Some(registry) = &self.registry
            && self.outage.is_none()
        {
            match registry.texts_blocking(&self.topic, record, &mut self.known) {
                Ok(texts) => return texts,
                Err(error) => self.outage = Some(error),
            }
        }
        [Part::Key, Part::Value].map(|part| {
            self.outage
                .as_ref()
                .filter(|_| Frame::of(record, part).is_some())
                .map(|outage| Err(Undecodable::new(outage)))
        })
    }
}
