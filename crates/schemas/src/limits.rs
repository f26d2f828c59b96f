//! Bounds the work for one record and for one schema. A few bytes can describe huge values and types.

use std::cell::Cell;

use strandline_types::{DataType, MAX_COLUMNS, MAX_TYPE_DEPTH};

use crate::datum::{Datum, FieldName, Undecodable};

/// Maximum memory of a decoded key or value.
pub const MAX_EXPANDED_BYTES: usize = 32 << 20;
/// Maximum size of a schema with its references.
pub(crate) const MAX_SOURCE_BYTES: usize = 2 << 20;
/// Maximum nesting of a decoded key or value.
pub(crate) const MAX_DEPTH: usize = 64;
pub(crate) const DATUM_BYTES: usize = size_of::<Datum<'static>>();

/// The memory that a record may still use.
#[derive(Debug)]
pub(crate) struct Budget(Cell<usize>);

impl Budget {
    pub(crate) fn new() -> Self {
        Self(Cell::new(MAX_EXPANDED_BYTES))
    }

    #[inline]
    pub(crate) fn spend(&self, bytes: usize) -> Result<(), Undecodable> {
        let too_large = || {
            Undecodable::new(format!(
                "it expands to more than {} MiB",
                MAX_EXPANDED_BYTES >> 20
            ))
        };
        self.0
            .set(self.0.get().checked_sub(bytes).ok_or_else(too_large)?);
        Ok(())
    }
}

/// Returns the cost of a record without its values' content. Its JSON text repeats the names.
pub(crate) fn record_bytes(shape: &[FieldName]) -> usize {
    shape
        .iter()
        .map(|field| DATUM_BYTES + field.name.len())
        .sum()
}

pub(crate) fn deeper(depth: usize) -> Result<usize, Undecodable> {
    match depth {
        ..MAX_DEPTH => Ok(depth + 1),
        _ => Err(Undecodable::new(format!(
            "it has more than {MAX_DEPTH} levels"
        ))),
    }
}

/// Turns the graph of a schema's types into a tree. `K` identifies a type.
pub(crate) struct TreeBuilder<K> {
    path: Vec<K>,
    parts: usize,
}

impl<K: PartialEq> TreeBuilder<K> {
    pub(crate) fn new() -> Self {
        Self {
            path: Vec::new(),
            parts: 0,
        }
    }

    /// Builds a type with this many direct parts. It is JSON text if it contains itself, or exceeds a limit.
    pub(crate) fn nest(
        &mut self,
        key: K,
        parts: usize,
        build: impl FnOnce(&mut Self) -> DataType,
    ) -> DataType {
        if self.path.len() > MAX_TYPE_DEPTH
            || self.parts > 4 * MAX_COLUMNS
            || self.path.contains(&key)
        {
            return DataType::JSON;
        }
        self.parts += parts;
        self.path.push(key);
        let built = build(self);
        self.path.pop();
        built
    }
}
