//! Finds the values of several paths in a key or a value, without building a tree.
//!
//! Whether a document is valid never depends on the paths. The index relies on that: a record that it could
//! decode is never undecodable in a search.

use std::fmt;

use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use strandline_config::field_path::{FieldPath, MAX_STEPS, Root, Step};
use strandline_records::Record;
use strandline_schemas::{Frame, Part, Texts, without_bom};

use crate::scalar::Scalar;

/// Some of the [`Paths`], with one bit for each position.
pub(crate) type PathSet = u32;
const _: () = assert!(MAX_STEPS <= PathSet::BITS as usize);

/// The paths of a search or an index, with at most [`MAX_STEPS`] steps in all.
#[derive(Debug, Clone, Default)]
pub(crate) struct Paths {
    paths: Vec<FieldPath>,
    in_key: PathSet,
    in_value: PathSet,
}

/// Gets a path's position and a value that it has found.
type Visit<'a> = &'a mut dyn FnMut(usize, &Scalar<'_>);

impl Paths {
    pub(crate) fn new(paths: Vec<FieldPath>) -> Self {
        let mut new = Self {
            paths,
            ..Self::default()
        };
        for (position, path) in new.paths.iter().enumerate() {
            match path.root {
                Root::Key => new.in_key |= 1 << position,
                Root::Value => new.in_value |= 1 << position,
            }
        }
        new
    }

    pub(crate) fn all(&self) -> PathSet {
        self.in_key | self.in_value
    }

    pub(crate) fn position_covering(&self, path: &FieldPath) -> Option<usize> {
        self.paths.iter().position(|own| own.covers(path))
    }

    /// Returns the parts of a record that have a path.
    pub(crate) fn parts(&self) -> &'static [Part] {
        match (self.in_key, self.in_value) {
            (0, 0) => &[],
            (_, 0) => &[Part::Key],
            (0, _) => &[Part::Value],
            _ => &[Part::Key, Part::Value],
        }
    }

    /// Returns the paths whose part a registry has decoded.
    pub(crate) fn with_schema(&self, texts: &Texts) -> PathSet {
        let parts = texts.iter().zip([self.in_key, self.in_value]);
        let decoded = parts.filter(|(text, _)| text.is_some());
        decoded.fold(0, |all, (_, paths)| all | paths)
    }

    /// Visits the values of all paths. Returns the paths whose part is undecodable; their visits mean nothing.
    pub(crate) fn find(&self, record: &Record, texts: &Texts, visit: Visit<'_>) -> PathSet {
        let mut undecodable = 0;
        for (part, active) in [(Part::Key, self.in_key), (Part::Value, self.in_value)] {
            let mut is_valid = |json: &str| {
                let walk = Walk {
                    paths: &self.paths,
                    active,
                    depth: 0,
                    visit: &mut *visit,
                };
                json.is_empty() || walk.document(json).is_ok()
            };
            let is_decoded = active == 0
                || json_of(record, part, texts).is_some_and(|json| {
                    is_valid(json) || quote_non_finite(json).is_some_and(|json| is_valid(&json))
                });
            if !is_decoded {
                undecodable |= active;
            }
        }
        undecodable
    }
}

/// Returns the positions in a set.
pub(crate) fn positions(mut set: PathSet) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let position = (set != 0).then(|| set.trailing_zeros() as usize)?;
        set &= set - 1;
        Some(position)
    })
}

/// Returns the text that should be JSON, which is empty for null. A part that names a schema needs its decoded text.
fn json_of<'a>(record: &'a Record, part: Part, texts: &'a Texts) -> Option<&'a str> {
    let [key_text, value_text] = texts;
    let (bytes, text) = match part {
        Part::Key => (&record.key, key_text),
        Part::Value => (&record.value, value_text),
    };
    match text {
        Some(decoded) => decoded.as_deref().ok(),
        None if Frame::of(record, part).is_some() => None,
        None => str::from_utf8(without_bom(bytes.as_deref().unwrap_or_default())).ok(),
    }
}

