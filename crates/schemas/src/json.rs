//! Splits JSON objects and arrays into the texts of their parts.
//!
//! All input is untrusted. The parser does not recurse, and its memory does not grow with the
//! number of parts.

use std::borrow::Cow;
use std::fmt;

use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// Calls `visit` with the name and the text of each field. Fails unless `text` is exactly one valid object.
pub fn for_each_field<'v>(
    text: &'v str,
    visit: impl FnMut(Cow<'v, str>, &'v str),
) -> serde_json::Result<()> {
    let mut parser = serde_json::Deserializer::from_str(text);
    parser.deserialize_map(Parts(visit))?;
    parser.end()
}

/// Calls `visit` with the text of each element.
pub fn for_each_element<'v>(
    text: &'v str,
    mut visit: impl FnMut(&'v str),
) -> serde_json::Result<()> {
    serde_json::Deserializer::from_str(text).deserialize_seq(Parts(|_, element| visit(element)))
}

/// Returns the content of a string. `text` must be valid JSON.
#[inline]
pub fn string(text: &str) -> Option<Cow<'_, str>> {
    let content = text.strip_prefix('"')?.strip_suffix('"')?;
    if content.as_bytes().contains(&b'\\') {
        serde_json::from_str(text).ok().map(Cow::Owned)
    } else {
        Some(content.into())
    }
}

struct Parts<F>(F);

#[derive(Deserialize)]
struct Name<'v>(#[serde(borrow)] Cow<'v, str>);

impl<'v, F: FnMut(Cow<'v, str>, &'v str)> Visitor<'v> for Parts<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'v>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some((Name(name), text)) = map.next_entry::<Name<'v>, &'v RawValue>()? {
            (self.0)(name, text.get());
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'v>>(mut self, mut list: A) -> Result<(), A::Error> {
        while let Some(text) = list.next_element::<&'v RawValue>()? {
            (self.0)("".into(), text.get());
        }
        Ok(())
    }
}
