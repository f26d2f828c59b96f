//! Loads schemas and their references from the registry, and keeps them in memory.
//!
//! **Retries**: none. Only the registry's own "not found" and an invalid schema make a record
//! undecodable. Every other failure is an outage, and the caller asks again.

mod address;
mod http;
mod load;
mod misses;

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_records::Record;
use tokio::sync::Semaphore;

use crate::datum::Undecodable;
use crate::frame::{Part, SchemaId};
use crate::resolved::{Found, Resolved, Texts, Wanted};
use crate::schema::Schema;
use crate::source::Source;
pub use address::RegistryAddress;
use http::{Failure, Http};
pub use http::{RegistryLogin, RegistryUnavailable};
use misses::Misses;

/// How many of a subject's newest versions are requested to learn their ids, and how long these count as complete.
const MAX_VERSIONS: i64 = 200;
const LISTED_MS: i64 = 1000;
const MAX_SUBJECTS: usize = 10_000;
/// Limits the estimated memory of the cached schemas. It holds about 4 MiB of ordinary text.
const MAX_CACHED_BYTES: usize = 256 << 20;
/// What an entry of the cache counts beside its schema.
const ENTRY_BYTES: usize = 16_000;
/// A missing schema may be imported later.
const MISSING_MS: i64 = 5_000;
/// A registry that has lost its data assigns the ids again.
const FOUND_MS: i64 = 300_000;

/// By subject and id. Each entry has the monotonic time of its expiry.
type Cache = HashMap<(String, SchemaId), (Found, i64)>;

/// A client of a schema registry.
#[derive(Debug)]
pub struct Registry {
    address: RegistryAddress,
    http: Http,
    clock: Clock,
    cache: Mutex<Cache>,
    misses: Mutex<HashMap<String, Misses>>,
    /// Schemas are compiled one at a time, because a large one briefly needs much memory.
    compiler: Arc<Semaphore>,
}