/// Python writes `NaN` and `Infinity` into JSON without quotes. Returns `None` if the text has no such word.
fn quote_non_finite(json: &str) -> Option<String> {
    let mut quoted = String::new();
    let mut copied = 0;
    let mut is_in_string = false;
    let mut at = 0;
    while let Some(rest @ [first, ..]) = json.as_bytes().get(at..) {
        let words = ["NaN", "Infinity", "-Infinity"];
        if !is_in_string
            && let Some(word) = words.iter().find(|word| rest.starts_with(word.as_bytes()))
        {
            quoted.extend([&json[copied..at], "\"", word, "\""]);
            copied = at + word.len();
            at = copied;
        } else {
            is_in_string ^= *first == b'"';
            at += if *first == b'\\' { 2 } else { 1 };
        }
    }
    (copied > 0).then(|| quoted + &json[copied..])
}

/// Reads one JSON value, which the first `depth` steps of the `active` paths lead to.
struct Walk<'a> {
    paths: &'a [FieldPath],
    active: PathSet,
    depth: usize,
    visit: Visit<'a>,
}

impl Walk<'_> {
    fn document(self, json: &str) -> serde_json::Result<()> {
        let mut deeper = self.active;
        for position in positions(self.active) {
            if self.paths[position].steps.is_empty() {
                (self.visit)(position, &Scalar::of(json.trim_ascii()));
                deeper ^= 1 << position;
            }
        }
        let walk = Walk {
            active: deeper,
            ..self
        };
        walk.value(json)
    }

    fn value(self, json: &str) -> serde_json::Result<()> {
        let mut deserializer = serde_json::Deserializer::from_str(json);
        match json.trim_ascii_start().bytes().next() {
            Some(b'{') => deserializer.deserialize_map(self)?,
            Some(b'[') => deserializer.deserialize_seq(self)?,
            _ => IgnoredAny::deserialize(&mut deserializer).map(|_| ())?,
        }
        deserializer.end()
    }

    /// Returns the paths whose next step is accepted.
    fn following(&self, accepts: impl Fn(&Step) -> bool) -> PathSet {
        positions(self.active)
            .filter(|position| accepts(&self.paths[*position].steps[self.depth]))
            .fold(0, |set, position| set | 1 << position)
    }

    fn child(&mut self, selected: PathSet, json: &str) -> serde_json::Result<()> {
        let depth = self.depth + 1;
        let mut deeper = 0;
        for position in positions(selected) {
            if self.paths[position].steps.len() == depth {
                (self.visit)(position, &Scalar::of(json));
            } else {
                deeper |= 1 << position;
            }
        }
        if deeper == 0 {
            return Ok(());
        }
        let walk = Walk {
            paths: self.paths,
            active: deeper,
            depth,
            visit: &mut *self.visit,
        };
        walk.value(json)
    }
}

impl<'de> Visitor<'de> for Walk<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some(selected) = map.next_key_seed(Name(&self))? {
            if selected == 0 {
                map.next_value::<IgnoredAny>()?;
            } else {
                let json = map.next_value::<&RawValue>()?.get();
                self.child(selected, json)
                    .map_err(serde::de::Error::custom)?;
            }
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<(), A::Error> {
        let mut index = 0;
        while let Some(json) = list.next_element::<&RawValue>()? {
            let selected =
                self.following(|step| [Step::AnyElement, Step::Element(index)].contains(step));
            self.child(selected, json.get())
                .map_err(serde::de::Error::custom)?;
            index += 1;
        }
        Ok(())
    }
}

/// Reads a field's name without copying it, and returns the paths that continue there.
struct Name<'a, 'b>(&'a Walk<'b>);

impl<'de> DeserializeSeed<'de> for Name<'_, '_> {
    type Value = PathSet;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<PathSet, D::Error> {
        // As bytes, a name is valid wherever a skipped one is.
        deserializer.deserialize_bytes(self)
    }
}

impl Visitor<'_> for Name<'_, '_> {
    type Value = PathSet;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a field's name")
    }

    fn visit_bytes<E>(self, name: &[u8]) -> Result<PathSet, E> {
        let is_named = |step: &Step| matches!(step, Step::Field(field) if field.as_bytes() == name);
        Ok(self.0.following(is_named))
    }
}
