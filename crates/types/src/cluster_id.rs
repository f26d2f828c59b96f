//! The rule for cluster ids. Rule: A-23.

/// Returns `true` for 1 to 200 ASCII letters, digits, `-`, `_`, `.`, `+` or `=` that do not start
/// with `.`. Kafka takes any text, but our id is also a part of object keys and file names.
pub fn is_cluster_id(text: &str) -> bool {
    let is_legal = |b: u8| b.is_ascii_alphanumeric() || b"-_.+=".contains(&b);
    (1..=200).contains(&text.len()) && !text.starts_with('.') && text.bytes().all(is_legal)
}
