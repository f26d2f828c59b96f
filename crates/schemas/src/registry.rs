//! Loads schemas and their references from the registry, and keeps them in memory.
//!
//! **Retries**: none. Only the registry's own "not found" and an invalid schema make a record
//! undecodable. Every other failure is an outage, and the caller asks again.

mod http;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_records::Record;

use crate::datum::Undecodable;
use crate::frame::SchemaId;
use crate::resolved::{Found, Resolved, Texts, Wanted};
use crate::schema::Schema;
use crate::source::{Format, Source};
use http::{Failure, Http, MAX_SOURCE_BYTES, Reference};
pub use http::{RegistryLogin, RegistryUnavailable};

const MAX_REFERENCES: usize = 100;
/// Limits the text of the cached schemas. Compiled, they need about ten times as much.
const MAX_CACHED_BYTES: usize = 4 << 20;
/// What an entry of the cache counts beside its text.
const ENTRY_BYTES: usize = 1000;
/// A missing schema may be imported later.
const MISSING_MS: i64 = 5_000;
/// A registry that has lost its data assigns the ids again.
const FOUND_MS: i64 = 300_000;

/// A client of a schema registry.
#[derive(Debug)]
pub struct Registry {
    http: Http,
    clock: Clock,
    /// Each entry has the monotonic time of its expiry.
    cache: Mutex<HashMap<SchemaId, (Found, i64)>>,
}

impl Registry {
    /// Creates a client without sending a request. Commas separate the URLs of one registry's servers.
    pub fn new(urls: &str, login: RegistryLogin, clock: Clock) -> Self {
        Self {
            http: Http::new(urls, login, clock.clone()),
            clock,
            cache: Mutex::default(),
        }
    }

    /// Returns the schemas of the first record, and as many of the others as the memory and the registry allow.
    pub async fn resolve(&self, wanted: &Wanted) -> Result<Resolved, RegistryUnavailable> {
        let (mut resolved, mut bytes) = (Resolved::default(), 0);
        for (number, id) in wanted.ids.iter().enumerate() {
            let found = match self.find(*id).await {
                Err(_) if number >= 2 => break,
                found => found?,
            };
            bytes += size(&found);
            resolved.0.insert(*id, found);
            if number > 0 && bytes > MAX_CACHED_BYTES {
                break;
            }
        }
        Ok(resolved)
    }

    /// Decodes a record on a thread that may block. `known` keeps the last schemas.
    pub fn texts_blocking(
        &self,
        record: &Record,
        known: &mut Resolved,
    ) -> Result<Texts, RegistryUnavailable> {
        known
            .texts(record)
            .or_else(|_| tokio::runtime::Handle::current().block_on(self.texts(record, known)))
    }

    /// Decodes a record. `known` keeps the last schemas.
    pub async fn texts(
        &self,
        record: &Record,
        known: &mut Resolved,
    ) -> Result<Texts, RegistryUnavailable> {
        loop {
            match known.texts(record) {
                Ok(texts) => return Ok(texts),
                Err(wanted) => *known = self.resolve(&wanted).await?,
            }
        }
    }

    /// Makes the next requests reach the registry.
    pub fn forget(&self) {
        self.cache
            .lock()
            .values_mut()
            .for_each(|it| it.1 = i64::MIN);
    }

    async fn find(&self, id: SchemaId) -> Result<Found, RegistryUnavailable> {
        let cached = self.cache.lock().get(&id).cloned();
        let old = match cached {
            Some((found, until_ms)) if self.clock.monotonic_ms() < until_ms => return Ok(found),
            expired => expired.and_then(|it| it.0.ok()),
        };
        let found = match (self.load(id).await, old) {
            (Ok(source), _) => compile(id, source).await,
            (Err(_), Some(old)) => Ok(old),
            (Err(Failure::Lasting(why)), None) => {
                Err(Undecodable::new(format!("cannot load schema {id}: {why}")))
            }
            (Err(Failure::Outage(error)), None) => return Err(error),
        };
        let until_ms =
            self.clock.monotonic_ms() + if found.is_ok() { FOUND_MS } else { MISSING_MS };
        let mut cache = self.cache.lock();
        let mut bytes: usize = cache.values().map(|it| size(&it.0)).sum();
        while bytes > MAX_CACHED_BYTES
            && let Some((&oldest, _)) = cache.iter().min_by_key(|it| it.1.1)
        {
            bytes -= cache.remove(&oldest).map_or(0, |it| size(&it.0));
        }
        cache.insert(id, (found.clone(), until_ms));
        Ok(found)
    }

    async fn load(&self, id: SchemaId) -> Result<Source, Failure> {
        let kind = if matches!(id, SchemaId::Guid(_)) {
            "guids"
        } else {
            "ids"
        };
        let root = self
            .http
            .get(&["schemas", kind, &id.to_string()], None)
            .await?;
        let format = match root.schema_type.as_deref() {
            None | Some("AVRO") => Format::Avro,
            Some("PROTOBUF") => Format::Protobuf,
            Some("JSON") => Format::Json,
            Some(other) => {
                return Err(Failure::Lasting(format!(
                    "the type {other} is not supported"
                )));
            }
        };
        let (mut seen, mut bytes, mut references) = (HashSet::new(), root.schema.len(), Vec::new());
        let mut open = vec![(String::new(), root)];
        while let Some((_, stored)) = open.last_mut() {
            let next = stored
                .references
                .as_mut()
                .filter(|it| !it.is_empty())
                .map(|it| it.remove(0));
            let Some(Reference {
                name,
                subject,
                version,
            }) = next
            else {
                references.extend(open.pop().map(|(name, it)| (name, it.schema)));
                continue;
            };
            if seen.insert(name.clone()) {
                // Old records still need a version that was deleted softly.
                let stored = self
                    .http
                    .get(
                        &["subjects", &subject, "versions", &version.to_string()],
                        Some("deleted=true"),
                    )
                    .await?;
                bytes += stored.schema.len();
                open.push((name, stored));
            }
            if seen.len() > MAX_REFERENCES || bytes > MAX_SOURCE_BYTES {
                return Err(Failure::Lasting(format!(
                    "its references exceed {MAX_REFERENCES} schemas or {} MiB",
                    MAX_SOURCE_BYTES >> 20
                )));
            }
        }
        let (_, text) = references.pop().unwrap_or_default();
        Ok(Source {
            format,
            text,
            references,
        })
    }
}

async fn compile(id: SchemaId, source: Source) -> Found {
    let compiled = tokio::task::spawn_blocking(move || Schema::compile(&source)).await;
    let compiled = compiled.map_err(Undecodable::new).flatten();
    compiled
        .map(Arc::new)
        .map_err(|why| Undecodable::new(format!("cannot use schema {id}: {why}")))
}

fn size(found: &Found) -> usize {
    ENTRY_BYTES + found.as_ref().map_or(0, |it| it.source_bytes)
}

#[cfg(test)]
mod tests;