impl Registry {
    /// Creates a client without sending a request. Commas separate the URLs of one registry's servers.
    pub fn new(urls: &str, login: RegistryLogin, clock: Clock) -> Self {
        Self {
            address: RegistryAddress::of(urls),
            http: Http::new(urls, login, clock.clone()),
            clock,
            cache: Mutex::default(),
            misses: Mutex::default(),
            compiler: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns what tells this registry from others.
    pub fn address(&self) -> &RegistryAddress {
        &self.address
    }

    /// Returns the schemas of the first record, and as many of the others as the memory and the registry allow.
    pub async fn resolve(
        &self,
        topic: &str,
        wanted: &Wanted,
    ) -> Result<Resolved, RegistryUnavailable> {
        let mut resolved = Resolved::default();
        let mut bytes = 0;
        let subject = |part: Part| format!("{topic}-{}", part.name());
        for part in [Part::Key, Part::Value] {
            self.with_misses(&subject(part), |misses, _| {
                misses.repeated = wanted.repeated(part)
            });
        }
        for (number, id) in wanted.ids.iter().enumerate() {
            let found = match self.find(&subject(id.0), id.1, wanted.is_for_table).await {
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

    /// Decodes a record on a thread that may block. `known` keeps the last schemas of this topic.
    pub fn texts_blocking(
        &self,
        topic: &str,
        record: &Record,
        known: &mut Resolved,
    ) -> Result<Texts, RegistryUnavailable> {
        let parts = &[Part::Key, Part::Value];
        known.texts(record, parts).or_else(|_| {
            tokio::runtime::Handle::current().block_on(self.texts(topic, record, parts, known))
        })
    }

    /// Decodes these parts of a record. `known` keeps the last schemas of this topic.
    pub async fn texts(
        &self,
        topic: &str,
        record: &Record,
        parts: &[Part],
        known: &mut Resolved,
    ) -> Result<Texts, RegistryUnavailable> {
        loop {
            match known.texts(record, parts) {
                Ok(texts) => return Ok(texts),
                Err(wanted) => *known = self.resolve(topic, &wanted).await?,
            }
        }
    }

    /// Makes the next requests reach the registry.
    pub fn forget(&self) {
        self.misses.lock().clear();
        self.cache
            .lock()
            .values_mut()
            .for_each(|entry| entry.1 = i64::MIN);
    }

    async fn find(
        &self,
        subject: &str,
        id: SchemaId,
        has_reserve: bool,
    ) -> Result<Found, RegistryUnavailable> {
        let key = (subject.to_owned(), id);
        let cached = self.cache.lock().get(&key).cloned();
        let old = match cached {
            Some((found, until_ms)) if self.clock.monotonic_ms() < until_ms => return Ok(found),
            expired => expired.and_then(|entry| entry.0.ok()),
        };
        if let SchemaId::Number(number) = id
            && old.is_none()
            && !(has_reserve
                && self.with_misses(subject, |misses, now_ms| {
                    misses.has_reserve_for(number, now_ms)
                }))
            && !self.may_request(subject, number).await?
        {
            return Ok(Err(Undecodable::new(format!(
                "schema {id} is no version of {subject}, and was not requested after too many unknown ids: the bytes may have no schema"
            ))));
        }
        let loaded = load::source(&self.http, subject, id).await;
        match (id, &loaded) {
            (SchemaId::Number(id), Ok(_)) => {
                self.with_misses(subject, |misses, _| misses.add_known(id))
            }
            (SchemaId::Number(id), Err(Failure::Missing)) => {
                self.with_misses(subject, |misses, now_ms| misses.add_miss(id, now_ms))
            }
            _ => {}
        }
        let found = match (loaded, old) {
            (Ok(source), _) => compile(&self.compiler, id, source).await,
            (Err(_), Some(old)) => Ok(old),
            (Err(Failure::Lasting(why)), None) => {
                Err(Undecodable::new(format!("cannot load schema {id}: {why}")))
            }
            (Err(Failure::Missing), None) => Err(Undecodable::new(format!(
                "cannot load schema {id}: the registry lacks it or one of its references"
            ))),
            (Err(Failure::Outage(error) | Failure::Refused(error)), None) => return Err(error),
        };
        let until_ms =
            self.clock.monotonic_ms() + if found.is_ok() { FOUND_MS } else { MISSING_MS };
        let mut cache = self.cache.lock();
        let mut bytes: usize = cache.values().map(|entry| size(&entry.0)).sum();
        while bytes > MAX_CACHED_BYTES
            && let Some(oldest) = cache
                .iter()
                .min_by_key(|entry| entry.1.1)
                .map(|entry| entry.0.clone())
        {
            bytes -= cache.remove(&oldest).map_or(0, |entry| size(&entry.0));
        }
        cache.insert(key, (found.clone(), until_ms));
        Ok(found)
    }

    /// After many unknown ids, only those of the subject's versions are requested.
    async fn may_request(&self, subject: &str, id: u32) -> Result<bool, RegistryUnavailable> {
        let (is_allowed, listed) = self.with_misses(subject, |misses, now_ms| {
            (misses.allows(id, now_ms), misses.listed)
        });
        if is_allowed
            || listed.is_some_and(|listing| self.clock.monotonic_ms() - listing.1 < LISTED_MS)
        {
            return Ok(is_allowed);
        }
        let latest = self.learn_id(subject, "latest").await?;
        for number in listed.unwrap_or_default().0.max(latest - MAX_VERSIONS) + 1..latest {
            self.learn_id(subject, &number.to_string()).await?;
        }
        Ok(self.with_misses(subject, |misses, now_ms| {
            misses.listed = Some((latest, now_ms));
            misses.allows(id, now_ms)
        }))
    }

    /// Returns the version's number, or 0 if the registry does not show it.
    async fn learn_id(&self, subject: &str, version: &str) -> Result<i64, RegistryUnavailable> {
        match load::version(&self.http, subject, version).await {
            Ok(stored) => {
                self.with_misses(subject, |misses, _| {
                    stored.id.map(|id| misses.add_known(id))
                });
                Ok(stored.version.unwrap_or(0).clamp(0, i32::MAX.into()))
            }
            Err(Failure::Outage(error)) => Err(error),
            Err(_) => Ok(0),
        }
    }

    fn with_misses<T>(&self, subject: &str, work: impl FnOnce(&mut Misses, i64) -> T) -> T {
        let mut all = self.misses.lock();
        let now_ms = self.clock.monotonic_ms();
        if all.len() > MAX_SUBJECTS {
            all.retain(|_, misses| !misses.is_over(now_ms));
        }
        work(all.entry(subject.to_owned()).or_default(), now_ms)
    }
}

async fn compile(compiler: &Arc<Semaphore>, id: SchemaId, source: Source) -> Found {
    let turn = Arc::clone(compiler).acquire_owned().await;
    let compiled = strandline_env::spawn_blocking(move || {
        let _turn = turn;
        Schema::compile(&source)
    })
    .await;
    let compiled = compiled.map_err(Undecodable::new).flatten();
    compiled
        .map(Arc::new)
        .map_err(|why| Undecodable::new(format!("cannot use schema {id}: {why}")))
}

fn size(found: &Found) -> usize {
    ENTRY_BYTES + found.as_ref().map_or(0, |schema| schema.memory_bytes)
}

#[cfg(test)]
mod tests;
