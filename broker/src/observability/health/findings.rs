//! Collects the reasons why a node is not ready or must not stop, and formats them.

use std::collections::BTreeMap;
use std::fmt::Write;

/// The number of partitions that the text names for each reason.
const MAX_NAMED: usize = 5;

/// Reasons, each with the partitions that it affects.
#[derive(Debug, Clone, Default)]
pub(crate) struct Findings(BTreeMap<String, Affected>);

#[derive(Debug, Clone, Default)]
struct Affected {
    count: usize,
    first: Vec<String>,
}

impl Findings {
    /// Adds a reason that affects the whole node.
    pub(crate) fn add(&mut self, reason: impl Into<String>) {
        self.0.entry(reason.into()).or_default();
    }

    pub(crate) fn add_partition(&mut self, reason: impl Into<String>, topic: &str, index: i32) {
        let affected = self.0.entry(reason.into()).or_default();
        affected.count += 1;
        if affected.first.len() < MAX_NAMED {
            affected.first.push(format!("{topic}-{index}"));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns one line for each reason. Only a caller that may see topic names gets `with_names`.
    pub(crate) fn lines(&self, with_names: bool) -> String {
        let mut text = String::new();
        for (reason, Affected { count, first }) in &self.0 {
            text.push_str(reason);
            // Writing to a string cannot fail.
            let _ = match count {
                0 => Ok(()),
                1 => write!(text, ": 1 partition"),
                _ => write!(text, ": {count} partitions"),
            };
            if with_names && *count > 0 {
                let more = if *count > first.len() { ", …" } else { "" };
                let _ = write!(text, " ({}{more})", first.join(", "));
            }
            text.push('\n');
        }
        text
    }
}
