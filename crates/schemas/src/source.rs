//! A schema as the registry stores it.

/// The language of a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Avro.
    Avro,
    /// Protobuf, as text or as a file descriptor in base64.
    Protobuf,
    /// JSON Schema.
    Json,
}

/// The text of a schema and of all that it refers to.
#[derive(Debug, Clone)]
pub struct Source {
    /// The language.
    pub format: Format,
    /// The schema.
    pub text: String,
    /// The name and the text of each reference. Each comes after those that it needs.
    pub references: Vec<(String, String)>,
}

impl Source {
    pub(crate) fn size_in_bytes(&self) -> usize {
        self.text.len()
            + self
                .references
                .iter()
                .map(|reference| reference.1.len())
                .sum::<usize>()
    }
}
