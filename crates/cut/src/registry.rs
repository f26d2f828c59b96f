//! Recognises the topics in which a schema registry keeps its state. A registry that loses its newest
//! records gives their ids to other schemas. The names only decide about a warning.

/// What the loss of such a topic's newest records means.
pub const WARNING: &str = "if a schema registry uses this topic, its newest schemas may be missing, and it would \
    give their ids to others: keep it stopped until they are restored (docs/operations/disaster-recovery.md#schema-registries)";

/// Returns `true` for `_schemas` and the usual variants of it, and for Apicurio's `kafkasql-journal`.
pub fn is_named_for_schemas(topic: &str) -> bool {
    let name = topic.to_ascii_lowercase();
    ["schema", "kafkasql"]
        .iter()
        .any(|part| name.contains(part))
}
