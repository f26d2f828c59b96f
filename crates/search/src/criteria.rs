//! What a search asks for, its limits, and its form in a fetch. `docs/formats/broker-requests.md` has the format.

use bytes::{Buf, BufMut, Bytes};
use strandline_schemas::RegistryAddress;

const VERSION: u8 = 0;

/// The most keys of a selector.
pub const MAX_KEYS: usize = 100_000;
/// The most bytes in all keys of a selector. Each fetch carries them.
pub const MAX_KEY_BYTES: usize = 16 << 20;
const MAX_HEADERS: usize = 32;
const MAX_HEADER_BYTES: usize = 64 << 10;
const MAX_CONDITION_BYTES: usize = 1000;
const MAX_REGISTRY_BYTES: usize = 64 << 10;

/// What a user asks for. A record must meet each field that is not empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Criteria {
    /// The record has one of these keys.
    pub keys: Vec<Bytes>,
    /// The record has all of these headers.
    pub headers: Vec<Header>,
    /// All of these hold. Each text can join several conditions with `and`.
    pub conditions: Vec<String>,
    /// Whether a path without `key:` or `value:` starts at the key.
    pub has_key_as_root: bool,
    /// The registry whose schemas the conditions mean. Without one, that of the brokers applies.
    pub registry: RegistryAddress,
}

/// A header that a record must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    /// Its exact name.
    pub name: String,
    /// Its exact value.
    pub value: Bytes,
}

/// Why criteria are refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SelectorError {
    /// A condition has a mistake.
    #[error("the condition {0}")]
    Condition(String),
    /// The criteria exceed a limit.
    #[error("a search can have at most {limit} {what}")]
    OverLimit {
        /// The largest allowed number.
        limit: usize,
        /// What it counts.
        what: &'static str,
    },
    /// The field of a request is cut short, or has an unknown version.
    #[error("the selector is malformed, or is from a newer release")]
    Malformed,
}

impl Criteria {
    pub(crate) fn check_limits(&self) -> Result<(), SelectorError> {
        let key_bytes = self.keys.iter().map(Bytes::len).sum();
        let header_size = |header: &Header| header.name.len() + header.value.len();
        let header_bytes = self.headers.iter().map(header_size).sum();
        let condition_bytes = self.conditions.iter().map(String::len).sum();
        at_most(self.keys.len(), MAX_KEYS, "keys")?;
        at_most(key_bytes, MAX_KEY_BYTES, "bytes of keys")?;
        at_most(self.headers.len(), MAX_HEADERS, "headers")?;
        at_most(header_bytes, MAX_HEADER_BYTES, "bytes of headers")?;
        at_most(condition_bytes, MAX_CONDITION_BYTES, "bytes of conditions")
    }

    /// Returns the field of a fetch.
    pub fn encode(&self) -> Bytes {
        let mut field = vec![VERSION, self.has_key_as_root.into()];
        put_list(&mut field, &self.keys, |field, key| put_bytes(field, key));
        put_list(&mut field, &self.headers, |field, header| {
            put_bytes(field, header.name.as_bytes());
            put_bytes(field, &header.value);
        });
        put_list(&mut field, &self.conditions, |field, text| {
            put_bytes(field, text.as_bytes());
        });
        put_bytes(&mut field, self.registry.to_string().as_bytes());
        field.into()
    }

    pub(crate) fn decode(mut field: Bytes) -> Option<Self> {
        let field = &mut field;
        if field.try_get_u8().ok()? != VERSION {
            return None;
        }
        let criteria = Self {
            has_key_as_root: field.try_get_u8().ok()? != 0,
            keys: take_list(field, take_bytes)?,
            headers: take_list(field, |field| {
                Some(Header {
                    name: take_text(field)?,
                    value: take_bytes(field)?,
                })
            })?,
            conditions: take_list(field, take_text)?,
            registry: RegistryAddress::of(
                &take_text(field).filter(|urls| urls.len() <= MAX_REGISTRY_BYTES)?,
            ),
        };
        field.is_empty().then_some(criteria)
    }
}

pub(crate) fn at_most(count: usize, limit: usize, what: &'static str) -> Result<(), SelectorError> {
    match count <= limit {
        true => Ok(()),
        false => Err(SelectorError::OverLimit { limit, what }),
    }
}

fn put_list<T>(field: &mut Vec<u8>, items: &[T], put: impl Fn(&mut Vec<u8>, &T)) {
    field.put_u32(items.len() as u32);
    items.iter().for_each(|item| put(field, item));
}

fn put_bytes(field: &mut Vec<u8>, bytes: &[u8]) {
    field.put_u32(bytes.len() as u32);
    field.put_slice(bytes);
}

fn take_list<T>(field: &mut Bytes, take: impl Fn(&mut Bytes) -> Option<T>) -> Option<Vec<T>> {
    let count = field.try_get_u32().ok()? as usize;
    (count <= MAX_KEYS).then(|| (0..count).map(|_| take(field)).collect())?
}

fn take_bytes(field: &mut Bytes) -> Option<Bytes> {
    let size = field.try_get_u32().ok()? as usize;
    (size <= field.len()).then(|| field.split_to(size))
}

fn take_text(field: &mut Bytes) -> Option<String> {
    String::from_utf8(take_bytes(field)?.into()).ok()
}
